package gate

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/lib/shell"
	"murakumo/internal/lib/textfile"
	"murakumo/internal/lib/unitname"
	"murakumo/internal/lib/wholefile"
)

// This file reads and writes the generator, which is also the list of the units with a gate.

// Generator is the path of the script. It is in /etc, because /var may not be mounted when it runs.
const Generator = "/etc/systemd/system-generators/murakumo-gate"

// Entry is a unit with a gate.
type Entry struct {
	Unit    string `json:"unit"`
	Service string `json:"service"`
	// PulledInBy is the listed unit that needs this mount, which the file does not list. They have one gate.
	PulledInBy string `json:"pulled_in_by,omitempty"`
	// Skip makes a start at the closed gate succeed without an effect. Otherwise it fails, and with it all units that need this one.
	Skip bool `json:"skip,omitempty"`
	// Owner is the folder with the state of the daemon. A second daemon, as that of `murakumo dev`, leaves the entry alone.
	Owner string `json:"owner"`
}

// Gate returns the unit whose gate lets this one start.
func (e Entry) Gate() string { return cmp.Or(e.PulledInBy, e.Unit) }

// script has the entries as comments. Its arguments are those lines, and the program. $2 is the folder whose links override all others.
const script = `#!/bin/sh
# Murakumo writes this file. The units below can start only on the active host of their service: see murakumo gate.
%s%s gate --generate-in "$2" || echo "murakumo-gate: no unit has a gate" >&2
`

const entryPrefix = "# gate: "

// List returns the units with a gate.
func (g Gates) List() ([]Entry, error) {
	text, err := g.script()
	if err != nil {
		return nil, err
	}
	var all []Entry
	for line := range strings.Lines(text) {
		data, isEntry := strings.CutPrefix(line, entryPrefix)
		if !isEntry {
			continue
		}
		var e Entry
		err := json.Unmarshal([]byte(data), &e)
		if err != nil || !isUnit(e.Unit) || !isUnit(e.Gate()) {
			return all, fmt.Errorf("%s has a damaged line: %q", Generator, line)
		}
		all = append(all, e)
	}
	return all, nil
}

func isUnit(name string) bool {
	full, ok := unitname.Full(name)
	return ok && full == name
}

func (g Gates) script() (string, error) {
	data, _, err := textfile.Read(filepath.Join(g.Root, Generator), textfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(data), err
}

// store replaces the list, whole or not at all. It reports whether systemd has to read it again.
func (g Gates) store(program string, all []Entry) (isChanged bool, _ error) {
	path := filepath.Join(g.Root, Generator)
	text := scriptOf(program, all)
	if present, err := g.script(); err == nil && present == text {
		return false, nil
	}
	if text == "" {
		return true, os.Remove(path)
	}
	folder := filepath.Dir(path)
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return false, err
	}
	err := wholefile.Write(path, strings.NewReader(text), wholefile.Options{
		Mode:  0o755,
		Draft: filepath.Join(folder, ".murakumo-gate"), // systemd runs no hidden file
		Sync:  (*os.File).Sync,
	})
	return err == nil, err
}

func scriptOf(program string, all []Entry) string {
	if len(all) == 0 {
		return ""
	}
	var lines strings.Builder
	for _, e := range slices.SortedFunc(slices.Values(all), func(a, b Entry) int { return cmp.Compare(a.Unit, b.Unit) }) {
		data, _ := json.Marshal(e) // it has only texts
		fmt.Fprintf(&lines, "%s%s\n", entryPrefix, data)
	}
	return fmt.Sprintf(script, &lines, shell.Word(program))
}
