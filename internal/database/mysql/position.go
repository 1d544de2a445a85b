package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/database"
)

// history returns how far the data of a running server go, and the way there.
func (s *Server) history(ctx context.Context, c *session, writable bool) (h database.History, err error) {
	var row []string
	if c.maria {
		if row, err = c.row(ctx, "SELECT @@gtid_binlog_pos, @@gtid_binlog_state"); err == nil {
			h.GTIDSet = row[1]
		}
	} else if h.GTIDSet, err = c.setOfMySQL(ctx, writable); err == nil {
		h.Offset, err = placeOfMySQL(h.GTIDSet)
	}
	if err != nil {
		return h, err
	}
	_, rows, err := c.query(ctx, "SELECT timeline, place, host FROM murakumo.promotion ORDER BY timeline")
	if err != nil && !isError(err, noTable, noDatabase) {
		return h, err
	}
	if writable {
		rows = s.keepPromotions(rows)
	}
	h.Timeline = 1
	for _, row := range rows {
		timeline, err := strconv.ParseUint(row[0], 10, 64)
		place, err2 := strconv.ParseUint(row[1], 10, 64)
		if err != nil || err2 != nil {
			return h, errors.New("the table murakumo.promotion has a row without numbers")
		}
		if timeline > h.Timeline {
			h.Forks = append(h.Forks, database.Position{Timeline: h.Timeline, Offset: place})
			h.Timeline = timeline
		}
	}
	own := "" // the number of this server, if another one is the primary
	if len(rows) > 0 && rows[len(rows)-1][2] != s.Self.String() {
		server, err := c.row(ctx, c.either("SELECT @@global.server_id, if(@@global.gtid_domain_id = 0, @@global.server_id, '')", "SELECT @@global.server_uuid, ''"))
		if err != nil {
			return h, err
		}
		h.OwnServerID, own = server[0], server[1]
	}
	if !c.maria {
		return h, nil
	}
	h.Offset, err = placeOfMariaDB(row[0], row[1], own)
	return h, err
}

// owners finds the threads in gtid_owned, which has the form "uuid:7#12:8#13".
var owners = regexp.MustCompile(`#\d+`)

// setOfMySQL returns the transactions of a server. A primary also has those that wait to be confirmed: replicas can have them already.
func (c *session) setOfMySQL(ctx context.Context, writable bool) (string, error) {
	waiting := ""
	if writable { // first, because each one moves from here to gtid_executed
		row, err := c.row(ctx, "SELECT @@global.gtid_owned")
		if err != nil {
			return "", err
		}
		waiting = owners.ReplaceAllString(row[0], "")
	}
	row, err := c.row(ctx, "SELECT gtid_subtract(concat(@@global.gtid_executed, ',', ?), '')", waiting) // the server joins the ranges
	if err != nil {
		return "", err
	}
	return strings.Join(strings.Fields(row[0]), ""), nil
}

// gtid is a transaction of MariaDB. All servers count the transactions of a domain together.
type gtid struct{ domain, server, number uint64 }

func (g gtid) String() string { return fmt.Sprintf("%d-%d-%d", g.domain, g.server, g.number) }

func parseGTIDs(text string) (all []gtid, err error) {
	for word := range strings.SplitSeq(text, ",") {
		if word = strings.TrimSpace(word); word == "" {
			continue
		}
		var g gtid
		if _, err := fmt.Sscanf(word, "%d-%d-%d", &g.domain, &g.server, &g.number); err != nil {
			return nil, fmt.Errorf("%q is no transaction of MariaDB", word)
		}
		all = append(all, g)
	}
	return all, nil
}

// logged returns the last transaction of each server and domain in the binary log of MariaDB.
func (c *session) logged(ctx context.Context) ([]gtid, error) {
	return c.gtids(ctx, "SELECT @@global.gtid_binlog_state")
}

func (c *session) gtids(ctx context.Context, query template) ([]gtid, error) {
	text, err := c.value(ctx, query)
	all, err2 := parseGTIDs(text)
	return all, errors.Join(err, err2)
}

// covers reports whether a state, which has the last transaction of each server, contains one.
func covers(state []gtid, g gtid) bool {
	return slices.ContainsFunc(state, func(p gtid) bool { return p.domain == g.domain && p.server == g.server && p.number >= g.number })
}

// placeOfMariaDB returns how many transactions lead to a position, which has the last one of each domain. Those that somebody has
// written on a replica do not count: its data would look newer than those with confirmed transactions. own is the number of such a
// server, "" for a primary, and state has the last transaction of each server. Each promotion writes to domain 0, so the last
// transaction there is that of a primary. In others, it can be of any time.
func placeOfMariaDB(position, state, own string) (n uint64, err error) {
	last, err := parseGTIDs(position)
	all, err2 := parseGTIDs(state)
	for _, g := range last {
		if g.domain == 0 && strconv.FormatUint(g.server, 10) == own {
			g.number = 0
			for _, other := range all {
				if other.domain == 0 && other.server != g.server {
					g.number = max(g.number, other.number)
				}
			}
		}
		n += g.number
	}
	return n, errors.Join(err, err2)
}

