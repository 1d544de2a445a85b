package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"murakumo/internal/testkit/compat"
)

// rewritten returns the file after a start and a stop with this content, and what the start logged.
func rewritten(t *testing.T, content string) (now map[string]any, log string, dir string) {
	t.Helper()
	dir = t.TempDir()
	path := filepath.Join(dir, "state.json")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	var lines bytes.Buffer
	s := Open(dir, netip.MustParseAddr("127.0.9.1"), slog.New(slog.NewTextHandler(&lines, nil)))
	s.Begin()
	s.End()
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &now)
	}
	if err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return now, lines.String(), dir
}

// The state of each release is read whole. The first one had no format.
func TestReleasedState(t *testing.T) { compat.Each(t, testReleasedState) }

func testReleasedState(t *testing.T, r compat.Release) {
	released := string(r.File(t, "state.json"))
	var want map[string]any
	if err := json.Unmarshal([]byte(released), &want); err != nil {
		t.Fatal(err)
	}
	want["format"] = 1.0
	if kept, found := want["kept"].(map[string]any); found {
		delete(kept, "heard") // only 0.11 reads it, within seconds after a restart
	}
	if now, log, _ := rewritten(t, released); !reflect.DeepEqual(now, want) || log != "" {
		t.Errorf("got %v, want %v, log %q", now, want, log)
	}
}

// After a return to this release, what a later one wrote is still there for the next upgrade.
func TestLaterState(t *testing.T) {
	const holds = `"holds": {"drain db": {"kind": "drain", "why": "drained by root"}}`
	now, log, _ := rewritten(t, `{"owner": "127.0.9.1", "version": 77, "colour": {"of": ["the", "zone"]}, "peers": null, `+holds+`}`)
	if colour, _ := json.Marshal(now["colour"]); string(colour) != `{"of":["the","zone"]}` || log != "" {
		t.Errorf("a new field is lost: %v, log %q", now, log)
	}

	later := `{"format": 2, "owner": "127.0.9.1", "version": "77 of a new kind", ` + holds + `}`
	now, log, dir := rewritten(t, later)
	if kept, err := os.ReadFile(filepath.Join(dir, "state.json.format-2")); string(kept) != later || err != nil {
		t.Errorf("the file of the later release is lost: %q, %v", kept, err)
	}
	if now["holds"] == nil || now["format"] != 1.0 || !strings.Contains(log, "later release") {
		t.Errorf("what can be read was not: %v, log %q", now, log)
	}
}

// A release without marks keeps them as unknown fields. They are outdated after its run.
func TestCarriedMarksAreDropped(t *testing.T) {
	self, mark := netip.MustParseAddr("127.0.9.1"), json.RawMessage(`{"run":"1"}`)
	marks := map[string]json.RawMessage{"db": mark}
	carried, _ := json.Marshal(marks)
	for name, c := range map[string]struct {
		written  stateData
		wantMark bool
	}{
		"the last run has stored the mark":  {written: stateData{Marks: marks}, wantMark: true},
		"the last run has carried it along": {written: stateData{unknown: map[string]json.RawMessage{"marks": carried}}},
	} {
		c.written.Owner = self
		c.written.Databases = map[string]string{"db": "7"}
		file, err := c.written.encode()
		dir := t.TempDir()
		if err = errors.Join(err, os.WriteFile(filepath.Join(dir, "state.json"), file, 0o600)); err != nil {
			t.Fatal(err)
		}
		system, got := Open(dir, self, slog.New(slog.DiscardHandler)).Database("db")
		if system != "7" || (got != nil) != c.wantMark {
			t.Errorf("%s: the next run has the database %q with the mark %s", name, system, got)
		}
	}
}
