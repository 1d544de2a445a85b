package terminal

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

func TestCommands(t *testing.T) {
	for text, want := range map[string][]string{
		"Start it there: systemctl start murakumo. If it does not start, systemctl status murakumo shows why.":     {"systemctl start murakumo", "systemctl status murakumo"},
		"As an administrator, run there: SET SESSION sql_log_bin = 0; GRANT ALL ON *.* TO m@localhost; then wait.": {"SET SESSION sql_log_bin = 0; GRANT ALL ON *.* TO m@localhost"},

		"Run there: SELECT pg_drop_replication_slot('a. b').":              {"SELECT pg_drop_replication_slot('a. b')"},
		"End it with SCRIPT KILL or FUNCTION KILL":                         nil,
		"Run on web-1: mrkmctl recover-arbiter 10.0.0.1,10.0.0.2":          {"mrkmctl recover-arbiter 10.0.0.1,10.0.0.2"},
		"To see it, run there: /usr/bin/cloud where 10.0.0.5":              {"/usr/bin/cloud where 10.0.0.5"},
		"If they do, run mrkmctl doctor there. Or: mrkmctl move web on-2":  {"mrkmctl doctor", "mrkmctl move web on-2"},
		"Stop the program that has the port (ss -tulpn), or correct it.":   {"ss -tulpn"},
		`In full: mrkmctl why all --since "2026-03-01 03:00"`:              {`mrkmctl why all --since "2026-03-01 03:00"`},
		"Lately (mrkmctl why all --since 1d has more):":                    {"mrkmctl why all --since 1d"},
		"murakumo does not respond, and its virtual ip is not on the host": nil,
	} {
		if got := Commands(text); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestWrap(t *testing.T) {
	narrow := Screen{Columns: 40, Lines: 24}
	for line, want := range map[string]string{
		"web is DOWN": "web is DOWN",
		"  Repair that, then run there: mrkmctl run-hook web. Then wait.": "  Repair that, then run there:\n    mrkmctl run-hook web. Then wait.",
		"  03:12:05  db-a  unhealthy: connection refused at 3306":         "  03:12:05  db-a  unhealthy: connection\n                  refused at 3306",
		"Run: mrkmctl recover-arbiter 10.0.0.1,10.0.0.2,10.0.0.3":         "Run:\n  mrkmctl recover-arbiter 10.0.0.1,10.0.0.2,10.0.0.3",
	} {
		if got := narrow.Wrap(Red, line); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
		if got := (Screen{}).Wrap(Red, line); got != line {
			t.Errorf("a pipe gets %q", got)
		}
	}
	coloured := Screen{Columns: 80, Lines: 24, Colour: true}
	if got, want := coloured.Wrap("", "\x1b[2J see mrkmctl why."), `\u001b[2J see `+"\x1b[36mmrkmctl why\x1b[0m."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Wrapping loses no word and breaks no command. Only a line with a single word or command can be too long.
func TestWrapKeepsWordsAndCommands(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SampledFrom([]string{"", "web", "größer", "run there:", "mrkmctl", "why.", "(ss -tulpn),", "on", "10.0.0.1:80:"})
		line := strings.Join(rapid.SliceOf(parts).Draw(t, "words"), " ")
		screen := Screen{Columns: rapid.IntRange(1, 100).Draw(t, "columns"), Lines: 24}
		got := screen.Wrap(Bold, line)
		if !slices.Equal(strings.Fields(got), strings.Fields(line)) {
			t.Fatalf("other words: %q", got)
		}
		for _, command := range Commands(line) {
			if !strings.Contains(got, command) {
				t.Fatalf("%q is broken: %q", command, got)
			}
		}
		for part := range strings.SplitSeq(got, "\n") {
			if Commands(line) == nil && len(strings.Fields(part)) > 1 && utf8.RuneCountInString(part) >= screen.Columns {
				t.Fatalf("too long: %q", part)
			}
		}
	})
}
