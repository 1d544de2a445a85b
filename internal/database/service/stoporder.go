package service

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file makes systemd stop the daemon before the server when the host shuts down. The daemon
// can then move a primary in the planned way.
//
// An order between the two units would hold for starts, too. A daemon would then wait for a server
// that recovers, and a start of the server would wait for a daemon that stops. So a target stands
// between them. systemd orders only units that have a job, and the target has none before the
// shutdown.

// stopOrderUnit is the unit file of the target. Its arguments are the units of the daemon and of the
// server.
const stopOrderUnit = `# Murakumo writes this file after each boot.
[Unit]
Description=At shutdown, %[1]s stops before %[2]s
Before=%[1]s
After=%[2]s ` + networkUnit + `
IgnoreOnIsolate=yes
`

// networkUnit stops before the network goes down.
const networkUnit = "network.target"

// CanOrderStop reports whether this daemon is a service of systemd that may add units.
func CanOrderStop() bool { return HasSystemd() && os.Geteuid() == 0 && ownUnit() != "" }

// OrderStop makes the next shutdown stop this daemon before the unit of a server, and before the
// network. It changes no existing unit, so systemd needs no reload.
func OrderStop(ctx context.Context, unit string) error {
	return orderStop(ctx, ownUnit(), unit, runtimeUnits)
}

// orderStop is OrderStop for the unit of a daemon. It writes the target into unitDir.
func orderStop(ctx context.Context, daemon, unit, unitDir string) error {
	found, err := showOne(ctx, "Id", unit)
	if err != nil {
		return err
	}
	server := found["Id"]
	if server == daemon { // a hook has started the server, and KillMode decides
		return nil
	}
	later, err := unitsAfter(ctx, daemon)
	if err != nil {
		return err
	}
	target := stopOrderName(daemon, server)
	// systemd would break the cycle by leaving out the stop of any unit in it.
	if slices.Contains(later, server) || slices.Contains(later, networkUnit) {
		_, _ = systemctl(ctx, "stop", "--job-mode=ignore-dependencies", "--", target) // it may not exist
		return fmt.Errorf("%s starts after %s, and so stops first: remove that order, "+
			"which can also be After=nss-lookup.target", server, daemon)
	}
	if err := writeUnit(filepath.Join(unitDir, target), fmt.Sprintf(stopOrderUnit, daemon, server)); err != nil {
		return err
	}
	// In the usual mode, this start would wait for a server that starts, and hold up the next daemon.
	_, err = systemctl(ctx, "start", "--job-mode=ignore-dependencies", "--", target)
	return err
}

// stopOrderName returns the name of the target. With an @, it would be an instance of a template.
func stopOrderName(daemon, server string) string {
	return strings.NewReplacer(".service", "", "@", "-").Replace(daemon+"-before-"+server) + ".target"
}

// writeUnit writes a unit file. It leaves a file with the same text alone: systemd would ask for a
// reload.
func writeUnit(file, text string) error {
	if old, err := os.ReadFile(file); err == nil && string(old) == text {
		return nil
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return err
	}
	return os.Chmod(file, 0o644) // systemd warns of a unit that the umask has made private
}

// unitsAfter returns all units that start after a unit, directly or by way of others.
func unitsAfter(ctx context.Context, unit string) (all []string, err error) {
	for next := []string{unit}; len(next) > 0; {
		units, err := show(ctx, "Before", next...)
		if err != nil {
			return nil, err
		}
		known := len(all)
		for _, u := range units {
			for later := range strings.FieldsSeq(u["Before"]) {
				// systemctl prints a name with a backslash as a word of the shell.
				later = strings.ReplaceAll(strings.Trim(later, `"`), `\\`, `\`)
				if !slices.Contains(all, later) {
					all = append(all, later)
				}
			}
		}
		next = all[known:]
	}
	return all, nil
}
