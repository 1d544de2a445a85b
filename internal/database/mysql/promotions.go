package mysql

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

const createSchema template = "CREATE DATABASE IF NOT EXISTS murakumo"

// createPromotionTable creates the table with one row for each promotion.
const createPromotionTable template = "CREATE TABLE IF NOT EXISTS murakumo.promotion (timeline BIGINT UNSIGNED PRIMARY KEY, " +
	"place BIGINT UNSIGNED NOT NULL, host VARCHAR(64) NOT NULL, " +
	"proofs BIGINT UNSIGNED NOT NULL DEFAULT 0) ENGINE = InnoDB"

// promotions keeps the table murakumo.promotion, and derives the server's history from it.
//
// An administrator can remove the table or its rows on any host. The history then comes from file.
// Only a primary writes rows again, and replicas receive them. A replica creates only the empty
// table, and does not log that.
type promotions struct {
	opts            *Options
	primaryProblems *problem.Set
	connector       *connector
	writer          *backgroundWriter
	file            *promotionFile

	// timeline is the argument of the last Promote or SetSyncGroup; 0 after a halt.
	timeline atomic.Uint64

	// Only polls of a primary and the reconciler use these two, under the poller's lock.
	rows          []promotion // the promotions that lead to timeline
	tableReplaced bool        // the table is missing, or has other rows
}

// Values of the parameter writable.
const (
	asPrimary = true
	asReplica = false
)

// history returns the position of a running server, and the forks that lead to it.
func (p *promotions) history(ctx context.Context, c *session, writable bool) (h database.History, err error) {
	var row []string
	if c.maria {
		row, err = c.row(ctx, "SELECT @@gtid_binlog_pos, @@gtid_binlog_state")
		if err == nil {
			h.GTIDSet = row[1]
		}
	} else {
		h.GTIDSet, err = c.gtidSetOfMySQL(ctx, writable)
		if err == nil {
			h.Offset, err = offsetOfMySQL(h.GTIDSet)
		}
	}
	if err != nil {
		return h, err
	}
	rows, table, err := p.read(ctx, c, h.GTIDSet)
	if err != nil {
		return h, err
	}
	if writable {
		rows = p.trustedRows(rows)
		p.tableReplaced = !slices.Equal(table, rows)
	}
	h.Timeline = 1
	for _, row := range rows {
		if row.Timeline > h.Timeline {
			h.Forks = append(h.Forks, database.Position{Timeline: h.Timeline, Offset: row.Offset})
			h.Timeline = row.Timeline
		}
	}
	own := "" // the server ID, if another host is the primary
	if len(rows) > 0 && newest(rows).Host != p.opts.Self.String() {
		server, err := c.row(ctx, c.either(
			"SELECT @@global.server_id, if(@@global.gtid_domain_id = 0, @@global.server_id, '')",
			"SELECT @@global.server_uuid, ''"))
		if err != nil {
			return h, err
		}
		h.OwnServerID = server[0]
		own = server[1]
	}
	if !c.maria {
		return h, nil
	}
	h.Offset, err = offsetOfMariaDB(row[0], row[1], own)
	return h, err
}

// read returns all promotions that data with this GTID set have passed, and the rows of the table.
func (p *promotions) read(ctx context.Context, c *session, gtidSet string) (all, table []promotion, err error) {
	_, rows, err := c.query(ctx, "SELECT timeline, place, host FROM murakumo.promotion ORDER BY timeline")
	if err != nil && !isError(err, noTable, noDatabase) {
		return nil, nil, err
	}
	for _, row := range rows {
		timeline, err := strconv.ParseUint(row[0], 10, 64)
		offset, err2 := strconv.ParseUint(row[1], 10, 64)
		if err != nil || err2 != nil {
			return nil, nil, errors.New("the table murakumo.promotion has a row without numbers")
		}
		table = append(table, promotion{Timeline: timeline, Offset: offset, Host: row[2]})
	}
	return mergePromotions(table, p.file.read(gtidSet)), table, nil
}

