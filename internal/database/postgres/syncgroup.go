package postgres

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/database"
)

// syncGroupSetter changes which replicas a primary's commits wait for.
type syncGroupSetter struct {
	opts     *Options
	local    *localConnector
	settings *settingsEditor
	roles    *roleManager
	backup   *restoredBackup
}

// noStandby returns a standby name that no server has. Each replica has it as
// synchronous_standby_names from its start on, so commits wait from the first moment after a
// promotion. The checkpointer reads that setting for all other processes, and it may be busy with
// the disks: with an empty setting, commits would not wait for seconds.
func noStandby() string { return "this_server_is_a_replica" }

// standbyNames returns the value of synchronous_standby_names for a group.
func standbyNames(self netip.Addr, timeline uint64, g database.SyncGroup) string {
	if g.Acks <= 0 {
		return ""
	}
	var names []string
	for _, h := range g.Hosts {
		if h != self {
			names = append(names, `"`+replicaName(h, timeline)+`"`)
		}
	}
	return fmt.Sprintf("ANY %d (%s)", g.Acks, strings.Join(names, ", "))
}

// primarySettings returns the settings of a primary whose commits wait for these names. A primary
// must not restart by itself after one of its processes has crashed: clients would see transactions
// that no replica has confirmed. A replica may, because that is faster.
func primarySettings(names string) []string {
	return []string{"synchronous_standby_names", names, "restart_after_crash", "off"}
}

// parseStandbyNames is the inverse of standbyNames. If no sync group has this value, commits wait
// for a server that is not one of the data hosts.
func parseStandbyNames(self netip.Addr, timeline uint64, names string) database.SyncGroup {
	g := database.SyncGroup{Hosts: []netip.Addr{self}}
	for _, name := range strings.Split(names, `"`) {
		if h, _, ok := parseReplicaName(name); ok {
			g.Hosts = append(g.Hosts, h)
		}
	}
	slices.SortFunc(g.Hosts, netip.Addr.Compare)
	_, _ = fmt.Sscanf(names, "ANY %d", &g.Acks) // the next line compares it
	if standbyNames(self, timeline, g) != names {
		return database.SyncGroup{Acks: 1}
	}
	return g
}

// set makes commits wait for a sync group.
func (sg *syncGroupSetter) set(ctx context.Context, timeline uint64, g database.SyncGroup) error {
	c, err := sg.local.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	if err := sg.roles.ensure(ctx, c); err != nil {
		return err
	}
	if sg.backup.isRestored(timeline) { // in stored data of 0.10, an adopted backup has no mark
		if err := sg.backup.choose(timeline); err != nil {
			return err
		}
	}
	names := standbyNames(sg.opts.Self, timeline, g)
	if names != "" {
		if err := sg.enableWaiting(ctx, c); err != nil {
			return err
		}
	}
	if err := sg.settings.removeRestoreSettings(ctx, c); err != nil { // an adopted server was never halted
		return err
	}
	settings, err := sg.settings.forReplicas(ctx, c)
	if err != nil {
		return err
	}
	settings = append(settings, primarySettings(names)...)
	if err := sg.settings.set(ctx, c, settings...); err != nil || names == "" {
		return err
	}
	// Replicas have to answer once more: what they have confirmed already does not end a wait that
	// began before.
	_, err = c.row(ctx, "SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'murakumo', '')")
	return err
}

// enableWaiting makes commits wait, unless they do. The checkpointer decides for all other
// processes whether commits wait at all, and it can be busy with the disks for minutes. So before
// replicas count, one commit shows that it waits for nobody, and a second commit shows that it
// waits for a server that does not exist. The second lasts only some milliseconds, because clients
// wait, too.
func (sg *syncGroupSetter) enableWaiting(ctx context.Context, c *session) error {
	if err := c.lockSettings(ctx); err != nil {
		return err
	}
	row, err := c.row(ctx, `SELECT current_setting('synchronous_standby_names'),
		(SELECT setting FROM pg_file_settings WHERE name = 'synchronous_standby_names' ORDER BY seqno DESC LIMIT 1)`)
	if err != nil || !slices.Contains(row, "") && !slices.Contains(row, noStandby()) {
		return err
	}
	for _, names := range []string{"", noStandby()} {
		if names == "" && !slices.Contains(row, "") {
			continue // an earlier call has seen that
		}
		if err := sg.settings.set(ctx, c, "synchronous_standby_names", names); err != nil {
			return err
		}
		if err := c.awaitCommitMode(ctx, names != ""); err != nil {
			return err
		}
	}
	return nil
}

// awaitCommitMode returns when commits wait for replicas, or if wait is false, when they do not. It
// cancels the wait of its own test commit, and PostgreSQL's warning about that is the evidence.
func (c *session) awaitCommitMode(ctx context.Context, wait bool) error {
	if _, err := c.row(ctx, "SET synchronous_commit = on; SET client_min_messages = warning; SET log_min_messages = fatal"); err != nil {
		return err
	}
	for limit := 10; ; { // milliseconds
		c.waitCancelled = false
		_, err := c.row(ctx, fmt.Sprintf("SET statement_timeout = %d", limit))
		if err == nil {
			_, err = c.row(ctx, "DO $$ BEGIN PERFORM pg_logical_emit_message(true, 'murakumo', ''); COMMIT; END $$")
		}
		if err == nil && c.waitCancelled == wait { // the limit can cancel this statement, too
			if _, err = c.row(ctx, "RESET client_min_messages; RESET log_min_messages; RESET statement_timeout"); err == nil {
				return nil
			}
		}
		switch {
		case c.conn.IsClosed():
			return fmt.Errorf("find out whether commits wait for replicas: %w", err)
		case err != nil:
			limit = min(2*limit, 1000) // the disk or the machine may be slow
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until all processes of PostgreSQL know whether commits wait for replicas: %w",
				cmp.Or(err, ctx.Err()))
		case <-time.After(5 * time.Millisecond):
		}
	}
}
