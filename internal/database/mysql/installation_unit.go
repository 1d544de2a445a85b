package mysql

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
	"murakumo/internal/lib/shell"
)

// This file compares the server that runs with the server that its unit would start. An operator or
// another tool may have started it with other option files than those of the package.

// serverPrograms are the names of the server's executable.
var serverPrograms = []string{"mariadbd", "mysqld"}

// Running returns the servers that run on this host.
func Running() []datadir.RunningServer { return datadir.RunningServers("mysql", serverPrograms...) }

// DataDirs returns the data directory with which the installed server would start.
func DataDirs() []string {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	owner, err := datadir.OwnerOf("/nonexistent", "mysql")
	inst := installation{program: installedProgram(), owner: owner}
	if err != nil || inst.program == "" {
		return nil
	}
	settings, _, err := inst.help(ctx)
	if err != nil || !filepath.IsAbs(settings["datadir"]) {
		return nil
	}
	return []string{filepath.Clean(settings["datadir"])}
}

// commandOf returns the command line of a process, or nil if it has ended.
func commandOf(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.FieldsFunc(string(text), func(c rune) bool { return c == 0 })
}

// optionIn returns the last value of a long option in a command line, or "".
func optionIn(command []string, name string) (value string) {
	for i, word := range command {
		key, attached, isAttached := strings.Cut(word, "=")
		switch {
		case strings.ReplaceAll(key, "_", "-") != "--"+name:
		case isAttached:
			value = attached
		case i+1 < len(command) && !strings.HasPrefix(command[i+1], "--"):
			value = command[i+1]
		}
	}
	return value
}

// ownUnitInstallation returns the installation of a unit that starts the server of a data directory with an
// option file of its own. unit is the unit that the configuration names, or "".
func ownUnitInstallation(ctx context.Context, data, unit string) (_ installation, found bool, _ error) {
	patterns := []string{"mariadb*", "mysql*"}
	if unit != "" {
		patterns = []string{strings.TrimSuffix(unit, ".service")}
	}
	for _, u := range service.UnitStarts(os.DirFS("/"), patterns...) {
		defaults := optionIn(u.Command, "defaults-file")
		if !filepath.IsAbs(defaults) || !slices.Contains(serverPrograms, filepath.Base(u.Command[0])) {
			continue
		}
		inst, err := inspectInstallation(ctx, data, resolved(u.Command[0]), defaults)
		inst.unit = u.Name
		if faults := problem.FaultsIn(err); err == nil || noIncludeDir.In(faults) {
			return inst, true, err
		}
	}
	return installation{}, false, nil
}

// resolved returns a path without links, if it exists. MariaDB has a link with the name mysqld.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// optionsOf returns the option files of a server with this command line.
func (inst installation) optionsOf(command []string) options {
	if file := optionIn(command, "defaults-file"); file != "" {
		inst.configFiles = []string{file}
	}
	if slices.Contains(command, "--no-defaults") {
		inst.configFiles = nil
	}
	if file := optionIn(command, "defaults-extra-file"); file != "" {
		inst.configFiles = append(slices.Clone(inst.configFiles), file)
	}
	return inst.readOptions()
}

