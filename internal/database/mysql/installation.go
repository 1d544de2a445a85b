package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/fault"
	"murakumo/internal/database/service"
	"murakumo/internal/lib/shell"
)

// installation is where the server has its program and its configuration. It does not change once
// it is found.
type installation struct {
	program      string // the server's executable
	maria        bool
	defaultsFile string // the only top-level option file; "" for the distribution's files
	socket       string
	binlog       string   // log_bin in the configuration; "" if it is off or has no name
	errorLog     string   // log_error in the configuration; "" if it is off or unknown
	configFiles  []string // the option files, without the files that they include
	optionFile   string   // the daemon's own option file
	includer     string   // the option file that includes the directory of optionFile
	unit         string   // the unit that names defaultsFile; "" for the distribution's unit
	owner        datadir.Owner
}

// productName returns the name of the server for people.
func (inst installation) productName() string { return choose(inst.maria, "MariaDB", "MySQL") }

// programs are the paths at which distributions install the server. Debian has mysqld for MariaDB,
// too, so mariadbd comes first.
var programs = []string{
	"/usr/sbin/mariadbd", "/usr/libexec/mariadbd", "/usr/bin/mariadbd",
	"/usr/sbin/mysqld", "/usr/libexec/mysqld", "/usr/bin/mysqld", "/usr/local/mysql/bin/mysqld",
}

func isMariaDB(program string) bool { return strings.HasPrefix(filepath.Base(program), "mariadb") }

// installedProgram returns the server's executable of the distribution, or "".
func installedProgram() string {
	if i := slices.IndexFunc(programs, datadir.Exists); i >= 0 {
		return programs[i]
	}
	return ""
}

// findInstallation finds the installation that belongs to a data directory: the distribution's, or else that of
// a unit with an option file of its own. unit is the unit that the configuration names, or "".
func findInstallation(ctx context.Context, data, unit string) (inst installation, err error) {
	err = notInstalled.With(problem.None{}).Err()
	if program := installedProgram(); program != "" {
		inst, err = inspectInstallation(ctx, data, program, "")
	}
	if !isOtherServer(err) {
		return inst, err
	}
	if own, found, err := ownUnitInstallation(ctx, data, unit); found {
		return own, err
	}
	return inst, err
}

// isOtherServer reports whether an error means that the distribution has no server with these data.
func isOtherServer(err error) bool {
	faults := problem.FaultsIn(err)
	return notInstalled.In(faults) || otherDataDir.In(faults)
}

// unitOr returns the systemd unit of the server. named is the unit that the configuration names, or "".
func (inst installation) unitOr(named string) string {
	if unit := cmp.Or(named, inst.unit); unit != "" {
		return unit
	}
	if inst.maria {
		return "mariadb"
	}
	for _, dir := range []string{"/etc", "/usr/lib"} { // systemctl could hang
		if _, err := os.Stat(dir + "/systemd/system/mysqld.service"); err == nil { // Red Hat; Debian has mysql
			return "mysqld"
		}
	}
	return "mysql"
}

// inspectInstallation asks the server's program for its configuration.
func inspectInstallation(ctx context.Context, data, program, defaults string) (installation, error) {
	inst := installation{program: program, maria: isMariaDB(program), defaultsFile: defaults}
	var err error
	inst.owner, err = datadir.OwnerOf(data, "mysql")
	if err != nil {
		return inst, err
	}
	settings, files, err := inst.help(ctx)
	if err != nil {
		return inst, err
	}
	if dir := filepath.Clean(settings["datadir"]); dir != filepath.Clean(data) {
		return inst, otherDataDir.With(dataDirs{Product: inst.productName(), Actual: dir, Expected: data}).Err()
	}
	inst.socket = settings["socket"]
	if inst.socket != "" && !filepath.IsAbs(inst.socket) && !strings.HasPrefix(inst.socket, "@") {
		inst.socket = filepath.Join(data, inst.socket) // the server works in its data directory
	}
	inst.binlog = settings["log-bin"]
	if inst.binlog == "0" { // MariaDB with skip_log_bin
		inst.binlog = ""
	}
	inst.errorLog = errorLogPath(data, settings["log-error"])
	if defaults != "" {
		files = []string{defaults} // MySQL also lists the files that it does not read
	}
	// This drops ~/.my.cnf: the server's programs have no HOME.
	inst.configFiles = slices.DeleteFunc(files, func(f string) bool { return !filepath.IsAbs(f) })
	include := ""
	for _, f := range inst.configFiles {
		for line := range strings.Lines(inst.readOptionFile(f)) {
			if dir, ok := strings.CutPrefix(strings.TrimSpace(line), "!includedir"); ok {
				include = strings.TrimSpace(dir)
				inst.includer = f
			}
		}
	}
	if include == "" {
		return inst, noIncludeDir.With(optionFiles{Product: inst.productName(), Files: inst.configFiles}).Err()
	}
	// Files are read in the order of their names, and the last one counts.
	inst.optionFile = filepath.Join(include, "zz-murakumo.cnf")
	return inst, nil
}

