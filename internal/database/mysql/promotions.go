package mysql

import (
	"context"
	"errors"
	"reflect"
	"strconv"
	"sync/atomic"

	"murakumo/internal/database"
)

// createPromotionTable creates the table with one row for each promotion.
const createPromotionTable template = "CREATE TABLE IF NOT EXISTS murakumo.promotion (timeline BIGINT UNSIGNED PRIMARY KEY, " +
	"place BIGINT UNSIGNED NOT NULL, host VARCHAR(64) NOT NULL, " +
	"proofs BIGINT UNSIGNED NOT NULL DEFAULT 0) ENGINE = InnoDB"

// promotions keeps the table murakumo.promotion, and derives the server's history from it.
type promotions struct {
	opts      *Options
	connector *connector
	writer    *backgroundWriter

	// timeline is the argument of the last Promote or SetSyncGroup; 0 after a halt.
	timeline atomic.Uint64

	// Only polls of a primary and the reconciler use these two, under the poller's lock.
	rows          [][]string // the promotions that lead to timeline
	tableReplaced bool       // the table has other rows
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
	_, rows, err := c.query(ctx, "SELECT timeline, place, host FROM murakumo.promotion ORDER BY timeline")
	if err != nil && !isError(err, noTable, noDatabase) {
		return h, err
	}
	if writable {
		rows = p.trustedRows(rows)
	}
	h.Timeline = 1
	for _, row := range rows {
		timeline, err := strconv.ParseUint(row[0], 10, 64)
		offset, err2 := strconv.ParseUint(row[1], 10, 64)
		if err != nil || err2 != nil {
			return h, errors.New("the table murakumo.promotion has a row without numbers")
		}
		if timeline > h.Timeline {
			h.Forks = append(h.Forks, database.Position{Timeline: h.Timeline, Offset: offset})
			h.Timeline = timeline
		}
	}
	own := "" // the server ID, if another host is the primary
	if len(rows) > 0 && rows[len(rows)-1][2] != p.opts.Self.String() {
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

// recordPromotion commits the first transaction of a new timeline.
func (p *promotions) recordPromotion(ctx context.Context, c *session, timeline uint64) error {
	h, err := p.history(ctx, c, asReplica)
	if err != nil {
		return err
	}
	const insert template = "INSERT INTO murakumo.promotion (timeline, place, host) VALUES (?, ?, ?)"
	return c.run(ctx, insert.with(timeline, h.Offset, p.opts.Self.String()))
}

// recordAdoption makes the table name this host as the primary, unless it does already. The data
// can come from a backup of another cluster.
func (p *promotions) recordAdoption(ctx context.Context, c *session, timeline uint64) error {
	_, rows, err := c.query(ctx, "SELECT host FROM murakumo.promotion ORDER BY timeline DESC LIMIT 1")
	if err != nil {
		return err
	}
	self := p.opts.Self.String()
	if len(rows) > 0 && rows[0][0] == self {
		return nil
	}
	const upsert template = "INSERT INTO murakumo.promotion (timeline, place, host) VALUES (?, 0, ?) " +
		"ON DUPLICATE KEY UPDATE host = ?"
	return c.run(ctx, upsert.with(timeline, self, self))
}

// trustedRows returns the promotions that lead to the current one, even if the table has other
// rows. That happens when a dump of all databases is restored: a host that lacks the newest
// transactions would then seem the most advanced. Only polls call it.
func (p *promotions) trustedRows(rows [][]string) [][]string {
	if p.isCurrent(rows) && !p.isCurrent(p.rows) {
		p.rows = rows
	}
	p.tableReplaced = !reflect.DeepEqual(rows, p.rows)
	return choose(p.isCurrent(p.rows), p.rows, rows)
}

// isCurrent reports whether rows end with the promotion of this primary.
func (p *promotions) isCurrent(rows [][]string) bool {
	return len(rows) > 0 && number(rows[len(rows)-1][0]) == p.timeline.Load()
}

// restoreTable rewrites the table if the last poll found other rows in it.
func (p *promotions) restoreTable() {
	if !p.tableReplaced || !p.isCurrent(p.rows) {
		return
	}
	if !p.writer.busy.TryLock() {
		return
	}
	var values, timelines []any
	for _, row := range p.rows {
		timeline, offset := number(row[0]), number(row[1])
		values = append(values, timeline, offset, row[2])
		timelines = append(timelines, timeline)
	}
	p.opts.Log.Warn("database: the table murakumo.promotion was replaced, and gets its rows again",
		"alias", p.opts.Alias)
	deleteOthers := "DELETE FROM murakumo.promotion WHERE timeline NOT IN (" + template("?").times(len(timelines)) + ")"
	replace := "REPLACE INTO murakumo.promotion (timeline, place, host) VALUES " +
		template("(?, ?, ?)").times(len(timelines))
	p.writer.runAndUnlock([]statement{createPromotionTable.with(), deleteOthers.with(timelines...), replace.with(values...)})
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
