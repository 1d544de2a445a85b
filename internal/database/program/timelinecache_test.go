package program

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A file that cannot be written is a problem until a later attempt works, and one line of the log.
func TestTimelinesCannotBeWritten(t *testing.T) {
	var log bytes.Buffer
	s := Over(Options{Alias: "db", StateDir: filepath.Join(t.TempDir(), "missing"), Log: slog.New(slog.NewTextHandler(&log, nil))}, nil)
	s.timelines = timelineCache{lines: []string{"data 1"}, dirty: true}
	s.Reconcile(t.Context())
	s.Reconcile(t.Context())
	if all := s.Problems(false); len(all) != 1 || strings.Count(log.String(), "problem=database-chore") != 1 {
		t.Fatalf("problems %v, and the log:\n%s", all, &log)
	}
	if err := os.Mkdir(s.StateDir, 0o700); err != nil {
		t.Fatal(err)
	}
	s.Reconcile(t.Context())
	if all := s.Problems(false); len(all) > 0 {
		t.Errorf("after the repair: %v", all)
	}
}
