package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// home is what belongs to a data folder.
type home struct {
	data     string
	version  string // major version; "": the folder is empty
	programs string // folder
	config   string // folder with postgresql.conf; it can be the data folder
	unit     string // of systemd; "": none starts this server
	cluster  string // the name that Debian's programs use, with the version; "": it has none
	owner    datadir.Owner
}

// thisHost has the files of this host. The owner of the data can replace some that locate reads.
var thisHost = bounded{os.DirFS("/").(listedFS)}

type listedFS interface {
	fs.StatFS
	fs.ReadDirFS
}

type bounded struct{ listedFS }

func (bounded) ReadFile(name string) ([]byte, error) { return datadir.Read("/" + name) }

// findHome finds what belongs to a data folder. unit is the systemd unit that the configuration names, "" if it names none.
func findHome(data, unit string) (home, error) {
	h, err := locate(thisHost, askData, data, unit)
	if err == nil && h.unit == "" && service.HasSystemd() {
		err = fmt.Errorf("no systemd unit starts a PostgreSQL server with the data folder %s: correct `data`, or name the unit with `unit`", data)
		if others := Folders(); len(others) > 0 {
			err = fmt.Errorf("%w; this host has servers with %s", err, strings.Join(others, ", "))
		}
	}
	if err != nil {
		return h, err
	}
	h.owner, err = datadir.OwnerOf(data, "postgres")
	return h, err
}

// Folders returns the data folders of the servers that packages have set up on this host.
func Folders() (all []string) {
	for _, h := range installed(thisHost) {
		if data := askData(h); data != "" {
			all = append(all, data)
		}
	}
	return all
}

// ask returns the value of a setting with which the server would start. The server need not run.
func (h home) ask(ctx context.Context, name string) (string, error) {
	text, err := service.Output(h.owner.Command(ctx, filepath.Join(h.programs, "postgres"), "-C", name, "-D", h.config))
	return strings.TrimSpace(text), err
}

// askData returns the data folder of an installed server. The setting can be in any included file,
// as under Patroni. If PostgreSQL refuses its configuration, the folder that the package wrote counts.
func askData(h home) (data string) {
	ctx, cancel := context.WithTimeout(context.Background(), service.ConnectTime)
	defer cancel()
	var err error
	if h.owner, err = datadir.OwnerOf(h.config, "postgres"); err != nil { // the configuration can belong to root
		h.owner, err = datadir.OwnerOf("/nonexistent", "postgres")
	}
	if err == nil {
		data, err = h.ask(ctx, "data_directory")
	}
	if err != nil || !path.IsAbs(data) {
		return h.data
	}
	return path.Clean(data)
}

var versionNumber = regexp.MustCompile(`^[0-9.]{1,5}`)

// locate does what findHome does, with the files of a host, and without the owner.
func locate(host fs.FS, dataOf func(home) string, data, unit string) (home, error) {
	h, all := home{config: data}, installed(host)
	unit = strings.TrimSuffix(unit, ".service")
	likely := slices.DeleteFunc(slices.Clone(all), func(h home) bool { return h.data != data })
	for _, other := range append(likely, all...) { // each question starts a program
		if unit != "" && other.unit == unit || dataOf(other) == data {
			h = other
			break
		}
	}
	h.data, h.unit = data, cmp.Or(unit, h.unit)
	if version, err := fs.ReadFile(host, inside(data)+"/PG_VERSION"); err == nil {
		h.version = versionNumber.FindString(string(version)) // a link could lead to a secret, and errors have the version
	}
	folders := []string{inside(h.programs)}
	for _, pattern := range []string{"usr/lib/postgresql/", "usr/pgsql-"} { // Debian and Red Hat; without data, the newest version
		found, _ := fs.Glob(host, pattern+cmp.Or(h.version, "*")+"/bin") // the patterns are valid
		slices.Reverse(found)
		folders = append(folders, found...)
	}
	for _, f := range append(folders, "usr/bin") {
		if _, err := fs.Stat(host, f+"/postgres"); err == nil {
			h.programs = "/" + f
			return h, nil
		}
	}
	if h.version == "" {
		return h, errors.New("PostgreSQL is not installed on this host: install its server package, with the version of the primary")
	}
	return h, fmt.Errorf("the data in %s are those of PostgreSQL %s, which is not installed on this host: install the server package of that version", data, h.version)
}

// inside returns a path as fs.FS has it.
func inside(file string) string { return strings.TrimPrefix(path.Clean(file), "/") }

// installed returns the servers that packages have set up on a host.
func installed(host fs.FS) []home { return append(clusters(host), services(host)...) }

// isCluster reports whether Debian's programs allow this version and name. The user postgres can make such folders, and root names a unit after them.
var isCluster = regexp.MustCompile(`^[0-9][0-9.]*/[-.\w]+$`).MatchString

// clusters returns the servers of Debian. The configuration is in /etc/postgresql/VERSION/NAME.
func clusters(host fs.FS) (all []home) {
	files, _ := fs.Glob(host, "etc/postgresql/*/*/postgresql.conf") // the pattern is valid
	for _, f := range files {
		dir := path.Dir(f)
		version, name := path.Base(path.Dir(dir)), path.Base(dir)
		if !isCluster(version + "/" + name) {
			continue
		}
		h := home{config: "/" + dir, version: version, cluster: name, programs: "/usr/lib/postgresql/" + version + "/bin", unit: "postgresql@" + version + "-" + name}
		for line := range linesOf(host, f) {
			if key, value, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "data_directory" {
				value, _, _ = strings.Cut(value, "#")
				h.data = path.Clean(strings.Trim(strings.TrimSpace(value), "'"))
			}
		}
		all = append(all, h)
	}
	return all
}

// services returns the servers of Red Hat and its relatives. The environment of the unit names the data folder.
func services(host fs.FS) (all []home) {
	units := map[string]home{}
	for _, pattern := range []string{"%s/postgresql*.service", "%s/postgresql*.service.d/*.conf"} { // the last value counts
		for _, dir := range []string{"usr/lib/systemd/system", "etc/systemd/system"} {
			files, _ := fs.Glob(host, fmt.Sprintf(pattern, dir)) // the patterns are valid
			for _, f := range files {
				name, _, _ := strings.Cut(strings.TrimPrefix(f, dir+"/"), ".service")
				units[name] = readUnit(host, f, units[name])
			}
		}
	}
	for name, h := range units {
		if h.unit = name; h.data != "" {
			h.config = h.data
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(a, b home) int { return cmp.Compare(a.unit, b.unit) })
	return all
}

// readUnit adds what a file of systemd says about data and programs.
func readUnit(host fs.FS, file string, h home) home {
	for line := range linesOf(host, file) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		for word := range strings.FieldsSeq(value) {
			word = strings.Trim(word, `"'`)
			if data, ok := strings.CutPrefix(word, "PGDATA="); ok && key == "Environment" {
				h.data = path.Clean(data)
			}
			if program := strings.TrimLeft(word, "-@:+!"); key == "ExecStart" && path.IsAbs(program) {
				h.programs = path.Dir(program)
				break
			}
		}
	}
	return h
}

// linesOf returns the lines of a file, none if it cannot be read.
func linesOf(host fs.FS, file string) iter.Seq[string] {
	text, _ := fs.ReadFile(host, file)
	return strings.Lines(string(text))
}

// startupLog is in the data folder. It has the log of a server that neither systemd nor Debian's programs start.
const startupLog = "startup.log"

// command returns one of PostgreSQL's programs, which runs as the owner of the data folder.
func (s *Server) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return s.home.owner.Command(ctx, filepath.Join(s.home.programs, name), args...)
}
