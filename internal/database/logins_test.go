package database

import (
	"context"
	"strings"
	"testing"
	"time"
)

// TestLogins: each letter is a test, a second after the one before: accepted, refused, or too slow.
// X marks the tests after which clients are out.
func TestLogins(t *testing.T) {
	results := map[rune]error{'r': Refusal{Words: "no"}, 's': context.DeadlineExceeded}
	for _, story := range []struct{ what, tests, want string }{
		{"refusals last", "arrrra", "...XX."},
		{"some get in", "rrarrarra", "........."},
		{"load", "ssssssssssss", "............"},
		{"a slow test ends nothing", "rrrsra", "..XXX."},
		{"only slow tests follow", "rrrssssssssssr", "..XXXXXXXXXX.."},
	} {
		var logins Logins
		var got strings.Builder
		start := time.Unix(1_000_000, 0)
		for i, test := range story.tests {
			logins = logins.After(false, results[test], start.Add(time.Duration(i)*time.Second))
			if !logins.AreRefused() {
				got.WriteByte('.')
				continue
			}
			got.WriteByte('X')
			if first := strings.Index(story.tests, "r"); logins.Since.Sub(start) != time.Duration(first)*time.Second {
				t.Errorf("%s: since %v, want the first refusal", story.what, logins.Since.Sub(start))
			}
		}
		if got.String() != story.want {
			t.Errorf("%s: %s, want %s", story.what, &got, story.want)
		}
	}
}

// TestLoginPauses: a server is spared if the tests fill its log or pile up there. Only a refusal is tested faster.
func TestLoginPauses(t *testing.T) {
	refusal := Refusal{Words: "no"}
	var logins Logins
	now := time.Unix(1_000_000, 0)
	for i, step := range []struct {
		isLogged bool
		err      error
		want     string
	}{
		{false, nil, "2s"}, {true, nil, "10s"}, {false, context.DeadlineExceeded, "10s"},
		{false, refusal, "500ms"}, {false, refusal, "500ms"}, {false, refusal, "1s"}, {false, context.DeadlineExceeded, "1s"},
		{false, nil, "2s"},
	} {
		logins = logins.After(step.isLogged, step.err, now)
		if logins.Pause().String() != step.want {
			t.Errorf("step %d: a pause of %v, want %s", i, logins.Pause(), step.want)
		}
		now = now.Add(logins.Pause())
	}
	for end := now.Add(time.Hour); now.Before(end); now = now.Add(logins.Pause()) {
		logins = logins.After(true, refusal, now)
	}
	if !logins.AreRefused() || logins.Pause() != 5*time.Second {
		t.Errorf("after an hour of refusals: refused: %v, a pause of %v, want 5s", logins.AreRefused(), logins.Pause())
	}
}
