package hook

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The translation of keepalived.conf wraps a notify script in a shell, to pass it the rank.
func TestWrappedScriptIsCheckedAtEachRun(t *testing.T) {
	script := filepath.Join(t.TempDir(), "notify")
	if err := os.WriteFile(script, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	hook := job{command: []string{"/bin/sh", "-c", `exec "${1}" "$MURAKUMO_RANK"`, "sh", script}}
	run := func() error { return runProcess(t.Context(), slog.New(slog.DiscardHandler), hook) }
	if err := run(); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(script, 0o777); err != nil {
		t.Fatal(err)
	}
	if err := run(); err == nil || !strings.Contains(err.Error(), "refuse to run") {
		t.Errorf("a script that everybody can change: %v", err)
	}
}
