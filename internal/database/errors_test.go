package database

import (
	"strings"
	"testing"
	"time"
)

// TestErrors has a poll each second. Before it, clients have written (w), got errors (e), one error (1), both (b), or
// neither (.). At ?, the server has sent no count. E is a poll after which the errors are a problem.
func TestErrors(t *testing.T) {
	for name, test := range map[string]struct{ polls, want string }{
		"errors take the place of writes":       {"wwweeeeew", "......EE."},
		"both fall between the same two polls":  {"wwweeeeb", "......E."},
		"the last writes overlap the errors":    {"wwwbeeee", "......EE"},
		"the counter lags for a poll":           {"wwweeee.e", "......EEE"},
		"the clients give up":                   {"wwweeee....", "......EEE.."},
		"a pool rolls back each read":           {"wbbbbbbbeeeeee", ".............."},
		"nobody has written for long":           {"www..........eeeee", ".................."},
		"nobody has ever written":               {"..eeeeee", "........"},
		"a person mistypes a password":          {"www1111", "......."},
		"a short burst":                         {"wwweee....", ".........."},
		"a count is missing":                    {"wwwee?eeee", ".........."},
		"an idle database is no failing client": {"www......", "........."},
	} {
		var c Congestion
		status, total, got := Status{Up: true, Writable: true}, uint64(1000), ""
		for i, poll := range test.polls {
			if strings.ContainsRune("wb", poll) {
				status.Offset++
			}
			total += map[rune]uint64{'e': 10, 'b': 10, '1': 1}[poll]
			status.Clients.Errors = ErrorCount{total, "commands are denied"}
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
