package postgres

import (
	"context"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"murakumo/internal/core/problem"
)

// This file stops a server in the planned way: for a move, or for a restart.

// plannedStopper stops a primary for a planned move.
type plannedStopper struct {
	opts      *Options
	process   *serverProcess
	local     *localConnector
	validator *configValidator

	lastCheckpoint atomic.Pointer[checkpoint] // the next stop consumes it
}

// checkpoint is the last one that has prepared a move.
type checkpoint struct {
	at    time.Time
	place uint64
}

// preparedFor is how long such a checkpoint belongs to the next stop.
const preparedFor = 10 * time.Second

// checkpoint writes what the primary would have to write when it stops.
func (pl *plannedStopper) checkpoint(ctx context.Context) error {
	return pl.local.withSession(ctx, func(c *session) error {
		row, err := c.values(ctx, 1, "CHECKPOINT; SELECT checkpoint_lsn::text FROM pg_control_checkpoint()")
		if err != nil {
			return err
		}
		place, err := parseLSN(row[0])
		pl.lastCheckpoint.Store(&checkpoint{time.Now(), place})
		return err
	})
}

// disconnectLagging disconnects the replicas that have not received a place which another replica has.
// PostgreSQL would not stop before they have everything. They get the rest from the next primary.
const disconnectLagging = `WITH replicas AS (SELECT pid, flush_lsn >= '%s' AS has FROM pg_stat_replication WHERE usename = '` + role + `' AND application_name LIKE '%%/%%')
 SELECT count(pg_terminate_backend(pid))::text FROM replicas WHERE NOT has AND EXISTS (SELECT FROM replicas WHERE has)`

// stop ends the primary in the planned way.
func (pl *plannedStopper) stop(ctx context.Context) error {
	_ = pl.local.withSession(ctx, func(c *session) error { // it stops in any case
		if last := pl.lastCheckpoint.Swap(nil); last != nil && time.Since(last.at) < preparedFor {
			_, err := c.row(ctx, fmt.Sprintf(disconnectLagging, lsn(last.place)))
			return err
		}
		pl.logMistake(ctx, c)
		return nil
	})
	return pl.process.stop(ctx, syscall.SIGINT)
}

// logMistake logs why a server that has to stop will not start again.
func (pl *plannedStopper) logMistake(ctx context.Context, c *session) {
	if err := pl.validator.expectStart(ctx, c); err != nil {
		pl.opts.Log.Error("database: the server is stopped and will not start again: correct its configuration", "alias", pl.opts.Alias, "error", err, "problem", problem.CheckFails.Code)
	}
}
