package mysql

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/database"
)

// writeSearch looks in the binary log of a replica whether its errant transactions have changed rows.
type writeSearch struct {
	transactions string // for operators
	count        uint64 // how many there are at most
	// isErrant reports whether an event with a GTID begins one of them.
	isErrant func(logEvent) bool
}

// maxSearched is after how many bytes a search opens no older file. A takeover may wait for it.
const maxSearched = 2 << 30

// newWriteSearch prepares the search for the transactions with this server's ID that a GTID set lacks.
func newWriteSearch(ctx context.Context, c *session, self, explained string) (writeSearch, error) {
	extra, err := c.extraTransactions(ctx, func() (string, error) { return explained, nil })
	if err != nil {
		return writeSearch{}, err
	}
	var s writeSearch
	if !c.maria {
		err = s.selectOfMySQL(extra, self)
		return s, err
	}
	state, err := c.value(ctx, "SELECT @@global.gtid_binlog_state")
	if err == nil {
		err = s.selectOfMariaDB(extra, state+","+explained, number(self))
	}
	return s, err
}

// nextGTID matches the server, the tag and the number in MySQL's description of an event with a GTID.
var nextGTID = regexp.MustCompile(`GTID_NEXT= '([\w-]+):(?:(\w+):)?(\d+)'`)

// selectOfMySQL makes the search look for the transactions of a server in a GTID set.
func (s *writeSearch) selectOfMySQL(extra, self string) (err error) {
	for entry := range strings.SplitSeq(extra, ",") {
		if strings.HasPrefix(entry, self+":") {
			s.transactions = entry
		}
	}
	set := database.ParseGTIDLookup(s.transactions)
	s.isErrant = func(e logEvent) bool {
		id := nextGTID.FindStringSubmatch(e.info)
		return id != nil && set.Has(id[1], id[2], number(id[3]))
	}
	s.count, err = offsetOfMySQL(s.transactions)
	return err
}

// selectOfMariaDB makes the search look for the transactions of a server that lead to the GTIDs in
// extra. They begin after the newest of the other GTIDs in their domain.
func (s *writeSearch) selectOfMariaDB(extra, others string, self uint64) error {
	last, err := parseGTIDs(extra)
	if err != nil {
		return err
	}
	last = slices.DeleteFunc(last, func(g gtid) bool { return g.server != self })
	known, err := parseGTIDs(others)
	after := map[uint64]uint64{} // by domain
	for _, end := range last {
		after[end.domain] = 0
		for _, g := range known {
			if g.domain == end.domain && g.number < end.number {
				after[g.domain] = max(after[g.domain], g.number)
			}
		}
		s.count += end.number - after[end.domain]
	}
	s.transactions = listOf(last)
	s.isErrant = func(e logEvent) bool {
		g, err := e.gtid()
		begin, isExtra := after[g.domain]
		return err == nil && isExtra && g.server == self && g.number > begin
	}
	return err
}

// run reports whether one of the transactions has changed rows or tables. An error means that they may
// have. Transactions whose log is purged count as harmless: no later search could prove more, and a
// false finding would cost the database its successor.
func (s writeSearch) run(ctx context.Context, cn *connector) (changesRows bool, failed error) {
	c, err := cn.connect(ctx)
	if err != nil {
		return false, err
	}
	defer c.close()
	_, files, err := c.query(ctx, "SHOW BINARY LOGS")
	if err != nil {
		return false, err
	}
	var found, searched uint64
	for _, file := range slices.Backward(files) {
		name, size := file[0], number(file[1])
		isErrant := false // the current transaction
		err := walkBinaryLog(ctx, c, name, func(e logEvent) bool {
			if !strings.Contains(e.kind, "Gtid") {
				changesRows = isErrant && !changesNothing(e)
			} else if isErrant = s.isErrant(e); isErrant {
				found++
			}
			return !changesRows
		})
		failed = errors.Join(failed, err) // an older file can still have a proof
		if searched += size; changesRows || found >= s.count || searched >= maxSearched {
			break
		}
	}
	return changesRows, failed
}

// eventsPerQuery limits how long MariaDB locks its binary log for a reader.
const eventsPerQuery = 4096

// walkBinaryLog calls do for each event in a file of the binary log, until do returns false. The server
// reads the file, because it can be encrypted.
func walkBinaryLog(ctx context.Context, c *session, file string, do func(logEvent) bool) error {
	const show template = "SHOW BINLOG EVENTS IN ? FROM ? LIMIT ?, ?"
	from, skip := uint64(firstEventAt), 0 // the events of a compressed transaction share one position
	for goesOn := true; goesOn; {
		events := 0
		_, err := c.scan(ctx, show.with(file, from, skip, eventsPerQuery), func(row []string) error {
			if at := number(row[1]); at != from {
				from, skip = at, 0
			}
			skip++
			events++
			goesOn = goesOn && do(logEvent{kind: row[2], info: row[5]})
			return nil
		})
		if err != nil || events < eventsPerQuery {
			return withoutMessage(err)
		}
	}
	return nil
}

// usedSchema matches what the server puts before a statement that has a default schema.
var usedSchema = regexp.MustCompile("^use (`([^`]|``)*`|[^`;]+); ")

// withoutRows matches the statements that change no row: the frame of a transaction, maintenance, and
// what a server logs by itself about temporary tables, and about MEMORY tables after its start.
var withoutRows = regexp.MustCompile(`(?is)^\s*(/\*[^!M][^*]*\*/\s*)*(SET STATEMENT [\w\s=,]+ FOR )?(` +
	`(BEGIN|COMMIT|FLUSH|ANALYZE|OPTIMIZE|REPAIR)\b|` +
	`DROP (/\*!40005 )?TEMPORARY\b|` +
	`(TRUNCATE TABLE|DELETE FROM) .*/\* generated by server)`)

// changesNothing reports whether an event in a transaction is known to change no row.
func changesNothing(e logEvent) bool {
	if strings.HasPrefix(e.kind, "Query") {
		return withoutRows.MatchString(usedSchema.ReplaceAllString(e.info, ""))
	}
	return slices.Contains([]string{"Xid", "Stop", "Rotate", "Binlog_checkpoint"}, e.kind)
}
