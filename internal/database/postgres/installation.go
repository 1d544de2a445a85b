package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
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

// installation is what belongs to a data folder.
type installation struct {
	data     string
	version  string // major version; "": the folder is empty
	programs string // folder
	config   string // folder with postgresql.conf; it can be the data folder
	unit     string // of systemd; "": none starts this server
	cluster  string // the name that Debian's programs use, with the version; "": it has none
	owner    datadir.Owner
}

// hostFS has the files of this host. The owner of the data can replace some that locate reads.
var hostFS = boundedFS{os.DirFS("/").(listedFS)}

type listedFS interface {
	fs.StatFS
	fs.ReadDirFS
}

type boundedFS struct{ listedFS }

func (boundedFS) ReadFile(name string) ([]byte, error) { return datadir.Read("/" + name) }

// findInstallation finds what belongs to a data folder. unit is the systemd unit that the configuration names, "" if it names none.
func findInstallation(data, unit string) (installation, error) {
	h, err := locate(hostFS, dataDirOf, data, unit)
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
	for _, h := range installed(hostFS) {
		if data := dataDirOf(h); data != "" {
			all = append(all, data)
		}
	}
	return all
}

// setting returns the value of a setting with which the server would start. The server need not run.
func (h installation) setting(ctx context.Context, name string) (string, error) {
	text, err := service.Output(h.owner.Command(ctx, filepath.Join(h.programs, "postgres"), "-C", name, "-D", h.config))
	return strings.TrimSpace(text), err
}

// dataDirOf returns the data folder of an installed server. The setting can be in any included file,
// as under Patroni. If PostgreSQL refuses its configuration, the folder that the package wrote counts.
func dataDirOf(h installation) (data string) {
	ctx, cancel := context.WithTimeout(context.Background(), service.ConnectTime)
	defer cancel()
	var err error
	if h.owner, err = datadir.OwnerOf(h.config, "postgres"); err != nil { // the configuration can belong to root
		h.owner, err = datadir.OwnerOf("/nonexistent", "postgres")
	}
	if err == nil {
		data, err = h.setting(ctx, "data_directory")
	}
	if err != nil || !path.IsAbs(data) {
		return h.data
	}
	return path.Clean(data)
}

var versionNumber = regexp.MustCompile(`^[0-9.]{1,5}`)

// locate does what findInstallation does, with the files of a host, and without the owner.
func locate(host fs.FS, dataOf func(installation) string, data, unit string) (installation, error) {
	h, all := installation{config: data}, installed(host)
	unit = strings.TrimSuffix(unit, ".service")
	likely := slices.DeleteFunc(slices.Clone(all), func(h installation) bool { return h.data != data })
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

// startupLog is in the data folder. It has the log of a server that neither systemd nor Debian's programs start.
const startupLog = "startup.log"

// command returns one of PostgreSQL's programs, which runs as the owner of the data folder.
func (h *installation) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return h.owner.Command(ctx, filepath.Join(h.programs, name), args...)
}

// run runs a program of PostgreSQL and returns what it prints. An error has its last line.
func (h *installation) run(ctx context.Context, name string, args ...string) (string, error) {
	return service.Output(h.command(ctx, name, args...))
}

// log returns the files with the log of the server: the one that it begins with, and that of its logging collector, if it has one.
func (h installation) log() []string {
	files := []string{filepath.Join(h.data, startupLog)}
	if h.cluster != "" {
		files[0] = fmt.Sprintf("/var/log/postgresql/postgresql-%s-%s.log", h.version, h.cluster)
	}
	current, _ := h.owner.Read(filepath.Join(h.data, "current_logfiles"))
	first, _, _ := strings.Cut(string(current), "\n") // others are for programs
	if _, file, ok := strings.Cut(first, " "); ok {
		if !filepath.IsAbs(file) {
			file = filepath.Join(h.data, file)
		}
		files = append(files, file)
	}
	return files
}

// hasUmbrellaUnit reports whether the unit is one of Debian. Red Hat has units with such names, too, and there postgresql.service is another server.
func (h installation) hasUmbrellaUnit() bool {
	return h.cluster != "" && strings.HasPrefix(h.unit, "postgresql@")
}
