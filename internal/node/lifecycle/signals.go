package lifecycle

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"murakumo/internal/host/systemd"
	"murakumo/internal/node/daemon"
)

// errRestart is the cause of a context that ended for a restart. The daemon then releases
// no duties, because a new one starts at once.
var errRestart = errors.New("a new daemon takes over")

// UntilStopped returns a context that ends with the first signal to stop: SIGTERM, SIGINT
// or daemon.SignalRestart, whose cause is errRestart. A second SIGTERM or SIGINT ends the
// process immediately, for operators who do not want to wait for a hook.
func UntilStopped() context.Context {
	ctx, stop := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt, daemon.SignalRestart)
	go func() {
		if <-signals == daemon.SignalRestart {
			stop(errRestart)
		} else {
			stop(nil)
		}
		// A second SignalRestart must have no effect. Do not use signal.Ignore: the last
		// hooks would inherit that.
		signal.Notify(make(chan os.Signal, 1), daemon.SignalRestart)
		signal.Stop(signals)
	}()
	return ctx
}

// signalsArrive is how long a signal that was sent may need to end a context.
const signalsArrive = time.Second

// hasMissedRestart reports whether systemd has sent daemon.SignalRestart before UntilStopped ran. Go drops that signal
// until then, and systemd would wait for minutes. A stop cannot be missed: SIGTERM ends a process that does not catch it yet.
func hasMissedRestart(ctx context.Context) bool {
	unit := systemd.OwnUnit()
	if !daemon.IsSupervised() || unit == "" || !systemd.AwaitsEnd(ctx, unit, os.Getpid()) {
		return false
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(signalsArrive):
		return true
	}
}
