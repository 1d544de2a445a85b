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

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
	"murakumo/internal/lib/textfile"
)

// home is where a server has its program and its configuration.
type home struct {
	program  string // of the server
	maria    bool
	defaults string // its only option file; "": those of the distribution
	socket   string
	log      string   // the binary log in the configuration; "": none, or one without a name
	errors   string   // the file with its log in the configuration; "": none, or unknown
	files    []string // its option files, without those that they include
	options  string   // our option file
	includer string   // the option file that names the folder of ours
	owner    datadir.Owner
}

// brand returns the name of the server for people.
func (h home) brand() string { return choose(h.maria, "MariaDB", "MySQL") }

// Where distributions have the program of the server. Debian has mysqld for MariaDB, too, so mariadbd comes first.
var programs = []string{"/usr/sbin/mariadbd", "/usr/libexec/mariadbd", "/usr/bin/mariadbd", "/usr/sbin/mysqld", "/usr/libexec/mysqld", "/usr/bin/mysqld", "/usr/local/mysql/bin/mysqld"}

func isMariaDB(program string) bool { return strings.HasPrefix(filepath.Base(program), "mariadb") }

// findHome finds what belongs to a data folder.
func findHome(ctx context.Context, data string) (home, error) {
	for _, p := range programs {
		if datadir.Exists(p) {
			return examineHome(ctx, data, p, "")
		}
	}
	return home{}, errors.New("no server of MariaDB or MySQL found: install its package")
}

// examineHome asks the program for its configuration.
func examineHome(ctx context.Context, data, program, defaults string) (home, error) {
	h := home{program: program, maria: isMariaDB(program), defaults: defaults}
	var err error
	if h.owner, err = datadir.OwnerOf(data, "mysql"); err != nil {
		return h, err
	}
	settings, files, err := h.help(ctx)
	if err != nil {
		return h, err
	}
	if folder := filepath.Clean(settings["datadir"]); folder != filepath.Clean(data) {
		return h, fmt.Errorf("%s has its data in %s, not in %s: correct datadir in its configuration, or data in that of Murakumo", h.brand(), folder, data)
	}
	h.socket = settings["socket"]
	if h.log = settings["log-bin"]; h.log == "0" { // MariaDB with skip_log_bin
		h.log = ""
	}
	h.errors = errorLog(data, settings["log-error"])
	if defaults != "" {
		files = []string{defaults} // MySQL names the others, too
	}
	h.files = slices.DeleteFunc(files, func(f string) bool { return !filepath.IsAbs(f) }) // ~/.my.cnf: its programs have no HOME
	include := ""
	for _, f := range h.files {
		for line := range strings.Lines(h.readOptionFile(f)) {
			if dir, ok := strings.CutPrefix(strings.TrimSpace(line), "!includedir"); ok {
				include, h.includer = strings.TrimSpace(dir), f
			}
		}
	}
	if include == "" {
		return h, fmt.Errorf("%s reads no folder with option files: add the line \"!includedir /etc/my.cnf.d\" to one of %s", h.brand(), strings.Join(h.files, ", "))
	}
	h.options = filepath.Join(include, "zz-murakumo.cnf") // files are read in the order of their names, and the last one counts
	return h, nil
}

// help asks the program for its settings and option files. MariaDB prints them, and then fails, if it does not know a setting. It may be that of a
// plugin, which only the running server has.
func (h home) help(ctx context.Context) (settings map[string]string, files []string, err error) {
	out, err := h.ask(ctx, "--verbose", "--help")
	settings, files = parseHelp(out)
	if len(settings) == 0 {
		return nil, nil, fmt.Errorf("read the configuration of %s: %w", h.brand(), cmp.Or(err, errors.New("it prints no settings")))
	}
	return settings, files, nil
}

// ask returns what the program of the server prints with some arguments, also if it fails.
func (h home) ask(ctx context.Context, args ...string) (string, error) {
	cmd := h.command(ctx, h.program, args...)
	var out, errs tail
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return string(out), fmt.Errorf("%w: %s", err, refusedOptions(string(errs)))
	}
	return string(out), nil
}

// refusedOptions returns why a server cannot read its option files. Its last line only says that it gives up.
func refusedOptions(errs string) string {
	why, _, _ := strings.Cut(strings.TrimSpace(errs), "\nFatal error in defaults handling")
	return service.LastLine(why)
}

