package postgres

import (
	"cmp"
	"fmt"
	"io/fs"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"
)

// installed returns the servers that packages have set up on a host.
func installed(host fs.FS) []installation { return append(clusters(host), services(host)...) }

// isCluster reports whether Debian's programs allow this version and name. The user postgres can
// make such directories, and root names a unit after them.
var isCluster = regexp.MustCompile(`^[0-9][0-9.]*/[-.\w]+$`).MatchString

// clusters returns the servers of Debian. The configuration is in /etc/postgresql/VERSION/NAME.
func clusters(host fs.FS) (all []installation) {
	files, _ := fs.Glob(host, "etc/postgresql/*/*/postgresql.conf") // the pattern is valid
	for _, f := range files {
		dir := path.Dir(f)
		version, name := path.Base(path.Dir(dir)), path.Base(dir)
		if !isCluster(version + "/" + name) {
			continue
		}
		h := installation{
			config:   "/" + dir,
			version:  version,
			cluster:  name,
			programs: "/usr/lib/postgresql/" + version + "/bin",
			unit:     "postgresql@" + version + "-" + name,
		}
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

// services returns the servers of Red Hat and its relatives. The environment of the unit names the
// data directory.
func services(host fs.FS) (all []installation) {
	units := map[string]installation{}
	// Drop-ins come second, because the last value wins.
	for _, pattern := range []string{"%s/postgresql*.service", "%s/postgresql*.service.d/*.conf"} {
		for _, dir := range []string{"usr/lib/systemd/system", "etc/systemd/system"} {
			files, _ := fs.Glob(host, fmt.Sprintf(pattern, dir)) // the patterns are valid
			for _, f := range files {
				name, _, _ := strings.Cut(strings.TrimPrefix(f, dir+"/"), ".service")
				units[name] = readUnit(host, f, units[name])
			}
		}
	}
	for name, h := range units {
		if h.data != "" {
			h.unit = name
			h.config = h.data
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(a, b installation) int { return cmp.Compare(a.unit, b.unit) })
	return all
}

// readUnit adds the data directory and the programs that a unit file names.
func readUnit(host fs.FS, file string, h installation) installation {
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