// existing returns the option files that exist, without links, sorted.
func (o options) existing() (files []string) {
	for _, f := range o.files {
		if datadir.Exists(f) {
			files = append(files, resolved(f))
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// locationOptions say where a server has its data and its clients, and which groups of its option files it reads.
var locationOptions = []string{
	"socket", "port", "defaults-group-suffix", "log-bin", "log-bin-index", "relay-log", "relay-log-index", "aria-log-dir-path",
	"innodb-data-home-dir", "innodb-data-file-path", "innodb-directories", "innodb-log-group-home-dir", "innodb-undo-directory",
}

// expectSameStart returns an error unless the next start by a unit gives the option files and the locations
// that the server with this process has now. Its data are the same, or there would be no installation.
func (inst installation) expectSameStart(ctx context.Context, unit string, pid int) error {
	command := commandOf(pid)
	has := inst.optionsOf(command)
	include := filepath.Dir(inst.optionFile)
	if !slices.ContainsFunc(has.dirs, func(dir string) bool { return datadir.IsSame(dir, include) }) {
		return fmt.Errorf("the server runs with option files that do not include %[1]s, where the daemon writes its settings: "+
			"move the settings of the server into %[1]s, and start it with the unit %[2]s and without --defaults-file",
			shell.Shown(include), shell.Word(unit))
	}
	if service.IsStartedBy(ctx, unit, pid) {
		return nil
	}
	differs := func(now, next string) error {
		return fmt.Errorf("the server runs with %s, but the unit %s would start it %s: "+
			"move its settings into %s, restart it without other options, and run this command again",
			now, shell.Word(unit), next, shell.Shown(include))
	}
	now, next := has.existing(), inst.readOptions().existing()
	for _, file := range now {
		if !slices.Contains(next, file) {
			return differs(shell.Shown(file), "without that file")
		}
	}
	for _, file := range next {
		if !slices.Contains(now, file) {
			return differs("fewer option files", "with "+shell.Shown(file)+", too")
		}
	}
	settings, _, err := inst.help(ctx)
	if err != nil {
		return err
	}
	for _, name := range locationOptions {
		if value := optionIn(command, name); value != "" && value != settings[name] && !datadir.IsSame(value, settings[name]) {
			return differs("--"+name+"="+shell.Shown(value), "without that value")
		}
	}
	return nil
}

// PlanUnit returns what this host needs so that a unit starts the server of a data directory as it runs
// now. It returns an error if a unit would start the same data in another way.
func PlanUnit(ctx context.Context, q service.UnitQuery) (service.UnitPlan, error) {
	var plan service.UnitPlan
	servers := Running()
	i := slices.IndexFunc(servers, func(s datadir.RunningServer) bool { return datadir.IsSame(s.Data, q.Data) })
	if i < 0 {
		return plan, nil // only a server that runs shows its option file
	}
	server := servers[i]
	inst, err := findInstallation(ctx, q.Data, q.Unit)
	if unit := service.MainUnit(ctx, server.PID); unit != "" && q.Unit == "" && !service.IsStartedBy(ctx, inst.unitOr(""), server.PID) {
		plan.Unit = unit
		q.Unit = unit
		inst, err = findInstallation(ctx, q.Data, q.Unit)
	}
	if err == nil {
		return plan, inst.expectSameStart(ctx, inst.unitOr(q.Unit), server.PID)
	}
	defaults := optionIn(commandOf(server.PID), "defaults-file")
	if !isOtherServer(err) || q.Unit != "" || !filepath.IsAbs(defaults) {
		return plan, nil // the daemon reports that, with its remedy
	}
	inst, err = inspectInstallation(ctx, q.Data, server.Program, defaults)
	if err != nil {
		return plan, err
	}
	unit := inst.newUnit(q)
	if err := inst.expectSameStart(ctx, unit.Name, server.PID); err != nil {
		return plan, err
	}
	return unit.Plan(ctx)
}

// newUnit returns a unit that starts this installation. Its name lets ownUnitInstallation find it. MySQL
// restarts itself after a copy by the exit status 16.
func (inst installation) newUnit(q service.UnitQuery) service.NewUnit {
	return service.NewUnit{
		Name:    choose(inst.maria, "mariadb-", "mysql-") + q.Alias,
		Product: inst.productName(),
		User:    inst.owner.Name,
		Data:    q.Data,
		Command: []string{inst.program, "--defaults-file=" + inst.defaultsFile},
		Settings: `Restart=on-abnormal
RestartForceExitStatus=16
Environment=MYSQLD_PARENT_PID=1
LimitNOFILE=32768
`,
	}
}
