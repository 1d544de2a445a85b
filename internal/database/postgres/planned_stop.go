package postgres

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"murakumo/internal/core/problem"
)

// plannedStopper stops a primary for a planned move.
type plannedStopper struct {
	opts      *Options
	process   *serverProcess
	local     *localConnector
	validator *configValidator
	senders   *senderTracker

	lastCheckpoint atomic.Pointer[checkpoint] // the next stop consumes it
}

// checkpoint is a checkpoint that has prepared a move.
type checkpoint struct {
	at     time.Time
	offset uint64
}

// preparedFor is how long after a checkpoint a stop counts as the move that it has prepared.
const preparedFor = 10 * time.Second

// checkpoint writes what the primary would have to write when it stops.
func (pl *plannedStopper) checkpoint(ctx context.Context) error {
	return pl.local.withSession(ctx, func(c *session) error {
		row, err := c.values(ctx, 1, "CHECKPOINT; SELECT checkpoint_lsn::text FROM pg_control_checkpoint()")
		if err != nil {
			return err
		}
		offset, err := parseLSN(row[0])
		pl.lastCheckpoint.Store(&checkpoint{at: time.Now(), offset: offset})
		return err
	})
}

// disconnectLagging disconnects the replicas that have not received an offset which another replica
// has. PostgreSQL would not stop before they have everything. They get the rest from the next
// primary.
const disconnectLagging = `WITH replicas AS (SELECT pid, flush_lsn >= '%s' AS has FROM pg_stat_replication WHERE usename = '` + role + `' AND application_name LIKE '%%/%%')
 SELECT count(pg_terminate_backend(pid))::text FROM replicas WHERE NOT has AND EXISTS (SELECT FROM replicas WHERE has)`

// disconnectStuck does the same without a checkpoint, for the senders with these PIDs that are behind one that
// makes progress. That one stays, so the stop still waits until a replica has everything.
const disconnectStuck = `WITH replicas AS (SELECT pid, flush_lsn FROM pg_stat_replication WHERE usename = '` + role + `' AND application_name LIKE '%%/%%')
 SELECT count(pg_terminate_backend(pid))::text FROM replicas WHERE pid IN (%[1]s) AND flush_lsn < (SELECT max(flush_lsn) FROM replicas WHERE pid NOT IN (%[1]s))`

// stop disconnects the replicas that would delay the stop, and shuts the primary down.
func (pl *plannedStopper) stop(ctx context.Context) error {
	_ = pl.local.withSession(ctx, func(c *session) error { // the server stops even if this fails
		last := pl.lastCheckpoint.Swap(nil)
		if last != nil && time.Since(last.at) < preparedFor {
			_, err := c.row(ctx, fmt.Sprintf(disconnectLagging, lsn(last.offset)))
			return err
		}
		pl.logMistake(ctx, c)
		if stuck := pl.senders.stuckPIDs(); stuck != nil {
			_, err := c.row(ctx, fmt.Sprintf(disconnectStuck, strings.Join(stuck, ",")))
			return err
		}
		return nil
	})
	return pl.process.stop(ctx, syscall.SIGINT)
}

// logMistake logs why a server that has to stop will not start again.
func (pl *plannedStopper) logMistake(ctx context.Context, c *session) {
	if err := pl.validator.expectStart(ctx, c); err != nil {
		pl.opts.Log.Error("database: the server is stopped and will not start again: correct its configuration",
			"alias", pl.opts.Alias, "error", err, "problem", problem.CheckFails.Code)
	}
}
