package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/lib/unitname"
)

// This file makes systemd stop the daemon before a server when the host shuts down. The daemon
// can then move a primary, or a service with units, in the planned way.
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

// stopEarlyUnit is for a unit that starts after the daemon, as by After=nss-lookup.target. The target
// would make a cycle then. So this service, which stops before the unit, stops the daemon out of turn.
// The daemon's own time limit ends that. The arguments are those of the target.
const stopEarlyUnit = `# Murakumo writes this file after each boot.
[Unit]
Description=At shutdown, %[1]s stops before %[2]s
After=%[2]s ` + networkUnit + `
IgnoreOnIsolate=yes

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=/bin/sh -c 'test "$$(systemctl is-system-running)" != stopping || exec systemctl stop --job-mode=ignore-dependencies %[1]s'
TimeoutStopSec=infinity
`

// networkUnit stops before the network goes down.
const networkUnit = "network.target"

// CanOrderStop reports whether this daemon is a service of systemd that may add units.
func CanOrderStop() bool { return Runs() && os.Geteuid() == 0 && OwnUnit() != "" }

// OrderStop makes the next shutdown stop this daemon before the unit of a server, and before the
// network. It changes no existing unit, so systemd needs no reload.
func OrderStop(ctx context.Context, unit string) error {
	return orderStop(ctx, OwnUnit(), unit, runtimeUnits)
}

// OrderStop is the function of that name, but without an error where nothing can be ordered. It
// also works for a unit that starts after the daemon.
func (Client) OrderStop(ctx context.Context, name string) error {
	unit, ok := unitname.Full(name)
	if !ok || !CanOrderStop() {
		return nil
	}
	err := OrderStop(ctx, unit)
	first, ok := errors.AsType[stopsFirstError](err)
	if !ok {
		return err
	}
	service := strings.TrimSuffix(stopOrderName(first.daemon, first.server), ".target") + ".service"
	return startOwnUnit(ctx, runtimeUnits, service, fmt.Sprintf(stopEarlyUnit, first.daemon, first.server))
}

// stopsFirstError means that the order of a server and the daemon is the other way round.
type stopsFirstError struct{ server, daemon string }

func (e stopsFirstError) Error() string {
	return fmt.Sprintf("%s starts after %s, and so stops first: remove that order, "+
		"which can also be After=nss-lookup.target", e.server, e.daemon)
}

// orderStop is OrderStop for the unit of a daemon. It writes the target into unitDir.
func orderStop(ctx context.Context, daemon, unit, unitDir string) error {
	found, err := ReadOne(ctx, "Id", unit)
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
		_, _ = Systemctl(ctx, "stop", "--job-mode=ignore-dependencies", "--", target) // it may not exist
		return stopsFirstError{server, daemon}
	}
	return startOwnUnit(ctx, unitDir, target, fmt.Sprintf(stopOrderUnit, daemon, server))
}

// startOwnUnit writes a unit, and starts it.
func startOwnUnit(ctx context.Context, unitDir, name, text string) error {
	if err := writeUnit(filepath.Join(unitDir, name), text); err != nil {
		return err
	}
	// In the usual mode, this start would wait for a server that starts, and hold up the next daemon.
	_, err := Systemctl(ctx, "start", "--job-mode=ignore-dependencies", "--", name)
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
		units, err := Read(ctx, "Before", next...)
		if err != nil {
			return nil, err
		}
		known := len(all)
		for _, u := range units {
			for _, later := range u.units("Before") {
				if !slices.Contains(all, later) {
					all = append(all, later)
				}
			}
		}
		next = all[known:]
	}
	return all, nil
}
