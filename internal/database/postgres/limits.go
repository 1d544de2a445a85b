package postgres

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/database/datadir"
)

// This file has the limits that a replica needs at least as high as its primary. With less, it
// pauses its replay or does not start. The control file has those of the primary.

var (
	limits = []string{"max_connections", "max_worker_processes", "max_wal_senders", "max_prepared_transactions", "max_locks_per_transaction"}
	// limitsThere are their names in the control file.
	limitsThere = []string{"max_connections", "max_worker_processes", "max_wal_senders", "max_prepared_xacts", "max_locks_per_xact"}
)

// limits returns those of a running server.
func (c *session) limits(ctx context.Context) (has map[string]int, err error) {
	err = c.decode(ctx, "SELECT json_object_agg(name, current_setting(name)::int)::text FROM unnest('{"+strings.Join(limits, ",")+"}'::text[]) AS name", &has)
	return has, err
}

// lower returns the limits of a replica that are lower than those of its primary, and what to do; "" if none is.
func (s *Server) lower(ctx context.Context, c *session) (string, error) {
	control, err := s.stoppedControl(ctx)
	has, err2 := c.limits(ctx)
	var all []string
	for _, name := range limits {
		if has[name] < control.limits[name] {
			all = append(all, fmt.Sprintf("%s = %d, but the primary has %d", name, has[name], control.limits[name]))
		}
	}
	if err := cmp.Or(err, err2); err != nil || len(all) == 0 {
		return "", err
	}
	return strings.Join(all, ", ") + ": set at least that in postgresql.conf, and restart PostgreSQL", nil
}

// lowered returns the limits that the files set lower than the server has them.
func (f files) lowered(has map[string]int) (all []string) {
	for _, name := range limits {
		if n, err := strconv.Atoi(f.wanted(name)); err == nil && n < has[name] {
			all = append(all, fmt.Sprintf("%s = %d", name, n))
		}
	}
	return all
}

// Lowered returns those of a running server; none if it does not tell.
func (s *Server) Lowered(ctx context.Context) (all []string) {
	_ = s.with(ctx, func(c *session) error {
		files, err := s.readFiles(ctx, c)
		has, err2 := c.limits(ctx)
		all = files.lowered(has)
		return cmp.Or(err, err2)
	})
	return all
}

// fitLimits gives a stopped server limits with which it starts as a replica: its own ones, or those
// of its last primary where these are higher.
//
// So no order of restarts and moves lowers a limit. Only a start as a primary writes a lower one
// into the WAL, and with lower, the server gets such a start, to which no client can connect.
func (s *Server) fitLimits(ctx context.Context, lower bool) error {
	var back []string
	for _, name := range limits {
		back = append(back, s.autoSettings().takeBack(name)...)
	}
	if err := s.changeStopped(back); err != nil {
		return err
	}
	control, err := s.stoppedControl(ctx)
	if err != nil {
		return nil // the start has a better error
	}
	var names, raise []string
	for _, name := range limits {
		text, err := s.ask(ctx, name)
		own, err2 := strconv.Atoi(text)
		if err != nil || err2 != nil {
			return nil
		}
		if own < control.limits[name] {
			names, raise = append(names, name), append(raise, s.autoSettings().override(name, strconv.Itoa(control.limits[name]))...)
		}
	}
	if names == nil {
		return nil
	}
	if lower {
		if err = s.startAlone(ctx); err == nil {
			s.Log.Info("database: the last primary starts with lower limits", "alias", s.Alias, "settings", strings.Join(names, " "))
			return nil
		}
		s.Log.Warn("database: could not lower the limits", "alias", s.Alias, "error", err, "problem", lowering.Code)
	}
	s.Log.Info("database: the replica starts with the higher limits of its primary", "alias", s.Alias, "settings", strings.Join(names, " "))
	return s.changeStopped(raise)
}

// mayLower reports whether the next start may add to the WAL. That needs a server that was the
// primary a moment ago, so that no host has more of its timeline, and that will be the next one.
// Data that a copy, a rewind or a restore has brought since then have a label.
func (s *Server) mayLower() bool {
	led := s.ledAt.Swap(nil)
	return led != nil && time.Since(*led) < time.Minute && s.IsOnlyCandidate != nil && s.IsOnlyCandidate() && !datadir.Exists(filepath.Join(s.DataDir, "backup_label"))
}

// hasRaised reports whether the daemon overrides a limit.
func (a autoSettings) hasRaised() bool {
	return slices.ContainsFunc(limits, func(name string) bool { return a[markPrefix+name] != "" })
}
