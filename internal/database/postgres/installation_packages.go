package postgres

import (
	"io/fs"
	"iter"
	"os"
	"path"
	"regexp"
	"strings"

	"murakumo/internal/database/service"
)

// installed returns the servers that packages and units have set up on a host. unit is the unit that the
// configuration names, or "".
func installed(host fs.FS, unit string) []installation {
	return append(clusters(host), services(host, unit)...)
}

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

// services returns the servers of units that name their data: those of Red Hat and its relatives, of murakumo
// init, and of administrators. named is a further unit, or "".
func services(host fs.FS, named string) (all []installation) {
	patterns := []string{"postgresql*"}
	if named != "" {
		patterns = append(patterns, named)
	}
	for _, unit := range service.UnitStarts(host, patterns...) {
		if h := startedBy(unit); h.data != "" {
			all = append(all, h)
		}
	}
	return all
}

// startedBy returns the directories that a unit names.
func startedBy(unit service.UnitStart) installation {
	h := installation{unit: unit.Name, data: unit.Environment["PGDATA"]}
	file := ""
	for i, word := range unit.Command {
		word = os.Expand(word, func(name string) string { return unit.Environment[name] })
		name, value, _ := strings.Cut(word, "=")
		switch {
		case i == 0 && path.IsAbs(word):
			h.programs = path.Dir(word)
		case i > 0 && unit.Command[i-1] == "-D":
			h.data = word
		case strings.ReplaceAll(strings.TrimPrefix(name, "--"), "-", "_") == "config_file":
			file = value
		}
	}
	isKnown := func(p string) bool { return path.IsAbs(p) && !strings.Contains(p, "%") } // a template has specifiers
	if !isKnown(h.data) || file != "" && (!isKnown(file) || path.Base(file) != configName) {
		return installation{}
	}
	h.data = path.Clean(h.data)
	h.config = h.data
	if file != "" && path.Dir(file) != h.data {
		h.config = path.Dir(file)
		h.namesConfigFile = true
	}
	return h
}

// linesOf returns the lines of a file, none if it cannot be read.
func linesOf(host fs.FS, file string) iter.Seq[string] {
	text, _ := fs.ReadFile(host, file)
	return strings.Lines(string(text))
}
