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
)

// This file has GTIDs and binary log coordinates, and turns GTIDs into offsets.

// ownerThreads matches the thread IDs in gtid_owned, which has the form "uuid:7#12:8#13".
var ownerThreads = regexp.MustCompile(`#\d+`)

// gtidSetOfMySQL returns the GTID set of a MySQL server. For a primary, it includes commits that
// wait for an acknowledgement: replicas can have them already.
func (c *session) gtidSetOfMySQL(ctx context.Context, writable bool) (string, error) {
	waiting := ""
	if writable { // first, because each GTID moves from here to gtid_executed
		row, err := c.row(ctx, "SELECT @@global.gtid_owned")
		if err != nil {
			return "", err
		}
		waiting = ownerThreads.ReplaceAllString(row[0], "")
	}
	// The server joins the ranges.
	row, err := c.row(ctx, "SELECT gtid_subtract(concat(@@global.gtid_executed, ',', ?), '')", waiting)
	if err != nil {
		return "", err
	}
	return strings.Join(strings.Fields(row[0]), ""), nil
}

// gtid identifies a MariaDB transaction. All servers share one sequence for each domain.
type gtid struct{ domain, server, number uint64 }

func (g gtid) String() string { return fmt.Sprintf("%d-%d-%d", g.domain, g.server, g.number) }

// parseGTIDs parses a comma-separated list of MariaDB GTIDs.
func parseGTIDs(text string) (all []gtid, err error) {
	for word := range strings.SplitSeq(text, ",") {
		word = strings.TrimSpace(word)
		if word == "" {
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

// binlogState returns the last transaction of each server and domain in MariaDB's binary log.
func (c *session) binlogState(ctx context.Context) ([]gtid, error) {
	return c.gtids(ctx, "SELECT @@global.gtid_binlog_state")
}

// gtids returns the MariaDB GTIDs that a query selects.
func (c *session) gtids(ctx context.Context, query template) ([]gtid, error) {
	text, err := c.value(ctx, query)
	all, err2 := parseGTIDs(text)
	return all, errors.Join(err, err2)
}

// covers reports whether a state, which has the last transaction of each server, contains g.
func covers(state []gtid, g gtid) bool {
	return slices.ContainsFunc(state, func(p gtid) bool {
		return p.domain == g.domain && p.server == g.server && p.number >= g.number
	})
}

// offsetOfMariaDB returns how many transactions lead to a position, which has the last GTID of each
// domain. Writes on a replica do not count: its data would seem newer than data with confirmed
// transactions. own is the server ID of a replica, "" for a primary, and state has the last GTID of
// each server. Each promotion writes to domain 0, so the last transaction there comes from a
// primary. In other domains, it can be of any age.
func offsetOfMariaDB(position, state, own string) (n uint64, err error) {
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

// offsetOfMySQL counts the transactions of a GTID set such as "uuid:1-7:9,uuid:1-3". The set may
// have tags between the numbers.
func offsetOfMySQL(set string) (n uint64, err error) {
	for server := range strings.SplitSeq(set, ",") {
		for i, numbers := range strings.Split(server, ":") {
			isInterval := numbers != "" && numbers[0] >= '0' && numbers[0] <= '9'
			if i == 0 || !isInterval {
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

// stateAfterCopy returns MariaDB's gtid_binlog_state for a copy that reaches a position. In a
// state, the last transaction of each domain comes last.
func stateAfterCopy(primary, position string) (string, error) {
	state, err := parseGTIDs(primary)
	last, err2 := parseGTIDs(position)
	type origin struct{ domain, server uint64 }
	newest := map[origin]gtid{}
	for _, g := range slices.Concat(state, last) {
		newest[origin{domain: g.domain, server: g.server}] = g
	}
	for _, g := range last {
		delete(newest, origin{domain: g.domain, server: g.server})
	}
	earlier := slices.SortedFunc(maps.Values(newest), func(a, b gtid) int {
		return strings.Compare(a.String(), b.String())
	})
	var words []string
	for _, g := range append(earlier, last...) {
		words = append(words, g.String())
	}
	return strings.Join(words, ","), errors.Join(err, err2)
}

// coordinates are a file of a binary log or relay log, and a byte offset in it.
type coordinates struct {
	file string
	at   uint64
}

func (p coordinates) String() string { return fmt.Sprintf("%s:%d", p.file, p.at) }

// parseCoordinates parses "file:offset".
func parseCoordinates(text string) coordinates {
	file, at, _ := strings.Cut(text, ":")
	return coordinates{file: file, at: number(at)}
}

// compare orders coordinates. The number in a file name can grow by a digit.
func (p coordinates) compare(q coordinates) int {
	return cmp.Or(
		cmp.Compare(len(p.file), len(q.file)),
		cmp.Compare(p.file, q.file),
		cmp.Compare(p.at, q.at),
	)
}

// ordinal returns a number that grows with the coordinates. No log file reaches a terabyte.
func (p coordinates) ordinal() uint64 {
	return number(p.file[strings.LastIndexByte(p.file, '.')+1:])<<40 + p.at
}

// endOfLog returns the coordinates after the last committed transaction. In MariaDB, SHOW MASTER
// STATUS hangs while commits wait for a replica.
func (c *session) endOfLog(ctx context.Context) (coordinates, error) {
	if c.maria {
		// The rows are the file and the position, in this order.
		_, rows, err := c.query(ctx, "SHOW GLOBAL STATUS LIKE 'Binlog_snapshot_%'")
		if err != nil || len(rows) < 2 {
			return coordinates{}, errors.Join(errors.New("MariaDB does not report the end of its log"), err)
		}
		return parseCoordinates(rows[0][1] + ":" + rows[1][1]), nil
	}
	_, row, err := c.logStatus(ctx)
	if err != nil {
		return coordinates{}, err
	}
	return parseCoordinates(row[0] + ":" + row[1]), nil
}

// errNoLog is the error of a server that runs without a binary log.
var errNoLog = errors.New("the server has no binary log")

// logStatus returns the status row of the binary log, with the column names.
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
