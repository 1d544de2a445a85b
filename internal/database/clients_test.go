package database

import (
	"slices"
	"testing"
	"time"
)

// TestCongestion has a poll each second. A letter is what clients get after a poll: . all is well,
// l some wait for a lock, L all do, r new ones are refused, R nobody is served.
func TestCongestion(t *testing.T) {
	const full = "30 of 30 connections are in use"
	var (
		calm      = Clients{Connected: 20, Active: 5}
		contended = Clients{Connected: 20, Active: 20, Waiting: 19, LongestWait: 20 * time.Millisecond}
		queued    = Clients{Connected: 20, Active: 20, Waiting: 19, LongestWait: 2 * time.Second}
		piledUp   = Clients{Full: full, Connected: 30, Active: 30, Waiting: 29, LongestWait: 2 * time.Second}
		oneWaits  = Clients{Connected: 20, Active: 2, Waiting: 1, LongestWait: 3 * time.Second}
		forgotten = Clients{Connected: 20, Active: 2, Waiting: 1, LongestWait: 10 * time.Second}
		migration = Clients{Connected: 2, Active: 2, Waiting: 1, LongestWait: 3 * time.Second}
		workers   = Clients{Connected: 100, Active: 21, Waiting: 20, LongestWait: 3 * time.Second}
		twoLeft   = Clients{Connected: 2, Active: 2, Waiting: 2, LongestWait: 500 * time.Millisecond}
		readers   = Clients{Connected: 20, Active: 9, Waiting: 2, LongestWait: 500 * time.Millisecond}
		busy      = Clients{Full: full, Connected: 30, Active: 30}
		leaked    = Clients{Full: full, Connected: 30}
		uncounted = Clients{Full: full}
	)
	for name, test := range map[string]struct {
		polls   []Clients
		commits bool
		want    string
	}{
		"a hot row is no fault":                  {[]Clients{contended, contended, contended, contended}, true, "...."},
		"all wait, and nothing is committed":     {[]Clients{calm, contended, queued, queued, queued, calm}, false, "...LL."},
		"most wait, and some commit":             {[]Clients{queued, queued, queued, calm}, true, "..l."},
		"the lock is why the server is full":     {[]Clients{piledUp, piledUp, piledUp, queued, piledUp, calm}, false, "llLLL."},
		"one client waits beside idle ones":      {[]Clients{oneWaits, oneWaits, forgotten, forgotten, forgotten, calm}, false, "....l."},
		"an old statement waits for a moment":    {[]Clients{calm, forgotten, calm, forgotten}, true, "...."},
		"a migration waits for a backup":         {[]Clients{migration, migration, migration, migration}, false, "...."},
		"the workers of a large pool wait":       {[]Clients{workers, workers, workers, calm}, false, "..L."},
		"clients give up as fast as they come":   {[]Clients{contended, twoLeft, contended, twoLeft, twoLeft, contended, calm}, false, "..LLLL."},
		"the same beside commits":                {[]Clients{contended, twoLeft, contended, twoLeft}, true, "...."},
		"one long queue proves nothing":          {[]Clients{twoLeft, twoLeft, contended, twoLeft, twoLeft, twoLeft}, false, "......"},
		"two busy moments, and work in between":  {[]Clients{contended, oneWaits, oneWaits, contended, oneWaits}, false, "....."},
		"most clients get on again":              {[]Clients{queued, queued, queued, readers}, false, "..L."},
		"the queue stays short":                  {append([]Clients{queued, queued, queued}, slices.Repeat([]Clients{twoLeft}, 10)...), false, "..LLLLLLLLLL."},
		"a free connection does not end it":      {[]Clients{busy, calm, busy, calm, calm}, true, "rrrr."},
		"idle clients have all connections":      {[]Clients{leaked, leaked, leaked, calm, calm}, false, "rrRr."},
		"one busy poll does not end that":        {[]Clients{leaked, leaked, leaked, busy, leaked, busy, busy}, false, "rrRRRRr"},
		"nobody knows what the others are doing": {[]Clients{uncounted, uncounted, uncounted}, false, "rrr"},
	} {
		var c Congestion
		status, got := Status{Up: true, Writable: true}, ""
		for i, clients := range test.polls {
			status.Clients = clients
			if test.commits {
				status.Offset++
			}
			c = c.After(status, time.Unix(int64(1000+i), 0))
			switch waits, refusals := c.LockWaits(), c.Refusals(); {
			case refusals.Total:
				got += "R"
			case refusals.Lasts():
				got += "r"
			case waits.Total:
				got += "L"
			case waits.Lasts():
				got += "l"
			default:
				got += "."
			}
		}
		if got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

// TestLockOnReplica: the log of a replica grows with the commits of the primary, also while all its
// own clients wait. The letters are those of TestCongestion.
func TestLockOnReplica(t *testing.T) {
	var (
		calm  = Clients{Connected: 20, Active: 5}
		all   = Clients{Connected: 20, Active: 20, Waiting: 20, LongestWait: 2 * time.Second}
		most  = Clients{Connected: 20, Active: 20, Waiting: 19, LongestWait: 2 * time.Second}
		brief = Clients{Connected: 3, Active: 3, Waiting: 3, LongestWait: 50 * time.Millisecond}
	)
	for name, test := range map[string]struct {
		polls []Clients
		want  string
	}{
		"short locks follow each other":     {[]Clients{brief, brief, brief, brief}, "...."},
		"young waiters end no outage":       {[]Clients{all, all, all, brief, all}, "..LLL"},
		"short locks follow a long one":     {[]Clients{all, all, all, brief, brief, brief, brief}, "..LLL.."},
		"all wait until the lock ends":      {[]Clients{all, all, all, all, all, calm}, "..LLL."},
		"others read":                       {[]Clients{most, most, most, most, calm}, "..ll."},
		"a new client has yet to wait":      {[]Clients{all, all, all, most, all, most, all}, "..LLLLL"},
		"others begin to read, and keep on": {[]Clients{all, all, all, most, most, most}, "..LLLl"},
	} {
		var c Congestion
		status, got := Status{Up: true}, ""
		for i, clients := range test.polls {
			status.Clients = clients
			status.Offset++
			c = c.After(status, time.Unix(int64(1000+i), 0))
			switch waits := c.LockWaits(); {
			case waits.Total:
				got += "L"
			case waits.Lasts():
				got += "l"
			default:
				got += "."
			}
		}
		if got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

// TestLockWaitsBegin: the age of a statement is not the time for which it has waited.
func TestLockWaitsBegin(t *testing.T) {
	for _, clients := range []Clients{
		{Connected: 20, Active: 2, Waiting: 1, LongestWait: time.Hour},
		{Connected: 20, Active: 20, Waiting: 19, LongestWait: time.Hour},
		{Full: "no room", Connected: 20, Active: 20, Waiting: 19, LongestWait: 900 * time.Millisecond},
	} {
		var c Congestion
		firstPoll := time.Unix(10000, 0)
		for i := range 4 {
			status := Status{Up: true, Writable: true, Clients: clients}
			status.Offset = uint64(i + 1)
			c = c.After(status, firstPoll.Add(time.Duration(i)*time.Second))
		}
		if got := c.LockWaits(); got != (Hardship{Since: firstPoll}) {
			t.Errorf("%+v: got %+v, want some waiting since %v", clients, got, firstPoll)
		}
	}
}

// TestCommitsWait: a busy primary always has commits that wait, but never the same ones.
func TestCommitsWait(t *testing.T) {
	var c Congestion
	for second, poll := range []struct {
		pending   string
		wantSince int64
	}{{"", 0}, {"", 0}, {"7", 0}, {"9", 0}, {"9", 3}, {"9", 3}, {"12", 0}} {
		c = c.After(Status{Up: true, PendingAcks: poll.pending}, time.Unix(int64(second), 0))
		if got := c.CommitsWaitSince(); max(got.Unix(), 0) != poll.wantSince {
			t.Errorf("second %d: got %v, want second %d", second, got, poll.wantSince)
		}
	}
}
