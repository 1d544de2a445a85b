package journal

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"murakumo/internal/testkit/compat"
	"murakumo/internal/testkit/logtest"
)

// The journal of each release is read whole. The first one had no format.
func TestReleasedJournal(t *testing.T) { compat.Each(t, testReleasedJournal) }

func testReleasedJournal(t *testing.T, r compat.Release) {
	path := filepath.Join(t.TempDir(), "journal.jsonl")
	released := r.File(t, "journal.jsonl")
	if err := os.WriteFile(path, released, 0o600); err != nil {
		t.Fatal(err)
	}
	entries, err := Read(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(released) {
		var want, got map[string]any
		if len(entries) == 0 {
			t.Fatalf("missing: %s", line)
		}
		now, _ := json.Marshal(entries[0])
		err := errors.Join(json.Unmarshal(line, &want), json.Unmarshal(now, &got))
		for _, unread := range []string{"format", "late", "early"} { // only 0.11 reads the last two
			delete(want, unread)
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %s, want %s", now, line)
		}
		entries = entries[1:]
	}
}

// Lines of a later format stay in the file, also when it is written again, and are not shown.
func TestLaterLines(t *testing.T) {
	const later = `{"format":2,"time":12,"event":["healthy","db"]}`
	d := &disk{path: filepath.Join(t.TempDir(), "journal.jsonl")}
	text := `{"time":"2026-03-01T03:12:44Z","event":"healthy","alias":"db"}` + "\n" + later + "\n" + `{"time":"2026-` // a power failure
	if err := os.WriteFile(d.path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	j, stop := d.run(t, new(logtest.Log))
	j.Add(Entry{Event: Active, Alias: "db"})
	stop()
	if got := j.Entries(""); len(got) != 2 || got[0].Event != Healthy || got[1].Event != Active {
		t.Errorf("shown: %v", got)
	}
	now, err := os.ReadFile(d.path)
	if err != nil || !strings.Contains(string(now), later+"\n") || !strings.Contains(string(now), `{"format":1,"time":`) {
		t.Errorf("%v: %s", err, now)
	}
}