// checkTable returns a fault if a replica's table lacks the row of its timeline. The replica would
// stop at the next test commit, and each move begins with one.
func (p *promotions) checkTable(ctx context.Context, c *session, gtidSet string) (problem.Faults, error) {
	rows, table, err := p.read(ctx, c, gtidSet)
	if err != nil || newest(rows) == newest(table) {
		return nil, err
	}
	return promotionsLost.With(dataRebuild{Advice: p.opts.RebuildAdvice()}), nil
}

// ensureTable creates the schema and the empty table if they are missing, only on this host.
func (p *promotions) ensureTable(ctx context.Context, c *session) error {
	_, _, err := c.query(ctx, "SELECT 1 FROM murakumo.promotion LIMIT 0")
	if !isError(err, noTable, noDatabase) {
		return err
	}
	p.opts.Log.Warn("database: the table murakumo.promotion is missing, and is created again", "alias", p.opts.Alias)
	return c.runUnlogged(ctx, createSchema.with(), createPromotionTable.with())
}

// remember records in the file that the local data have passed the promotion of a primary.
func (p *promotions) remember(ctx context.Context, c *session, h database.History, primary netip.Addr) error {
	own, err := p.history(ctx, c, asReplica)
	if err != nil {
		return err
	}
	return p.file.write(own.GTIDSet, h, primary)
}

// rememberFetched records the promotions of a halted source, once the local data have all of its
// transactions. These can include a DROP of the table, after the row of a promotion.
func (p *promotions) rememberFetched(own database.History, from database.Source) error {
	primary := parseConnInfo(from.ConnInfo).primary
	if own.Timeline >= from.Timeline || !primary.IsValid() || !containsGTIDs(own.GTIDSet, from.GTIDSet) {
		return nil
	}
	return p.file.write(own.GTIDSet, from.History, primary)
}

// keepFileCurrent records the promotion that a poll has found, if the daemon has made or followed
// it. The table can have any rows, such as from a dump.
func (p *promotions) keepFileCurrent(st database.Status) error {
	timeline, primary := st.SourceTimeline, st.Source
	if st.Writable {
		timeline, primary = p.timeline.Load(), p.opts.Self
	}
	if st.Timeline != timeline {
		return nil
	}
	return p.file.write(st.GTIDSet, st.History, primary)
}

// recordPromotion commits the row that begins a new timeline.
func (p *promotions) recordPromotion(ctx context.Context, c *session, timeline uint64) error {
	h, err := p.history(ctx, c, asReplica)
	if err != nil {
		return err
	}
	rows, table, err := p.read(ctx, c, h.GTIDSet)
	if err != nil {
		return err
	}
	self := p.opts.Self.String()
	const insert template = "INSERT INTO murakumo.promotion (timeline, place, host) VALUES (?, ?, ?)"
	statements := []statement{insert.with(timeline, h.Offset, self)}
	if !slices.Equal(rows, table) {
		// The two CREATE statements come before the row, and the offset does not count them. With them,
		// it would also cover two transactions of the previous primary that this host lacks.
		p.logRestore()
		statements = rewriteTable(append(rows, promotion{Timeline: timeline, Offset: h.Offset, Host: self}))
	}
	if err := c.run(ctx, statements...); err != nil {
		return err
	}
	h.Forks = append(h.Forks, h.Position)
	h.Timeline = timeline
	_ = p.remember(ctx, c, h, p.opts.Self) // the reconciler retries, and reports a failure
	return nil
}

