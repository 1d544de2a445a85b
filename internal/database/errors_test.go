package database

import (
	"strings"
	"testing"
	"time"
)

// TestErrors has a poll each second. Before it, clients have written (w), got errors (e), one error (1), both (b), or
// neither (.). At l, they get errors behind a lock. At ?, the server has sent no count.
// E is a poll after which the errors are a problem.
func TestErrors(t *testing.T) {
	for name, test := range map[string]struct{ polls, want string }{
		"errors take the place of writes":         {"wwwweeeeeww", ".......EEE."},
		"the repair falls between two polls":      {"wwwweeeeb...", ".......EEEE."},
		"the last writes overlap the errors":      {"wwwwbeeee", ".......EE"},
		"the counter lags for a poll":             {"wwwwee.eee", ".......EEE"},
		"a count is missing":                      {"wwwweeee?ee", ".......EEEE"},
		"a job writes something else":             {"wwwweeeeebeeweee", ".......EEEEEEEEE"},
		"some clients write again":                {"wwwweeeebebebe", ".......EEEEE.."},
		"the clients try again later and later":   {"wwwweeee.....1..........", ".......EEEEEEEEEEEEEEEE."},
		"the fault returns":                       {"wwwweeeewwweeee", ".......EE.....E"},
		"a pool rolls back each read":             {"wbbbbbbbeeeeee", ".............."},
		"a user logs in, and then only reads":     {"......beeeeeeee", "..............."},
		"reads that roll back follow a job again": {"..eee....wwwweeeee", ".................."},
		"nobody has written for long":             {"wwww..........eeeee", "..................."},
		"a person mistypes a password":            {"wwww1111", "........"},
		"a short burst":                           {"wwwweee....", "..........."},
		"an idle database is no failing client":   {"wwww......", ".........."},
		"a lock is the reason":                    {"wwwwllllllllebw", "..............."},
	} {
		var c Congestion
		status, total, got := Status{Up: true, Writable: true}, uint64(1000), ""
		for i, poll := range test.polls {
			if strings.ContainsRune("wb", poll) {
				status.Offset++
			}
			total += map[rune]uint64{'e': 10, 'l': 10, 'b': 10, '1': 1}[poll]
			status.Clients = Clients{Errors: ErrorCount{total, "commands are denied"}}
			if poll == 'l' {
				status.Clients.Active, status.Clients.Waiting = 5, 5
			}
			if poll == '?' {
				status.Clients.Errors = ErrorCount{}
			}
			if c = c.After(status, time.Unix(int64(1000+i), 0)); c.Errors().Since.IsZero() {
				got += "."
			} else {
				got += "E"
			}
		}
		if got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}