// help asks the program for its settings and option files. MariaDB prints them and then fails if it
// does not know a setting. The setting may belong to a plugin, which only the running server has.
func (inst installation) help(ctx context.Context) (settings map[string]string, files []string, err error) {
	out, err := inst.output(ctx, "--verbose", "--help")
	settings, files = parseHelp(out)
	if len(settings) == 0 {
		err = cmp.Or(err, errors.New("it prints no settings"))
		return nil, nil, invalidOptions.With(productError{Product: inst.productName(), Error: err}).Wrap(err)
	}
	return settings, files, nil
}

// output returns what the server's program prints with args, even if it fails.
func (inst installation) output(ctx context.Context, args ...string) (string, error) {
	cmd := inst.command(ctx, inst.program, args...)
	var out, errs tailBuffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return string(out), fmt.Errorf("%w: %s", err, optionError(string(errs)))
	}
	return string(out), nil
}

// optionError returns why a server cannot read its option files. Its last line only says that it
// gives up.
func optionError(errs string) string {
	why, _, _ := strings.Cut(strings.TrimSpace(errs), "\nFatal error in defaults handling")
	return service.LastLine(why)
}

// parseHelp returns the settings and the option files in the output of --verbose --help.
func parseHelp(text string) (settings map[string]string, files []string) {
	settings = map[string]string{}
	before, after, _ := strings.Cut(text, "\n-----")
	if _, list, ok := strings.Cut(before, "Default options are read from the following files in the given order:\n"); ok {
		list, _, _ = strings.Cut(list, "\n")
		files = strings.Fields(list)
	}
	for line := range strings.Lines(after) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		value = strings.TrimSpace(value)
		if value != "(No default value)" {
			settings[name] = value
		}
	}
	return settings, files
}

// serverSection matches the lines of an option file that concern the server. Other files may hold
// client passwords, and be unreadable on purpose.
var serverSection = regexp.MustCompile(`(?m)^\s*(\[(mysqld|mariadbd?|server)(-\d[\d.]*)?\]|!include)`)

// checkReadable returns a fault if the running server can no longer read its configuration. The
// server would not start again, or would start with other settings.
func (inst installation) checkReadable() problem.Faults {
	o := inst.readOptions()
	files := slices.DeleteFunc(o.files, func(f string) bool { return !serverSection.MatchString(inst.readOptionFile(f)) })
	var found []string
	for _, f := range append(o.dirs, files...) {
		if err := inst.owner.Do(func() error { return canOpen(f) }); !errors.Is(err, fs.ErrPermission) {
			continue
		}
		if real, err := filepath.EvalSymlinks(f); err == nil {
			f = real
		}
		lstat := func() error {
			_, err := os.Lstat(f)
			return err
		}
		for errors.Is(inst.owner.Do(lstat), fs.ErrPermission) {
			f = filepath.Dir(f) // the parent is inaccessible, too
		}
		if !slices.Contains(found, f) {
			found = append(found, f)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return unreadableOptions.With(deniedPaths{
		Product: inst.productName(),
		User:    inst.owner.Name,
		Paths:   shell.List(found, ", "),
	})
}

// unwritableFault returns the fault that the daemon's option file cannot be written.
func (inst installation) unwritableFault(err error) problem.Faults {
	return unwritableOptions.With(fileError{Product: inst.productName(), File: inst.optionFile, Error: err})
}

// wrongSetting returns the fault that the running server has a wrong value. It adds the option file
// that sets this value.
func (inst installation) wrongSetting(s fault.Setting) problem.Faults {
	s.File = "its configuration"
	if file := inst.setting(s.Name, s.Value).File; file != "" {
		s.File = fault.Place(shell.Shown(file))
	}
	return fault.WrongSetting.With(s)
}

// canOpen returns why a file or a directory cannot be read, or nil.
func canOpen(path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe would wait here
	if err != nil {
		return err
	}
	return f.Close()
}

// command returns a command for one of the server's programs. It runs as the owner of the data,
// with the server's configuration.
func (inst installation) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	if inst.defaultsFile != "" {
		args = append([]string{"--defaults-file=" + inst.defaultsFile}, args...)
	}
	return inst.owner.Command(ctx, program, args...)
}

// toolPath returns the path of a program that is installed beside the server, or its path in
// /usr/bin.
func (inst installation) toolPath(name string) string {
	if p := filepath.Join(filepath.Dir(inst.program), name); datadir.Exists(p) {
		return p
	}
	return filepath.Join("/usr/bin", name)
}

// withOptionFileAccess calls do, which uses the daemon's option file. do runs as root only if no
// other user can change the file's directory, or the file that includes this directory.
func (inst installation) withOptionFileAccess(do func() error) error {
	return inst.owner.In(inst.includer, func() error { return inst.owner.In(filepath.Dir(inst.optionFile), do) })
}

// tailBuffer keeps the end of a program's output.
type tailBuffer []byte

// maxOutput is several times what a server prints with --help.
const maxOutput = 1 << 20

func (t *tailBuffer) Write(b []byte) (int, error) {
	*t = append(*t, b...)
	*t = (*t)[max(0, len(*t)-maxOutput):]
	return len(b), nil
}

// combinedOutput runs a program, and returns the end of its standard output and standard error.
func combinedOutput(cmd *exec.Cmd) ([]byte, error) {
	var out tailBuffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	return out, err
}