// recordAdoption makes the table name this host as the primary, unless it does already. The data
// can come from a backup of another cluster.
func (p *promotions) recordAdoption(ctx context.Context, c *session, timeline uint64) error {
	h, err := p.history(ctx, c, asReplica)
	if err != nil {
		return err
	}
	rows, _, err := p.read(ctx, c, h.GTIDSet)
	self := p.opts.Self.String()
	if err != nil || newest(rows).Host == self {
		return err
	}
	const upsert template = "INSERT INTO murakumo.promotion (timeline, place, host) VALUES (?, ?, ?) " +
		"ON DUPLICATE KEY UPDATE host = ?"
	offset := choose(h.Timeline == timeline, h.LastFork().Offset, 0)
	return c.run(ctx, upsert.with(timeline, offset, self, self))
}

// trustedRows returns the promotions that lead to the current one, even if the table has other
// rows. That happens when a dump of all databases is restored: a host that lacks the newest
// transactions would then seem the most advanced. Only polls call it.
func (p *promotions) trustedRows(rows []promotion) []promotion {
	if p.isCurrent(rows) && !p.isCurrent(p.rows) {
		p.rows = rows
	}
	return choose(p.isCurrent(p.rows), p.rows, rows)
}

// isCurrent reports whether rows end with the promotion of this primary.
func (p *promotions) isCurrent(rows []promotion) bool {
	return len(rows) > 0 && newest(rows).Timeline == p.timeline.Load()
}

// restoreTable rewrites the table if the last poll missed it, or found other rows in it.
func (p *promotions) restoreTable() {
	report := func(err error) {
		p.primaryProblems.Report(err != nil, choreProblem(p.opts.Alias, "restore the table murakumo.promotion", err))
	}
	if !p.tableReplaced || !p.isCurrent(p.rows) {
		report(nil)
		return
	}
	if p.writer.busy.TryLock() {
		p.logRestore()
		p.writer.runAndUnlock(rewriteTable(p.rows), report)
	}
}

func (p *promotions) logRestore() {
	p.opts.Log.Warn("database: the table murakumo.promotion was replaced, and gets its rows again",
		"alias", p.opts.Alias)
}

// rewriteTable returns the statements that give the table these rows on all hosts, whatever each
// host has left of it. They are replicated as statements: a replica stops at a row event for a row
// that it has already, or lacks.
func rewriteTable(rows []promotion) []statement {
	var values, timelines []any
	for _, row := range rows {
		values = append(values, row.Timeline, row.Offset, row.Host)
		timelines = append(timelines, row.Timeline)
	}
	deleteOthers := "DELETE FROM murakumo.promotion WHERE timeline NOT IN (" + template("?").times(len(rows)) + ")"
	replace := "REPLACE INTO murakumo.promotion (timeline, place, host) VALUES " + template("(?, ?, ?)").times(len(rows))
	return []statement{
		createSchema.with(), createPromotionTable.with(),
		{template: "USE murakumo"}, // with a log filter, statements without a default schema are not logged
		{template: "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"}, // InnoDB needs it for this format
		{template: "SET SESSION binlog_format = 'STATEMENT'"},
		{template: "BEGIN"}, deleteOthers.with(timelines...), replace.with(values...), {template: "COMMIT"},
	}
}

// testCommit commits a change of the table, and returns when it is acknowledged. Its connection is
// not exclusive: an exclusive connection must not wait for a replica, because only SetSyncGroup can
// end the wait.
func (p *promotions) testCommit(ctx context.Context) error {
	c, err := p.connector.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	row, err := c.row(ctx, "SELECT coalesce(max(timeline), 0) FROM murakumo.promotion")
	if err != nil {
		return err
	}
	// An earlier test commit can still be waiting.
	if err := c.exec(ctx, "SET SESSION innodb_lock_wait_timeout = 3"); err != nil {
		return err
	}
	result, err := c.conn.ExecContext(ctx,
		"UPDATE murakumo.promotion SET proofs = proofs + 1 WHERE timeline = ?", number(row[0]))
	if err != nil {
		return err
	}
	if n, err := result.RowsAffected(); err != nil || n != 1 {
		return errors.Join(errors.New("the table murakumo.promotion has lost its last row"), err)
	}
	return nil
}
