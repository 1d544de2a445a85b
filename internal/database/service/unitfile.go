package service

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/unitname"
)

// This file reads how units start their servers, and has the text of a unit for a server that lacks one.

// UnitDir is the directory of an administrator's units and drop-ins.
const UnitDir = "/etc/systemd/system"

// UnitStart is how the files of a unit start its server.
type UnitStart struct {
	Name        string   // without .service
	Command     []string // the words of the last ExecStart
	Environment map[string]string
}

// UnitStarts returns the services whose names match some patterns, in the order of their names. It
// reads the files of a host, because systemctl could hang.
func UnitStarts(host fs.FS, patterns ...string) []UnitStart {
	units := map[string]UnitStart{}
	// Drop-ins come second, because the last value wins.
	for _, suffix := range []string{".service", ".service.d/*.conf"} {
		for _, dir := range []string{"usr/lib/systemd/system/", UnitDir[1:] + "/"} {
			for _, pattern := range patterns {
				files, _ := fs.Glob(host, dir+pattern+suffix) // an invalid pattern matches no unit
				for _, f := range files {
					name, _, _ := strings.Cut(strings.TrimPrefix(f, dir), ".service")
					text, _ := fs.ReadFile(host, f) // a masked unit has none
					unit := units[name]
					unit.Name = name
					unit.read(string(text))
					units[name] = unit
				}
			}
		}
	}
	return slices.SortedFunc(maps.Values(units), func(a, b UnitStart) int { return cmp.Compare(a.Name, b.Name) })
}

// read adds the command and the environment in one file of the unit.
func (u *UnitStart) read(text string) {
	if u.Environment == nil {
		u.Environment = map[string]string{}
	}
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		words := strings.Fields(strings.NewReplacer(`"`, "", `'`, "").Replace(value))
		switch {
		case key == "ExecStart" && len(words) > 0:
			words[0] = strings.TrimLeft(words[0], "-@:+!")
			u.Command = words
		case key == "Environment":
			for _, word := range words {
				name, value, _ := strings.Cut(word, "=")
				u.Environment[name] = value
			}
		}
	}
}

// MainUnit returns the name of the unit whose main process is pid, without .service, or "". Such a unit
// has proved that it starts this server.
func MainUnit(ctx context.Context, pid int) string {
	unit := systemd.UnitOf(pid)
	if !IsStartedBy(ctx, unit, pid) {
		return ""
	}
	return strings.TrimSuffix(unit, ".service")
}

// IsStartedBy reports whether pid is the main process of a unit that can start it again. A unit of
// systemd-run ends with its process.
func IsStartedBy(ctx context.Context, unit string, pid int) bool {
	if unit == "" || !systemd.Runs() {
		return false
	}
	state, err := systemd.ReadOne(ctx, "MainPID,Transient", unit)
	return err == nil && state["MainPID"] == strconv.Itoa(pid) && state["Transient"] != "yes"
}

// UnitQuery asks a driver which unit starts the server of an alias.
type UnitQuery struct {
	Alias, Data string
	Unit        string // that the configuration names, or ""
}

// UnitPlan is what a host needs so that a unit starts its server. The zero value needs nothing.
type UnitPlan struct {
	// Unit is a unit of the operator that runs the server, and that the configuration has to name.
	Unit string
	// File and Text are those of a new unit. The driver finds it by itself.
	File, Text string
}

// NewUnit describes a unit for a server that no unit starts.
type NewUnit struct {
	Name, Product string
	User, Data    string
	Command       []string
	Settings      string // further lines of the section Service
}

// plainWord matches what needs no quotes in a unit, so that systemd and UnitStarts read the same.
var plainWord = regexp.MustCompile(`^[-\w./+=:,@]+$`)

// Plan returns the plan that writes the unit. It refuses a name that systemd knows already.
//
// The unit has no section Install: until the data are adopted another tool may start the server, and
// afterwards the daemon does.
func (u NewUnit) Plan(ctx context.Context) (UnitPlan, error) {
	advice := "write a unit for the server, start the server with it, and run this command again"
	for _, word := range append([]string{u.User, u.Data}, u.Command...) {
		if !plainWord.MatchString(word) {
			return UnitPlan{}, fmt.Errorf("no unit starts the server, and %q has characters that need quotes in one: %s", word, advice)
		}
	}
	name, ok := unitname.Full(u.Name + ".service")
	if !ok {
		return UnitPlan{}, fmt.Errorf("no unit starts the server, and %q is no name for one: %s", name, advice)
	}
	state, err := systemd.ReadOne(ctx, "LoadState", name)
	if err != nil {
		return UnitPlan{}, err
	}
	if state["LoadState"] != "not-found" {
		return UnitPlan{}, fmt.Errorf("the unit %s exists, and does not start the server in %s: correct or remove that unit, and run this command again", name, u.Data)
	}
	return UnitPlan{File: path.Join(UnitDir, name), Text: u.text()}, nil
}

func (u NewUnit) text() string {
	return fmt.Sprintf(`# murakumo init wrote this unit, and never changes it. The daemon starts it, so do not enable it.
[Unit]
Description=%s in %s
RequiresMountsFor=%[2]s
After=network.target
Before=murakumo.service

[Service]
Type=exec
User=%s
ExecStart=%s
TimeoutStopSec=1h
%s`, u.Product, u.Data, u.User, strings.Join(u.Command, " "), u.Settings)
}
