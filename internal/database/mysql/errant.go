package mysql

import (
	"context"
	"encoding/binary"
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// This file explains errant transactions: writes on a replica. A statement such as FLUSH changes no
// row, but it is a transaction that the primary lacks, and only rewriting the binary log would
// remove it. So the replica needs a copy, and the operator learns how to avoid the next one.

// extraTransactions returns the transactions of this host that the primary lacks, or "". For
// MariaDB, it names the last one of each domain. primary returns the primary's GTID set. It is
// called last, because a replica can receive more in the meantime.
func (c *session) extraTransactions(ctx context.Context, primary func() (string, error)) (string, error) {
	row, err := c.row(ctx, c.either("SELECT @@global.gtid_binlog_pos", "SELECT @@global.gtid_executed"))
	if err != nil {
		return "", err
	}
	set, err := primary()
	if err != nil {
		return "", err
	}
	if !c.maria {
		row, err = c.row(ctx, "SELECT gtid_subtract(?, ?)", row[0], set)
		if err != nil {
			return "", err
		}
		return strings.Join(strings.Fields(row[0]), ""), nil
	}
	own, err := parseGTIDs(row[0])
	there, err2 := parseGTIDs(set)
	extra := slices.DeleteFunc(own, func(g gtid) bool { return covers(there, g) })
	return listOf(extra), errors.Join(err, err2)
}

// lacksOwnTransactions reports whether a source has transactions that this MariaDB server wrote and
// no longer has: its data or its log were rolled back. It would skip them because they carry its
// own server ID, and seem complete. MySQL fetches them, see requirements.
func (c *session) lacksOwnTransactions(ctx context.Context, source database.Source) (bool, error) {
	if !c.maria {
		return false, nil
	}
	self, err := c.value(ctx, "SELECT @@global.server_id")
	state, err2 := c.value(ctx, "SELECT @@global.gtid_binlog_state")
	_, err3 := parseGTIDs(source.GTIDSet)
	return lacksOwn(state, source.GTIDSet, number(self)), errors.Join(err, err2, err3)
}

// errantFaults returns the faults of a replica on which a client has written.
func (c *session) errantFaults(ctx context.Context, primary netip.Addr, extra string) problem.Faults {
	written := errant.With(errantSet{Primary: primary, Transactions: extra, Advice: c.rebuildAdvice})
	return slices.Concat(written, c.maintenanceHint(ctx, extra))
}

// maintenance matches statements that change no row and have an unlogged form. Only the matched
// words are shown: the rest can be secret.
var maintenance = regexp.MustCompile(`(?i)^\s*(FLUSH|ANALYZE|OPTIMIZE|REPAIR)\s+([a-z_]{1,20})\b`)

// statementCache has the last result of maintenanceHint. Reading a log can take seconds.
type statementCache struct {
	mu           sync.Mutex
	transactions string // the key
	hint         problem.Faults
}

// maintenanceHint returns a further fault if the last statement that originated on this server is
// maintenance. own identifies the errant transactions.
func (c *session) maintenanceHint(ctx context.Context, own string) problem.Faults {
	c.lastStatement.mu.Lock()
	defer c.lastStatement.mu.Unlock()
	if c.lastStatement.transactions != own {
		row, err := c.row(ctx, "SELECT @@global.log_bin_basename, @@global.server_id")
		if err != nil {
			return nil
		}
		c.lastStatement.transactions = own
		c.lastStatement.hint = nil
		if words, at := c.lastMaintenance(row[0], uint32(number(row[1]))); words != nil {
			c.lastStatement.hint = maintenanceLogged.With(maintenanceStatement{
				Verb:   strings.ToUpper(words[1]),
				Object: strings.ToUpper(words[2]),
				Time:   at.Format(time.DateTime),
				Tool:   choose(c.maria, "mariadb-check", "mysqlcheck"),
			})
		}
	}
	return c.lastStatement.hint
}

// maxLogs is how many binary log files lastMaintenance reads.
const maxLogs = 3

// lastMaintenance returns the match of maintenance in the last statement that a server ID has in a
// binary log, and the statement's time. It returns nil for any other statement, for row events, and
// for an encrypted log.
func (c *session) lastMaintenance(log string, server uint32) (words []string, at time.Time) {
	files := logFiles(c.owner, log)
	for _, file := range slices.Backward(files[max(0, len(files)-maxLogs):]) {
		found := false
		_ = c.owner.Do(func() error { // without the log, the problem has no statement
			_, err := readEvents(file, func(kind byte, event []byte) bool {
				isWrite := kind == queryEvent || kind == tableMapEvent
				if isWrite && binary.LittleEndian.Uint32(event[5:]) == server {
					found = true
					words = maintenance.FindStringSubmatch(statementText(kind, event))
					at = time.Unix(int64(binary.LittleEndian.Uint32(event)), 0)
				}
				return true
			})
			return err
		})
		if found {
			break
		}
	}
	return words, at
}
