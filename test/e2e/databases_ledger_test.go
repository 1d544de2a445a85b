package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

// This file has what the tables of the application must contain.

// entry is the rows of a table that have one number. They are written together.
type entry struct {
	table string
	n     int
}

func (e entry) String() string { return fmt.Sprintf("number %d of the table %s", e.n, e.table) }

func compareEntries(a, b entry) int { return cmp.Or(cmp.Compare(a.table, b.table), a.n-b.n) }

// content is how many rows an entry has, and the sum of their amounts. An entry that is not there has the zero value.
type content struct{ rows, sum int }

func (c content) String() string { return fmt.Sprintf("%d rows with the sum %d", c.rows, c.sum) }

// tables is all that a server has of the application.
type tables map[entry]content

// parseTables reads lines with a table, a number, its rows and their sum.
func parseTables(lines []string) (tables, error) {
	all := tables{}
	for _, line := range lines {
		var e entry
		var c content
		if _, err := fmt.Sscan(line, &e.table, &e.n, &c.rows, &c.sum); err != nil {
			return nil, fmt.Errorf("read %q: %w", line, err)
		}
		all[e] = c
	}
	return all, nil
}

// entriesOf returns the entries of two maps, in order.
func entriesOf[A, B any](a map[entry]A, b map[entry]B) []entry {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.SortFunc(all, compareEntries)
	return slices.Compact(all)
}

// change gives an entry so many rows, each with one amount. Without rows, it deletes the entry.
type change struct {
	entry
	rows, amount int
	updates      bool // the rows are there already
}

// history is what clients were told about an entry.
type history struct {
	confirmed content
	at        time.Time // of the confirmation
	perhaps   []content // of later changes that have ended with an error
	wasSeen   bool      // a check has found what was confirmed
}

// ledger has the history of each entry.
type ledger struct {
	entries   map[entry]history
	last      int // number
	confirmed int // changes
}

// next returns a number that was never used.
func (l *ledger) next() int {
	l.last++
	return l.last
}

// note records changes that have ended with err, and returns that.
func (l *ledger) note(err error, changes ...change) error {
	for _, c := range changes {
		h, result := l.entries[c.entry], content{c.rows, c.rows * c.amount}
		if err == nil {
			h = history{confirmed: result, at: time.Now()}
			l.confirmed++
		} else {
			h.perhaps = append(h.perhaps, result)
		}
		l.entries[c.entry] = h
	}
	return err
}

// changeable returns the entries of a table that a client may change again, the oldest first. A change of others could hide a
// loss from the next check, or be overtaken by one that has ended with an error.
func (l *ledger) changeable(table string) (all []entry) {
	for e, h := range l.entries {
		if e.table == table && h.wasSeen && h.confirmed.rows > 0 && len(h.perhaps) == 0 {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, compareEntries)
	return all
}

// check returns the entries in which a server has something that no client could expect.
func (l *ledger) check(has tables) (wrong []entry) {
	for _, e := range entriesOf(l.entries, has) {
		switch h := l.entries[e]; {
		case has[e] == h.confirmed:
			h.wasSeen = true
			l.entries[e] = h
		case !slices.Contains(h.perhaps, has[e]):
			wrong = append(wrong, e)
		}
	}
	return wrong
}

// excuse accepts from now on that an entry has this content.
func (l *ledger) excuse(e entry, has content) {
	h := l.entries[e]
	h.perhaps = append(h.perhaps, has)
	l.entries[e] = h
}

// TestLedger: the judge of the tables accepts what clients can expect, and nothing else.
func TestLedger(t *testing.T) {
	inserted, updated, deleted := entry{"a", 1}, entry{"a", 2}, entry{"b", 1}
	unconfirmed, foreign := entry{"b", 2}, entry{"b", 3}
	l := &ledger{entries: map[entry]history{}}
	must(t, l.note(nil, change{entry: inserted, rows: 1, amount: 5}, change{entry: updated, rows: 1, amount: 5}, change{entry: deleted, rows: 1}))
	must(t, l.note(nil, change{entry: updated, rows: 1, amount: 6, updates: true}, change{entry: deleted}))
	_ = l.note(errUnconfirmed, change{entry: unconfirmed, rows: 10, amount: 1}) // it returns its argument
	for _, c := range []struct {
		what   string
		entry  entry
		has    content
		passes bool
	}{
		{"an unconfirmed insert is there", unconfirmed, content{10, 10}, true},
		{"an unconfirmed insert is not there", unconfirmed, content{}, true},
		{"half a transaction is there", unconfirmed, content{5, 5}, false},
		{"an insert is lost", inserted, content{}, false},
		{"an update is lost", updated, content{1, 5}, false},
		{"a deleted row is back", deleted, content{1, 0}, false},
		{"a row is from no client", foreign, content{1, 0}, false},
	} {
		has := tables{inserted: {1, 5}, updated: {1, 6}}
		has[c.entry] = c.has
		if wrong := l.check(has); len(wrong) > 1 || slices.Contains(wrong, c.entry) == c.passes {
			t.Errorf("%s: the check names %v", c.what, wrong)
		}
	}
}
