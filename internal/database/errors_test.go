package database

import (
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
)

// TestErrors has a poll each second. Before it, clients have written (w), got errors (e), one error (1), both (b), or
// neither (.). At ?, the server has sent no count. They also get errors behind a lock (l), at a server that is full (f),
// takes no writes (r) or shuts them out (s), and while commits wait for a replica (a). At F they also write, and at R they get
// no errors. E is a poll after which the errors are a problem.
func TestErrors(t *testing.T) {
	for name, test := range map[string]struct{ polls, want string }{
		"errors take the place of writes":         {"wwwweeeeewww", ".......EEEE."},
		"the repair falls between two polls":      {"wwwweeeebww", ".......EEE."},
		"the last writes overlap the errors":      {"wwwwbeeee", ".......EE"},
		"the counter lags for a poll":             {"wwwwee.eee", ".......EEE"},
		"a count is missing":                      {"wwwweeee?ee", ".......EEEE"},
		"a job writes something else":             {"wwwweeeeebeeweee", ".......EEEEEEEEE"},
		"some clients write again":                {"wwwweeeebebebe", ".......EEEEE.."},
		"the clients try again later and later":   {"wwwweeee.....1..........", ".......EEEEEEEEEEEEEEEE."},
		"the fault returns":                       {"wwwweeeewwweeee", ".......EEE....E"},
		"a pool rolls back each read":             {"wbbbbbbbeeeeee", ".............."},
		"a user logs in, and then only reads":     {"......beeeeeeee", "..............."},
		"reads that roll back follow a job again": {"..eee....wwwweeeee", ".................."},
		"nobody has written for long":             {"wwww..........eeeee", "..................."},
		"a person mistypes a password":            {"wwww1111", "........"},
		"a short burst":                           {"wwwweee....", "..........."},
		"an idle database is no failing client":   {"wwww......", ".........."},
		"a lock is the reason":                    {"wwwwllllllllebw", "..............."},
		"a full server is the reason":             {"wwwwffffffebw", "............."},
		"a read-only server is the reason":        {"wwwwrrrrrrebw", "............."},
		"a lockout is the reason":                 {"wwwwssssssebw", "............."},
		"a missing replica is the reason":         {"wwwwaaaaaaaaebw", "..............."},
		"the errors outlast a full server":        {"wwwweeeeefeeeeeeee", ".......EEE....EEEE"},
		"a full server leaves errors normal":      {"wwwwbbbbbbfwwwwwweeeeee", "......................."},
		"rare errors outlast a full server":       {"wwwweeee...e...f...e...e...e", ".......EEEEEEEEE.......EEEEE"},
		"errors are normal at a full server":      {"wwwwFFFFFFFFFFeeeeeeee", "......................"},
		"a read-only server keeps no error":       {"wwww1RRRRRRRRRRRReeeeeee", "........................"},
		"writes resume beside errors":             {"wwwwrrrrrrrr.bbbww", ".................."},
		"a short fault makes no errors normal":    {"wwwwrwwwwwweeeee", "..............EE"},
	} {
		var c Congestion
		var offset, total uint64
		got := ""
		for i, poll := range test.polls {
			if strings.ContainsRune("wbF", poll) {
				offset++
			}
			if poll == '1' {
				total++
			} else if !strings.ContainsRune("w.?R", poll) {
				total += 10
			}
			status := Status{Up: true, Writable: true, Clients: Clients{Errors: ErrorCount{total, "commands are denied"}}}
			status.Offset = offset
			switch poll {
			case '?':
				status.Clients.Errors = ErrorCount{}
			case 'l':
				status.Clients.Active, status.Clients.Waiting = 5, 5
			case 'f', 'F':
				status.Clients.Full = "max_connections is reached"
			case 'r', 'R':
				status.NoWrites = problem.Faults{{}}
			case 's':
				status.Problems = []problem.Problem{problem.ShutOut.With(problem.AliasDetail{})}
			case 'a':
				status.PendingAcks = "the same commits"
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
