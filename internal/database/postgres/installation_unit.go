package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/shell"
)

// This file compares the server that runs with the server that its unit would start. Another tool, such
// as Patroni, may have started it with other files than those of the package.

// Running returns the servers that run on this host.
func Running() []datadir.RunningServer { return datadir.RunningServers("PG_VERSION", "postgres") }

// layoutSettings decide which data and files a server uses.
var layoutSettings = []string{"data_directory", "config_file", "hba_file", "ident_file"}

// layout asks a running server for the values of layoutSettings.
func (c *session) layout(ctx context.Context) (readings, error) {
	var columns []string
	for _, name := range layoutSettings {
		columns = append(columns, "current_setting("+quote(name)+")")
	}
	row, err := c.values(ctx, len(columns), "SELECT "+strings.Join(columns, ", "))
	if err != nil {
		return nil, err
	}
	has := readings{}
	for i, name := range layoutSettings {
		has[name] = row[i]
	}
	return has, nil
}

// expectSameStart returns an error unless the next start gives the data and the files that the server
// with this process and this layout has now.
func (h installation) expectSameStart(ctx context.Context, pid int, has readings) error {
	if service.IsStartedBy(ctx, h.unit, pid) {
		return nil
	}
	if h.isUnitOpaque && systemd.UnitOf(pid) == h.unit+".service" {
		return nil // the unit has started it through a script, so it is not the main process
	}
	if h.isUnitOpaque {
		return fmt.Errorf("the unit %s has not started this server, and its files do not show that it would: "+
			"start the server with that unit, or remove `unit` from the configuration and run murakumo init again", shell.Word(h.unit))
	}
	for _, name := range layoutSettings {
		next, err := h.setting(ctx, name)
		if err != nil {
			return fmt.Errorf("PostgreSQL would not start again with %s: %w", shell.Shown(h.configFile()), err)
		}
		if !datadir.IsSame(has[name], next) {
			return fmt.Errorf("the server runs with %s = %s, but %s would start it with %s: %s",
				name, shell.Shown(has[name]), h.starter(), shell.Shown(next), h.sameStartAdvice(name))
		}
	}
	return nil
}

// starter returns what starts the server, for people.
func (h installation) starter() string {
	if h.unit == "" {
		return "the daemon"
	}
	return "the unit " + string(shell.Word(h.unit))
}

// sameStartAdvice returns what to do about a setting that the next start would change.
func (h installation) sameStartAdvice(setting string) string {
	switch {
	case setting == "data_directory":
		return "correct `data` or `unit` in the configuration"
	case setting != "config_file":
		return "write the present value into " + shell.Shown(h.configFile())
	case h.cluster == "":
		return "let it use the present file, and restart the daemon"
	}
	// A second unit is not enough: after a boot, Debian's unit could start these data as a primary.
	return fmt.Sprintf("to keep the present files, run mv %s %s, and then murakumo init with --service and --postgres, which writes a unit. "+
		"If the daemon runs already, restart it afterwards", shell.Word(h.configFile()), shell.Word(h.configFile()+".unused"))
}

// PlanUnit returns what this host needs so that a unit starts the server of a data directory as it runs
// now. It returns an error if a unit would start the same data in another way.
func PlanUnit(ctx context.Context, q service.UnitQuery) (service.UnitPlan, error) {
	var nothing service.UnitPlan
	h, err := locate(hostFS, dataDirOf, q.Data, q.Unit)
	owner, ownerErr := datadir.OwnerOf(q.Data, "postgres")
	if ownerErr != nil {
		return nothing, nil // the daemon reports that, with its remedy
	}
	h.owner = owner
	if h.unit == "" { // two units must not start the same data
		for _, known := range DataDirs() {
			if datadir.IsSame(known, q.Data) {
				return nothing, fmt.Errorf("a unit knows %s by the name %s: use that name", shell.Shown(q.Data), shell.Shown(known))
			}
		}
	}
	s := New(Options{DataDir: q.Data, Log: slog.New(slog.DiscardHandler)})
	defer s.Close()
	s.data.SetOwner(owner)
	p, running := s.process.postmaster()
	if !running {
		if err != nil || h.unit != "" || !h.isSelfContained() {
			return nothing, nil // the daemon reports what is missing
		}
		return h.newUnit(q.Alias).Plan(ctx)
	}
	if unit := service.MainUnit(ctx, p.pid); unit != "" && q.Unit == "" && unit != h.unit {
		return service.UnitPlan{Unit: unit}, nil
	}
	var has readings
	err = s.local.withSession(ctx, func(c *session) (err error) {
		has, err = c.layout(ctx)
		return err
	})
	switch {
	case h.unit != "" && err != nil:
		return nothing, nil // the daemon reports the login, and adopt compares
	case h.unit != "":
		return nothing, h.expectSameStart(ctx, p.pid, has)
	case err != nil:
		return nothing, fmt.Errorf("no unit starts the server in %s, and it does not tell which files one would need: %w. "+
			"Let %s log in at its Unix socket without a password, and run this command again", shell.Shown(q.Data), err, owner.Name)
	}
	if filepath.Base(has["config_file"]) != configName {
		return nothing, fmt.Errorf("the server reads %s, and the daemon needs the name %s: rename that file, and restart PostgreSQL",
			shell.Shown(has["config_file"]), configName)
	}
	h.programs = filepath.Dir(datadir.ProgramOf(p.pid))
	if dir := filepath.Dir(has["config_file"]); !datadir.IsSame(dir, h.data) {
		h.config = dir
		h.namesConfigFile = true
	}
	if err := h.expectSameStart(ctx, p.pid, has); err != nil {
		return nothing, err
	}
	return h.newUnit(q.Alias).Plan(ctx)
}

// isSelfContained reports whether the data directory has its configuration, or is ready for a copy that
// brings one. A path that does not exist is more likely a mistake.
func (h installation) isSelfContained() bool {
	files, err := os.ReadDir(h.data)
	files = slices.DeleteFunc(files, func(f os.DirEntry) bool { return f.Name() == datadir.LostAndFound })
	return err == nil && len(files) == 0 || datadir.Exists(filepath.Join(h.data, configName))
}

// newUnit returns a unit that starts this installation. Its name lets [services] find it. The OOM killer
// spares the postmaster, and not its children.
func (h installation) newUnit(alias string) service.NewUnit {
	return service.NewUnit{
		Name:    "postgresql-" + alias,
		Product: "PostgreSQL",
		User:    h.owner.Name,
		Data:    h.data,
		Command: append([]string{filepath.Join(h.programs, "postgres")}, h.location()...),
		Settings: `ExecReload=/bin/kill -HUP $MAINPID
KillMode=mixed
KillSignal=SIGINT
OOMScoreAdjust=-900
OOMPolicy=continue
Environment=PG_OOM_ADJUST_FILE=/proc/self/oom_score_adj
`,
	}
}