// placeOfMySQL counts the transactions of a set such as "uuid:1-7:9,uuid:1-3", also with tags between the numbers.
func placeOfMySQL(set string) (n uint64, err error) {
	for server := range strings.SplitSeq(set, ",") {
		for i, numbers := range strings.Split(server, ":") {
			if i == 0 || numbers == "" || numbers[0] < '0' || numbers[0] > '9' {
				continue
			}
			first, last, ranged := strings.Cut(numbers, "-")
			from, err := strconv.ParseUint(first, 10, 64)
			to, err2 := from, error(nil)
			if ranged {
				to, err2 = strconv.ParseUint(last, 10, 64)
			}
			if err != nil || err2 != nil || to < from {
				return 0, fmt.Errorf("%q is no set of transactions", set)
			}
			n += to - from + 1
		}
	}
	return n, nil
}

// stateAfterCopy returns the state of MariaDB's log for a copy that goes up to a position. In a state, the last
// transaction of each domain comes last.
func stateAfterCopy(primary, position string) (string, error) {
	state, err := parseGTIDs(primary)
	last, err2 := parseGTIDs(position)
	type origin struct{ domain, server uint64 }
	newest := map[origin]gtid{}
	for _, g := range slices.Concat(state, last) {
		newest[origin{g.domain, g.server}] = g
	}
	for _, g := range last {
		delete(newest, origin{g.domain, g.server})
	}
	var words []string
	for _, g := range append(slices.SortedFunc(maps.Values(newest), func(a, b gtid) int { return strings.Compare(a.String(), b.String()) }), last...) {
		words = append(words, g.String())
	}
	return strings.Join(words, ","), errors.Join(err, err2)
}

// place is one in the log of a server.
type place struct {
	file string
	at   uint64
}

func (p place) String() string { return fmt.Sprintf("%s:%d", p.file, p.at) }

func parsePlace(text string) place {
	file, at, _ := strings.Cut(text, ":")
	return place{file, number(at)}
}

// compare orders places. The number in the name of a file can get one more digit.
func (p place) compare(q place) int {
	return cmp.Or(cmp.Compare(len(p.file), len(q.file)), cmp.Compare(p.file, q.file), cmp.Compare(p.at, q.at))
}

// ordinal returns a number that grows with the place. No file of the log reaches a terabyte.
func (p place) ordinal() uint64 {
	return number(p.file[strings.LastIndexByte(p.file, '.')+1:])<<40 + p.at
}

// endOfLog returns where the log had its last committed transaction. In MariaDB, SHOW MASTER STATUS hangs while commits wait for a
// replica.
func (c *session) endOfLog(ctx context.Context) (place, error) {
	if c.maria {
		_, rows, err := c.query(ctx, "SHOW GLOBAL STATUS LIKE 'Binlog_snapshot_%'") // file and position, in this order
		if err != nil || len(rows) < 2 {
			return place{}, errors.Join(errors.New("MariaDB does not report the end of its log"), err)
		}
		return parsePlace(rows[0][1] + ":" + rows[1][1]), nil
	}
	_, row, err := c.logStatus(ctx)
	if err != nil {
		return place{}, err
	}
	return parsePlace(row[0] + ":" + row[1]), nil
}

// errNoLog is the error of a server that runs without a binary log.
var errNoLog = errors.New("the server has no binary log")

// logStatus returns what a server says about its binary log, with the names of the columns.
func (c *session) logStatus(ctx context.Context) (names, row []string, err error) {
	names, rows, err := c.query(ctx, "SHOW BINARY LOG STATUS")
	if isError(err, syntaxError) { // MySQL 8.0 and MariaDB
		names, rows, err = c.query(ctx, "SHOW MASTER STATUS")
	}
	if err == nil && len(rows) == 0 {
		err = errNoLog
	}
	if err != nil {
		return nil, nil, err
	}
	return names, rows[0], nil
}

// lacking returns the transactions of this host that a primary lacks, "" if there are none. MariaDB names the last one of each domain.
// primary returns the set of the primary. It is asked last, because a replica can receive more meanwhile.
func (c *session) lacking(ctx context.Context, primary func() (string, error)) (string, error) {
	row, err := c.row(ctx, c.either("SELECT @@global.gtid_binlog_pos", "SELECT @@global.gtid_executed"))
	if err != nil {
		return "", err
	}
	set, err := primary()
	if err != nil {
		return "", err
	}
	if !c.maria {
		if row, err = c.row(ctx, "SELECT gtid_subtract(?, ?)", row[0], set); err != nil {
			return "", err
		}
		return strings.Join(strings.Fields(row[0]), ""), nil
	}
	own, err := parseGTIDs(row[0])
	there, err2 := parseGTIDs(set)
	return listOf(slices.DeleteFunc(own, func(g gtid) bool { return covers(there, g) })), errors.Join(err, err2)
}

// isOlder reports whether a source has transactions that this server of MariaDB has written, and no longer has: its data or its log were set back. It would
// skip them, because they have its own number, and look as if it had everything. MySQL gets them, see requirements.
func (c *session) isOlder(ctx context.Context, source database.Source) (bool, error) {
	if !c.maria {
		return false, nil
	}
	self, err := c.value(ctx, "SELECT @@global.server_id")
	state, err2 := c.logged(ctx)
	there, err3 := parseGTIDs(source.GTIDSet)
	return slices.ContainsFunc(there, func(g gtid) bool { return g.server == number(self) && !covers(state, g) }), errors.Join(err, err2, err3)
}
