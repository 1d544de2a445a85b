package systemd

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// fakeJournal replaces journalctl with a script.
func fakeJournal(t *testing.T, script string) {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	if err := os.WriteFile(filepath.Join(dir, "journalctl"), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestLinesSince(t *testing.T) {
	fakeJournal(t, `echo "$*"`)
	const want = "--quiet --output=cat --lines=200 --since=@1700000000.000005 --unit=mariadb\n"
	if got := string(LinesSince(t.Context(), "mariadb", time.Unix(1700000000, 5000))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestHangingJournal: a journalctl that outlasts its kill does not delay a takeover. Here, a child
// keeps its output open until the test removes the script. A reader that waits for it gets a line.
func TestHangingJournal(t *testing.T) {
	fakeJournal(t, `echo line; timeout 60 sh -c 'while test -e "$0"; do sleep 0.1; done' "$0" & wait`)
	if got := lastLineSince(t.Context(), time.Now()); got != "" {
		t.Errorf("lastLineSince has waited for %q", got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), journalTimeout)
	defer cancel()
	if got := LinesSince(ctx, "mariadb", time.Now()); got != nil {
		t.Errorf("LinesSince has waited for %q", got)
	}
}

func TestLastLineWithClues(t *testing.T) {
	for _, c := range []struct{ earlier, last, added string }{
		{"hunter2 in /etc/a.conf:3", "/etc/a.conf is wrong", " (its last lines also name: /etc/a.conf:3)"},
		{"hunter2: Permission denied", "giving up", " (its last lines also name: permission denied)"},
		{"reading /etc/a.conf", "/etc/a.conf is wrong", ""},
		{"reading /etc/a.conf", "Permission denied", ""},
		{"hunter2", "giving up", ""},
	} {
		fakeJournal(t, "echo "+c.last+`; case "$*" in *lines=5*) echo `+c.earlier+"; esac")
		if got := (Client{}).LastLineWithClues(t.Context(), Unit{FailedRun: "1"}); got != c.last+c.added {
			t.Errorf("got %q, want %q", got, c.last+c.added)
		}
	}
}
