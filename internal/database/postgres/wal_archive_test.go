package postgres

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestOutputOfRestoreCommand: other hosts and the page get the error, and the tool of an archive can print its password.
func TestOutputOfRestoreCommand(t *testing.T) {
	needs.Root(t)
	s := New(Options{DataDir: t.TempDir(), StateDir: t.TempDir()})
	s.data.Owner = nobody(t)
	if err := os.Chmod(filepath.Dir(s.DataDir), 0o755); err != nil {
		t.Fatal(err)
	}
	err := s.halter.archive.fetchSegment(t.Context(), "echo cannot reach s3://user:secret@archive >&2; echo no backup; exit 3", wal{timeline: 1, segment: segment}, 0, "")
	if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), "exit status 3") {
		t.Fatalf("the error is %v", err)
	}
	_, file, _ := strings.Cut(err.Error(), ": see ")
	text, err := os.ReadFile(file)
	if err != nil || string(text) != "cannot reach s3://user:secret@archive\nno backup\n" {
		t.Fatalf("the reason is lost: %q, %v", text, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others can read it: %v, %v", info, err)
	}
}