// parseHelp reads the settings from what a server prints with --verbose --help, and its option files.
func parseHelp(text string) (settings map[string]string, files []string) {
	settings = map[string]string{}
	before, after, _ := strings.Cut(text, "\n-----")
	if _, list, ok := strings.Cut(before, "Default options are read from the following files in the given order:\n"); ok {
		list, _, _ = strings.Cut(list, "\n")
		files = strings.Fields(list)
	}
	for line := range strings.Lines(after) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value = strings.TrimSpace(value); value != "(No default value)" {
			settings[name] = value
		}
	}
	return settings, files
}

// forServers finds what concerns a server in an option file. Others may have passwords of clients, and be closed.
var forServers = regexp.MustCompile(`(?m)^\s*(\[(mysqld|mariadbd?|server)(-\d[\d.]*)?\]|!include)`)

// closed returns what a running server may no longer read of its configuration, and what to do, "" if it may read everything. It would not start again, or do so
// with other settings.
func (h home) closed() string {
	o := h.readOptions()
	files := slices.DeleteFunc(o.files, func(f string) bool { return !forServers.MatchString(h.readOptionFile(f)) })
	var found []string
	for _, f := range append(o.folders, files...) {
		if err := h.owner.Do(func() error { return canOpen(f) }); !errors.Is(err, fs.ErrPermission) {
			continue
		}
		if real, err := filepath.EvalSymlinks(f); err == nil {
			f = real
		}
		for errors.Is(h.owner.Do(func() error { _, err := os.Lstat(f); return err }), fs.ErrPermission) {
			f = filepath.Dir(f) // closed, too
		}
		if !slices.Contains(found, f) {
			found = append(found, f)
		}
	}
	if len(found) == 0 {
		return ""
	}
	what := strings.Join(found, " ")
	return fmt.Sprintf("%s may not read %s any more, so %s would not start again with its configuration, and no other host can copy the data: run chmod o+rX %[2]s", h.owner.Name, what, h.brand())
}

// canOpen returns why a file or a folder cannot be read, nil if it can.
func canOpen(path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe would wait here
	if err != nil {
		return err
	}
	return f.Close()
}

// command returns a program of the server, which runs as the owner of the data folder with the server's configuration.
func (h home) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	if h.defaults != "" {
		args = append([]string{"--defaults-file=" + h.defaults}, args...)
	}
	return h.owner.Command(ctx, program, args...)
}

// beside returns a program that is installed with the server, or at its usual place.
func (h home) beside(name string) string {
	if p := filepath.Join(filepath.Dir(h.program), name); datadir.Exists(p) {
		return p
	}
	return filepath.Join("/usr/bin", name)
}

// atOptions uses our option file. Root does it only if no other user can change its folder, or the file that names this folder.
func (h home) atOptions(do func() error) error {
	return h.owner.In(h.includer, func() error { return h.owner.In(filepath.Dir(h.options), do) })
}

// claim writes the option file, so that each start of the server is one as a replica that follows nobody.
func (s *Server) claim() error {
	s.claiming.Lock()
	defer s.claiming.Unlock()
	text := s.optionFile()
	if err := s.home.atOptions(func() error {
		if old, _, err := textfile.Read(s.home.options, maxOptionSize); err == nil && string(old) == text {
			return nil
		}
		next := s.home.options + ".murakumo" // the present one can belong to root in a folder of the owner, who may only replace it
		_ = os.Remove(next)                  // a daemon that was killed has left it
		if err := os.WriteFile(next, []byte(text), 0o644); err != nil {
			return err
		}
		return errors.Join(os.Chmod(next, 0o644), os.Rename(next, s.home.options)) // the umask may be strict, and the server runs as another user
	}); err != nil {
		return fmt.Errorf("make %s start as a replica: %w", s.home.brand(), err)
	}
	return nil
}

// optionFile returns what each start of the server needs.
func (s *Server) optionFile() string {
	lines := []string{
		"# Murakumo decides which host has the primary. Delete this file when the alias no longer has this database.",
		"[mysqld]",
		fmt.Sprintf("server_id = %d", numberOf(s.Self)),
		"bind_address = *",
	}
	if s.home.maria {
		for _, name := range s.files.Hidden() { // it would count as a database, which programs such as mariadb-dump cannot use
			lines = append(lines, "ignore_db_dirs = "+name)
		}
	} else {
		lines = append(lines, "plugin_load_add = semisync_source.so", "plugin_load_add = semisync_replica.so", "plugin_load_add = mysql_clone.so")
	}
	for _, r := range requiredOf(s.home.maria, atStart, byRestart, atOnce) {
		lines = append(lines, r.String())
	}
	return strings.Join(lines, "\n") + "\n" + s.logLines()
}
