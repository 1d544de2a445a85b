package dbduty

import (
	"context"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/host/systemd"
)

// This file makes a shutdown of the host a planned move.

const (
	// runCheckInterval is the time between two checks for a new run of the server.
	runCheckInterval = 250 * time.Millisecond
	// stopOrderRetry is the time between two attempts after a failure.
	stopOrderRetry = 10 * time.Second
)

// stopOrder makes systemd stop the daemon before the server.
type stopOrder struct {
	*dbBase
	failure problem.Set

	// Only the goroutine of run uses these.
	orderedRun  string // the run of the server whose unit was looked up last
	orderedUnit string
}

// run orders the stop for each run of the server, until ctx is done.
func (o *stopOrder) run(ctx context.Context) {
	server, ok := o.server.(database.Supervised)
	if !ok || !systemd.CanOrderStop() {
		return
	}
	for {
		delay := runCheckInterval
		if status := o.runner.State().Server; status.Up && status.RunID != o.orderedRun {
			err := o.order(ctx, server)
			if ctx.Err() != nil {
				return
			}
			o.failure.Report(err != nil, dbreport.UnplannedReboot.With(dbreport.Chore{Alias: o.name, Error: err}))
			if err == nil {
				o.orderedRun = status.RunID
			} else {
				delay = stopOrderRetry
			}
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}
	}
}

// order orders the stop, unless it has done so for the unit of this server, or the server has none.
func (o *stopOrder) order(ctx context.Context, server database.Supervised) error {
	ctx, cancel := context.WithTimeout(ctx, stopOrderRetry)
	defer cancel()
	unit := server.SystemdUnit(ctx)
	if unit == "" || unit == o.orderedUnit {
		return nil
	}
	if err := systemd.OrderStop(ctx, unit); err != nil {
		return err
	}
	o.orderedUnit = unit
	return nil
}
