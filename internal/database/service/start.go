package service

import (
	"context"
	"errors"
	"os/exec"
	"time"

	"murakumo/internal/host/systemd"
)

// This file starts the unit of a server. systemd and operators also start and stop that unit, and
// their orders come first.

// restartCommand returns the command that starts a unit whose server does not run.
//
// systemd refuses a unit that starts often, as during a repair; reset-failed clears that, and fails
// if the unit has never started. "start" would do nothing until systemd has noticed the end of the
// last server, or would wait for the restart delay of the unit. In the usual job mode, the command
// would cancel a stop that is under way.
func restartCommand(ctx context.Context, unit string, flags ...string) *exec.Cmd {
	_, _ = systemd.Systemctl(ctx, "reset-failed", "--", unit)
	args := append([]string{"restart", "--job-mode=fail"}, flags...)
	return exec.CommandContext(ctx, "systemctl", append(args, unit)...)
}

// errDaemonStops means that an operator may have stopped the server together with the daemon.
var errDaemonStops = errors.New("the daemon stops, and starts no server any more")

// stateBeforeStart returns the state of a unit, or errDaemonStops. daemon is the unit of the daemon,
// or "".
func stateBeforeStart(ctx context.Context, unit, daemon string) (systemd.Properties, error) {
	const names = "ActiveState,Job,InactiveExitTimestampMonotonic"
	if daemon == "" {
		return systemd.ReadOne(ctx, names, unit)
	}
	// In this order, a stop of both units that has ended for the server shows for the daemon.
	both, err := systemd.Read(ctx, names, unit, daemon)
	switch {
	case err != nil:
		return nil, err
	case len(both) != 2:
		return nil, errors.New("systemd does not know the unit " + unit)
	case isStopping(both[1]):
		return nil, errDaemonStops
	}
	return both[0], nil
}

func isStopping(p systemd.Properties) bool { return p["ActiveState"] == "deactivating" }

// isBusy reports whether systemd is about to start or stop a unit, or does so. The delay before an
// automatic restart does not count.
func isBusy(p systemd.Properties) bool { return p["Job"] != "" || isStopping(p) }

// busyTimeout is how long systemd may take until a server has a process, or until it has ended.
const busyTimeout = 3 * time.Second

// AwaitTurn comes before Start. It waits while systemd stops or starts the server, and returns as
// soon as a server runs. Debian's unit of PostgreSQL can wait for ever for a server that was killed,
// so the wait has a timeout. After an error, the server must not be started.
func (s Service) AwaitTurn(ctx context.Context) error {
	if !systemd.Runs() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, busyTimeout)
	defer cancel()
	err := Until(ctx, "systemd has ended its work", func() (bool, error) {
		state, err := stateBeforeStart(ctx, s.Unit, systemd.OwnUnit())
		_, running := s.Process()
		return running || !isBusy(state), err
	})
	if errors.Is(err, errDaemonStops) {
		return errDaemonStops
	}
	return nil // Start shows what is wrong with the unit
}

// Reviver starts a unit again that has failed. It leaves a unit alone that an operator has stopped.
// It is not safe for concurrent use.
type Reviver struct {
	// pendingSince is when the unit had last begun to start, as it was when Revive cleared its
	// failure. While the unit shows this time, the start has not happened, perhaps because a mount
	// has failed, and the unit only looks stopped.
	pendingSince string
}

// Revive orders the start of a unit that has failed, and reports whether it has. It does not wait
// for the server.
func (r *Reviver) Revive(ctx context.Context, unit string) (ordered bool, err error) {
	state, err := stateBeforeStart(ctx, unit, systemd.OwnUnit())
	if err != nil {
		return false, err
	}
	lastStart := state["InactiveExitTimestampMonotonic"]
	isPending := state["ActiveState"] == "inactive" && lastStart == r.pendingSince
	hasFailed := state["ActiveState"] == "failed" || isPending
	if !hasFailed || isBusy(state) {
		return false, nil
	}
	r.pendingSince = lastStart
	_, err = Output(restartCommand(ctx, unit, "--no-block"))
	return err == nil, err
}
