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

// An earlier timeline is believed, unless all else proves that the data have gone on.
func TestOverwrittenTimeline(t *testing.T) {
	const facts = "\nrun r\ndata h"
	for _, c := range []struct {
		before, after string
		want          uint64
	}{
		{facts, "1:data: 300" + facts, 2},
		{facts, "1:data: 50" + facts, 1},
		{facts, "1:other: 300" + facts, 1},
		{facts, "1:data: 300\nrun next\ndata h", 1},
		{facts, "1:data: 300\nrun r\ndata copied", 1},
		{"\nrun r", "1:data: 300\nrun r", 1},
		{"\ndata h", "1:data: 300\ndata h", 1},
	} {
		f := newFake(t, 1)
		f.prints("status", "replica 2:data:1@100 200"+c.before)
		f.poll()
		f.prints("status", "replica "+c.after)
		for range 2 { // the primary may have died, so that nothing more arrives
			if got := f.poll().Timeline; got != c.want {
				t.Errorf("%q after %q: timeline %d, want %d", c.after, c.before, got, c.want)
			}
		}
	}
}

// A client has stored a later timeline, and an operator stores the true one again.
func TestLaterTimelineCanBeUndone(t *testing.T) {
	f := newFake(t, 1)
	for _, position := range []string{"2:data: 100", "9:data: 200", "9:data: 300", "2:data: 400"} {
		f.prints("status", "primary "+position+"\nrun r\ndata h")
		f.poll()
	}
	if got := f.poll().Timeline; got != 2 {
		t.Errorf("the timeline is %d", got)
	}
}
