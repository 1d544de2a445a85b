package why

import (
	"strings"
	"testing"

	"murakumo/internal/report/journal"
)

// TestSameErrorIsTheLastOnePrinted: the advice stands between the causes and the events, and can quote an error, too.
func TestSameErrorIsTheLastOnePrinted(t *testing.T) {
	const refused, missing = "GET http://127.0.0.1/: connection refused", "GET http://127.0.0.1/: status 404 Not Found"
	failure := func(err string) Event {
		return Event{Text: "unhealthy: " + err, Entry: journal.Entry{Event: journal.Unhealthy, Error: err}}
	}
	for advice, wantShort := range map[string]bool{
		"Look at the log":             true,
		"The check found: " + missing: false,
		"The check found: " + refused + " (port 80 belongs to nginx)": false,
	} {
		in := Incident{Causes: []string{"the check failed: " + refused}, Again: []string{advice}, Events: []Event{failure(refused), failure(missing)}}
		if text := in.Text(); strings.Contains(text, sameError) != wantShort {
			t.Errorf("with the advice %q:\n%s", advice, text)
		}
	}
}

// TestSameErrorFollowsNoProblem: a reader would take the error of the problem for the one that is meant.
func TestSameErrorFollowsNoProblem(t *testing.T) {
	const refused = "GET http://127.0.0.1/: connection refused"
	in := Incident{Causes: []string{"the check failed: " + refused}, Events: []Event{
		{Text: "the backend gets no clients: connection timed out", Entry: journal.Entry{Event: journal.Trouble}},
		{Text: "unhealthy: " + refused, Entry: journal.Entry{Event: journal.Unhealthy, Error: refused}},
	}}
	if text := in.Text(); strings.Contains(text, sameError) {
		t.Error(text)
	}
}
