package service

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestJournal: a journal that hangs does not delay a takeover.
func TestJournal(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for _, c := range []struct{ program, want string }{
		{`test "$*" = "--unit=mariadb --since=@1700000000.000005 --lines=200 --output=cat" && echo "[ERROR] unknown variable"`, "[ERROR] unknown variable\n"},
		{"echo line; exec sleep 60", ""},
	} {
		if err := os.WriteFile(filepath.Join(dir, "journalctl"), []byte("#!/bin/sh\n"+c.program+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), journalTimeout)
		defer cancel()
		if got := string(journal(ctx, "mariadb", time.Unix(1700000000, 5000))); got != c.want {
			t.Errorf("%s: got %q", c.program, got)
		}
		if took := time.Since(begin); took >= time.Minute {
			t.Errorf("%s: it took %v", c.program, took)
		}
	}
}
