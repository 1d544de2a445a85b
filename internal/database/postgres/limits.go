package postgres

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"murakumo/internal/database/datadir"
)

// This file has the limits that a replica needs at least as high as its primary. With less, it
// pauses its replay or does not start. The control file has those of the primary.

// limitManager keeps a replica's limits at least as high as its primary's.
type limitManager struct {
	opts     *Options
	install  *installation
	data     *dataDir
	control  *controlFile
	process  *serverProcess
	local    *localConnector
	settings *settingsEditor

	// seenPrimaryAt is when a poll last saw the server as the primary. It is nil if the server has
	// started or has been a replica since.
	seenPrimaryAt atomic.Pointer[time.Time]
}

var (
	limits = []string{"max_connections", "max_worker_processes", "max_wal_senders", "max_prepared_transactions", "max_locks_per_transaction"}
	// limitsInControlFile are their names in the control file.
	limitsInControlFile = []string{"max_connections", "max_worker_processes", "max_wal_senders", "max_prepared_xacts", "max_locks_per_xact"}
)

// limits returns those of a running server.
func (c *session) limits(ctx context.Context) (has map[string]int, err error) {
	err = c.decode(ctx, "SELECT json_object_agg(name, current_setting(name)::int)::text FROM unnest('{"+strings.Join(limits, ",")+"}'::text[]) AS name", &has)
	return has, err
}

// tooLow returns the limits of a replica that are lower than those of its primary, and what to do; "" if none is.
func (lk *limitManager) tooLow(ctx context.Context, c *session) (string, error) {
	control, err := lk.control.read(ctx)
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

// loweredInFiles returns those of a running server; none if it does not tell.
func (lk *limitManager) loweredInFiles(ctx context.Context) (all []string) {
	_ = lk.local.withSession(ctx, func(c *session) error {
		files, err := lk.settings.readFiles(ctx, c)
		has, err2 := c.limits(ctx)
		all = files.lowered(has)
		return cmp.Or(err, err2)
	})
	return all
}

// fit gives a stopped server limits with which it starts as a replica: its own ones, or those
// of its last primary where these are higher.
//
// So no order of restarts and moves lowers a limit. Only a start as a primary writes a lower one
// into the WAL, and with lower, the server gets such a start, to which no client can connect.
func (lk *limitManager) fit(ctx context.Context, lower bool) error {
	var back []string
	for _, name := range limits {
		back = append(back, lk.settings.readAutoConf().takeBack(name)...)
	}
	if err := lk.settings.applyStopped(back); err != nil {
		return err
	}
	control, err := lk.control.read(ctx)
	if err != nil {
		return nil // the start has a better error
	}
	var names, raise []string
	for _, name := range limits {
		text, err := lk.install.setting(ctx, name)
		own, err2 := strconv.Atoi(text)
		if err != nil || err2 != nil {
			return nil
		}
		if own < control.limits[name] {
			names, raise = append(names, name), append(raise, lk.settings.readAutoConf().override(name, strconv.Itoa(control.limits[name]))...)
		}
	}
	if names == nil {
		return nil
	}
	if lower {
		if err = lk.process.runSingleUser(ctx); err == nil {
			lk.opts.Log.Info("database: the last primary starts with lower limits", "alias", lk.opts.Alias, "settings", strings.Join(names, " "))
			return nil
		}
		lk.opts.Log.Warn("database: could not lower the limits", "alias", lk.opts.Alias, "error", err, "problem", lowering.Code)
	}
	lk.opts.Log.Info("database: the replica starts with the higher limits of its primary", "alias", lk.opts.Alias, "settings", strings.Join(names, " "))
	return lk.settings.applyStopped(raise)
}

// mayLower reports whether the next start may add to the WAL. That needs a server that was the
// primary a moment ago, so that no host has more of its timeline, and that will be the next one.
// Data that a copy, a rewind or a restore has brought since then have a label.
func (lk *limitManager) mayLower() bool {
	led := lk.seenPrimaryAt.Swap(nil)
	return led != nil && time.Since(*led) < time.Minute && lk.opts.IsOnlyCandidate != nil && lk.opts.IsOnlyCandidate() && !datadir.Exists(filepath.Join(lk.data.Path, "backup_label"))
}

// hasRaised reports whether the daemon overrides a limit.
func (a autoSettings) hasRaised() bool {
	return slices.ContainsFunc(limits, func(name string) bool { return a[markPrefix+name] != "" })
}
