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

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/fault"
	"murakumo/internal/database/service"
	"murakumo/internal/host/systemd"
)

// installation is what belongs to a data directory: programs, configuration, systemd unit and
// owner. The first successful poll fills it in, and it does not change afterwards.
type installation struct {
	data     string
	version  string // major version, or "" if the data directory is empty
	programs string // directory of the programs
	config   string // directory with postgresql.conf; it can be the data directory
	unit     string // systemd unit, or "" if none starts this server
	cluster  string // Debian's cluster name, which its programs use with the version, or ""
	owner    datadir.Owner
	// namesConfigFile reports that the server is told its data directory and its postgresql.conf, as by
	// Patroni. Otherwise it is told only config, and postgresql.conf names other data.
	namesConfigFile bool
	// isUnitOpaque reports that the files of the unit do not show which server it starts.
	isUnitOpaque bool
}

// configName is the name of the main configuration file.
const configName = "postgresql.conf"

func (h installation) configFile() string { return filepath.Join(h.config, configName) }

// location returns the arguments with which the program postgres finds the data and the configuration.
func (h installation) location() []string {
	if h.namesConfigFile {
		return []string{"-D", h.data, "--config-file=" + h.configFile()}
	}
	return []string{"-D", h.config}
}

// hostFS is the file system of this host. It bounds reads, because the owner of the data can
// replace some files that locate reads.
var hostFS = boundedFS{listedFS: os.DirFS("/").(listedFS)}

type listedFS interface {
	fs.StatFS
	fs.ReadDirFS
}

type boundedFS struct{ listedFS }

func (boundedFS) ReadFile(name string) ([]byte, error) { return datadir.Read("/" + name) }

// findInstallation finds the installation of a data directory. unit is the systemd unit that the
// configuration names, or "".
func findInstallation(data, unit string) (installation, error) {
	h, err := locate(hostFS, dataDirOf, data, unit)
	if err == nil && h.unit == "" && systemd.Runs() {
		err = noUnit.With(dataPath{Path: data}).Err()
		if others := DataDirs(); len(others) > 0 {
			err = otherDataDirs.With(dataChoice{Path: data, Others: others}).Err()
		}
	}
	if err != nil {
		return h, err
	}
	h.owner, err = datadir.OwnerOf(data, "postgres")
	return h, err
}

// DataDirs returns the data directories of the servers that packages have set up on this host.
func DataDirs() (all []string) {
	for _, h := range installed(hostFS, "") {
		if data := dataDirOf(h); data != "" {
			all = append(all, data)
		}
	}
	return all
}

// setting returns the value of a setting with which the server would start. The server need not
// run.
func (h installation) setting(ctx context.Context, name string) (string, error) {
	text, err := service.Output(h.command(ctx, "postgres", append([]string{"-C", name}, h.location()...)...))
	return strings.TrimSpace(text), err
}

// dataDirOf returns the data directory of an installed server. The setting can be in any included
// file, as under Patroni. If PostgreSQL refuses its configuration, dataDirOf returns the directory
// that the package wrote.
func dataDirOf(h installation) (data string) {
	ctx, cancel := context.WithTimeout(context.Background(), service.ConnectTimeout)
	defer cancel()
	var err error
	h.owner, err = datadir.OwnerOf(h.config, "postgres")
	if err != nil { // the configuration can belong to root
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

// locate finds an installation in the file system of a host. It does not fill in the owner.
func locate(host fs.FS, dataOf func(installation) string, data, unit string) (installation, error) {
	unit = strings.TrimSuffix(unit, ".service")
	h, all := installation{config: data}, installed(host, unit)
	named := slices.DeleteFunc(slices.Clone(all), func(h installation) bool { return h.unit != unit || !h.showsConfig(host) })
	likely := slices.DeleteFunc(slices.Clone(all), func(h installation) bool { return h.data != data })
	for _, other := range slices.Concat(named, likely, all) { // each call of dataOf starts a program
		if other.unit == unit || dataOf(other) == data {
			h = other
			break
		}
	}
	h.isUnitOpaque = unit != "" && h.unit != unit
	h.namesConfigFile = h.namesConfigFile && (h.data == data || dataOf(h) == data)
	h.data = data
	h.unit = cmp.Or(unit, h.unit)
	if version, err := fs.ReadFile(host, inside(data)+"/PG_VERSION"); err == nil {
		// A link could lead to a secret, and errors have the version.
		h.version = versionNumber.FindString(string(version))
	}
	dirs := []string{inside(h.programs)}
	// Debian and Red Hat; without data, the newest version.
	for _, pattern := range []string{"usr/lib/postgresql/", "usr/pgsql-"} {
		found, _ := fs.Glob(host, pattern+cmp.Or(h.version, "*")+"/bin") // the patterns are valid
		slices.Reverse(found)
		dirs = append(dirs, found...)
	}
	for _, f := range append(dirs, "usr/bin") {
		if _, err := fs.Stat(host, f+"/postgres"); err == nil {
			h.programs = "/" + f
			return h, nil
		}
	}
	if h.version == "" {
		return h, notInstalled.With(problem.None{}).Err()
	}
	return h, versionMissing.With(dataVersion{Path: data, Version: h.version}).Err()
}

// showsConfig reports whether the configuration of the installation is known. A unit can name only the data, and
// leave it to Debian's programs to find their configuration.
func (h installation) showsConfig(host fs.FS) bool {
	_, err := fs.Stat(host, inside(h.configFile()))
	return err == nil || h.namesConfigFile
}

// inside returns a path in the form of fs.FS.
func inside(file string) string { return strings.TrimPrefix(path.Clean(file), "/") }

// startupLog is in the data directory. It is the log of a server that neither systemd nor Debian's
// programs start.
const startupLog = "startup.log"

// command returns one of PostgreSQL's programs, which runs as the owner of the data directory.
func (h *installation) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return h.owner.Command(ctx, filepath.Join(h.programs, name), args...)
}

// missingProgram describes a server program that has been removed since it was found, or returns nil.
func (h *installation) missingProgram() problem.Faults {
	path := filepath.Join(h.programs, "postgres")
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fault.ProgramMissing.With(fault.Program{Product: "PostgreSQL", Path: path})
}

// run runs a PostgreSQL program and returns its output. An error includes the last line.
func (h *installation) run(ctx context.Context, name string, args ...string) (string, error) {
	return service.Output(h.command(ctx, name, args...))
}

// log returns the files of the server log: the startup log, and the logging collector's current
// file if there is one.
func (h installation) log() []string {
	files := []string{filepath.Join(h.data, startupLog)}
	if h.cluster != "" {
		files[0] = fmt.Sprintf("/var/log/postgresql/postgresql-%s-%s.log", h.version, h.cluster)
	}
	current, _ := h.owner.Read(filepath.Join(h.data, "current_logfiles"))
	first, _, _ := strings.Cut(string(current), "\n") // the other lines name machine-readable formats
	if _, file, ok := strings.Cut(first, " "); ok {
		if !filepath.IsAbs(file) {
			file = filepath.Join(h.data, file)
		}
		files = append(files, file)
	}
	return files
}

// hasUmbrellaUnit reports whether the unit is Debian's. Red Hat has units with such names, too, and
// there postgresql.service is another server.
func (h installation) hasUmbrellaUnit() bool {
	return h.cluster != "" && strings.HasPrefix(h.unit, "postgresql@")
}
