package service

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

// This file asks systemd about its units.

// HasSystemd reports whether systemd starts the servers of this host.
func HasSystemd() bool {
	_, err := os.Stat(runtimeUnits)
	return err == nil
}

// runtimeUnits is the directory of the units that last until the next boot. It is in memory.
const runtimeUnits = "/run/systemd/system"

// systemctl runs a command of systemctl, and returns its output.
func systemctl(ctx context.Context, args ...string) (string, error) {
	return Output(exec.CommandContext(ctx, "systemctl", args...))
}

// properties are some properties of a unit, by their names in org.freedesktop.systemd1(5).
type properties map[string]string

// show returns properties of units. names is a list with commas. A unit can be a pattern.
func show(ctx context.Context, names string, units ...string) ([]properties, error) {
	out, err := systemctl(ctx, append([]string{"show", "--property=Id," + names, "--"}, units...)...)
	return parseProperties(out), err
}

// parseProperties reads the output of systemctl show, which has an empty line between two units.
func parseProperties(out string) (all []properties) {
	for block := range strings.SplitSeq(out, "\n\n") {
		unit := properties{}
		for line := range strings.Lines(block) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			unit[name] = strings.TrimSpace(unit[name] + " " + value) // a list can have several lines
		}
		if unit["Id"] != "" {
			all = append(all, unit)
		}
	}
	return all
}

// showOne returns properties of one unit. Its property Id is its full name, and no alias.
func showOne(ctx context.Context, names, unit string) (properties, error) {
	all, err := show(ctx, names, unit)
	if err != nil {
		return nil, err
	}
	if len(all) != 1 {
		return nil, fmt.Errorf("systemd knows %d units with the name %s", len(all), unit)
	}
	return all[0], nil
}

// ownUnit returns the unit of this daemon, or "".
func ownUnit() string { return UnitOf(os.Getpid()) }

// UnitOf returns the system service that a process belongs to, or "".
func UnitOf(pid int) string {
	groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)) // it may have ended
	return unitInGroups(string(groups))
}

// serviceGroup matches the control group of a system service. With anything but slices above it, a
// service belongs to the systemd of a user or of a container.
var serviceGroup = regexp.MustCompile(`^(?:/[^/]+\.slice)*/([^/]+\.service)$`)

// unitInGroups returns the system service in a list of control groups, see cgroups(7), or "".
func unitInGroups(groups string) string {
	for line := range strings.Lines(groups) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		if controllers != "" && controllers != "name=systemd" {
			continue
		}
		if m := serviceGroup.FindStringSubmatch(group); m != nil {
			return m[1]
		}
	}
	return ""
}

// IsMainProcess reports whether a process is the one that a unit runs, and not one that the unit
// has started on the side.
func IsMainProcess(ctx context.Context, unit string, pid int) bool {
	found, err := showOne(ctx, "MainPID", unit)
	return err == nil && found["MainPID"] == strconv.Itoa(pid)
}

// FindUnits returns the services that systemd has loaded and whose start command matches.
func FindUnits(ctx context.Context, matches func(command []string) bool) (units []string, err error) {
	all, err := show(ctx, "ExecStart", "*.service")
	for _, unit := range all {
		if matches(startCommand(unit)) {
			units = append(units, unit["Id"])
		}
	}
	return units, err
}

// startCommand returns the words of a unit's first ExecStart.
func startCommand(unit properties) []string {
	_, rest, _ := strings.Cut(unit["ExecStart"], " argv[]=")
	command, _, _ := strings.Cut(rest, " ; ")
	return strings.Fields(command)
}
