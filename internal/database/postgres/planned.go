package postgres

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/service"
)

// This file stops a server in the planned way: for a move, or for a restart.

// checkpoint is the last one that has prepared a move.
type checkpoint struct {
	at    time.Time
	place uint64
}

// preparedFor is how long such a checkpoint belongs to the next stop.
const preparedFor = 10 * time.Second

// Checkpoint writes what the primary would have to write when it stops.
func (s *Server) Checkpoint(ctx context.Context) error {
	return s.with(ctx, func(c *session) error {
		row, err := c.values(ctx, 1, "CHECKPOINT; SELECT checkpoint_lsn::text FROM pg_control_checkpoint()")
		if err != nil {
			return err
		}
		place, err := parseLSN(row[0])
		s.prepared.Store(&checkpoint{time.Now(), place})
		return err
	})
}

// endLaggards disconnects the replicas that have not received a place which another replica has.
// PostgreSQL would not stop before they have everything. They get the rest from the next primary.
const endLaggards = `WITH replicas AS (SELECT pid, flush_lsn >= '%s' AS has FROM pg_stat_replication WHERE usename = '` + role + `' AND application_name LIKE '%%/%%')
 SELECT count(pg_terminate_backend(pid))::text FROM replicas WHERE NOT has AND EXISTS (SELECT FROM replicas WHERE has)`

// Stop ends the primary in the planned way.
func (s *Server) Stop(ctx context.Context) error {
	_ = s.with(ctx, func(c *session) error { // it stops in any case
		if last := s.prepared.Swap(nil); last != nil && time.Since(last.at) < preparedFor {
			_, err := c.row(ctx, fmt.Sprintf(endLaggards, lsn(last.place)))
			return err
		}
		s.noteMistake(ctx, c)
		return nil
	})
	return s.Shutdown(ctx)
}

// noteMistake logs why a server that has to stop will not start again.
func (s *Server) noteMistake(ctx context.Context, c *session) {
	if err := s.expectStart(ctx, c); err != nil {
		s.Log.Error("database: the server is stopped and will not start again: correct its configuration", "alias", s.Alias, "error", err, "problem", problem.CheckFails.Code)
	}
}

// Shutdown is part of [database.Restartable], as is RestartDue.
func (s *Server) Shutdown(ctx context.Context) error { return s.signal(ctx, syscall.SIGINT) }

// pendingQuery returns the settings that wait for a restart. Reading the files marks them in this
// session, so they show before a reload, too.
const pendingQuery = `SELECT count(*) FROM pg_file_settings; SELECT coalesce(string_agg(name, ' ' ORDER BY name), '') FROM pg_settings WHERE pending_restart`

func (s *Server) RestartDue(ctx context.Context) (due string, err error) {
	err = s.with(ctx, func(c *session) error {
		row, err := c.values(ctx, 1, pendingQuery)
		if err == nil {
			due = service.Due(c.server, strings.Fields(row[0]))
		}
		return err
	})
	return due, err
}
