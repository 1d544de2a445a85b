package state

import (
	"bytes"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/failover"
	"murakumo/internal/testkit/problemtest"
)

var owner = netip.MustParseAddr("10.0.0.133")

func TestStateSurvives(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "lib", "murakumo")
	s := Open(dir, owner, slog.New(slog.DiscardHandler))
	s.Begin()
	s.Reserve(1024)
	s.Reserve(5) // never falls
	s.NoteDuty("mysql-server", failover.Memory{Number: 7, Activated: 6, Covered: map[catalog.Owner]uint64{owner: 4}})
	s.NoteHealth("mysql-server", 3)
	s.NoteHealth("mysql-server", 2)
	peers := []netip.AddrPort{netip.MustParseAddrPort("10.0.0.55:10870")}
	s.SetPeers(peers)
	s.SetPeers(nil) // a node that is alone keeps the list
	s.End()

	s = Open(dir, owner, slog.New(slog.DiscardHandler))
	if v := s.Version(); v != 1024 {
		t.Errorf("version %d", v)
	}
	if m := s.Duty("mysql-server"); m.Number != 7 || m.Activated != 6 || m.Covered[owner] != 4 {
		t.Errorf("duty %+v", m)
	}
	if n := s.Health("mysql-server"); n != 3 {
		t.Errorf("health number %d", n)
	}
	if p := s.Peers(); len(p) != 1 || p[0] != peers[0] {
		t.Errorf("peers %v", p)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 2 {
		t.Errorf("the folder holds %v, want state.json and its spare (%v)", entries, err)
	}
}

// TestStateAfterKill: a run that was killed may have published transitions whose numbers were not saved yet. The next
// run does not use them again.
func TestStateAfterKill(t *testing.T) {
	dir := t.TempDir()
	open := func() *File { return Open(dir, owner, slog.New(slog.DiscardHandler)) }
	s := open()
	s.Begin()
	s.Reserve(1024)
	s.NoteHealth("web", 3)
	s.NoteDuty("web", failover.Memory{Number: 7, Activated: 6})
	s.wait(time.Minute)
	s.Store = func(string, []byte) error { return nil }         // the disk hangs from now on
	s.NoteHealth("web", 4)                                      // published, but not saved
	s.NoteDuty("web", failover.Memory{Number: 8, Activated: 8}) // the same
	s.NoteHealth("db", 1)
	s.NoteDuty("db", failover.Memory{Number: 1, Activated: 1})

	s = open()
	for _, c := range []struct {
		what       string
		next, used uint64
	}{
		{"health of web", s.Health("web"), 4}, {"duty of web", s.Duty("web").Number, 8},
		{"health of db", s.Health("db"), 1}, {"duty of db", s.Duty("db").Number, 1},
	} {
		if c.next < c.used {
			t.Errorf("%s: begins above %d, but %d is used", c.what, c.next, c.used)
		}
	}
	if m := s.Duty("web"); m.Activated != 6 {
		t.Errorf("activated %d, want 6, the last one that was saved", m.Activated)
	}

	// After a normal end, there is no gap. A new check starts at 0.
	s.Begin()
	before := s.Duty("web").Number
	s.End()
	if s = open(); s.Duty("web").Number != before || s.Health("new") != 0 {
		t.Errorf("after a normal end: %d, then %d; a new check at %d", before, s.Duty("web").Number, s.Health("new"))
	}
}

// TestSerial: the serial is the time. It rises with each change, even several times a second. It never falls, not
// even after a kill or when the clock was set back.
func TestSerial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		open := func() *File { return Open(dir, owner, slog.New(slog.DiscardHandler)) }
		unix := func() uint64 { return uint64(time.Now().Unix()) }
		s := open()
		s.Begin()
		if n := s.NextSerial(0); n != unix() {
			t.Errorf("the first is %d, want the time: %d", n, unix())
		}
		last := uint64(0)
		for range 2*manySerials + 7 {
			n := s.NextSerial(last)
			if n <= last {
				t.Fatalf("%d after %d", n, last)
			}
			last = n
		}
		time.Sleep(3 * manySerials * time.Second)
		if n := s.NextSerial(last); n != unix() {
			t.Errorf("later: %d, want the time: %d", n, unix())
		}
		last = s.NextSerial(last)
		s.wait(time.Minute)
		if killed := open().NextSerial(0); killed <= last || killed > unix()+serialsAhead+1 {
			t.Errorf("after a kill: %d, after %d", killed, last)
		}
		s.End()
		if n := open().NextSerial(0); n != last+1 {
			t.Errorf("after a normal end: %d, want %d", n, last+1)
		}
	})
}

// TestUnusableState: a file that cannot be used is logged, and the state is empty.
func TestUnusableState(t *testing.T) {
	for _, c := range []struct{ name, content, line string }{
		{"empty", "", "is damaged"},
		{"cut off", `{"owner": "10.0.0.1`, "is damaged"},
		{"another host's", `{"owner": "10.0.0.9", "version": 77}`, "belongs to another address"},
		{"ours", `{"owner": "10.0.0.133", "version": 77}`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "state.json"), []byte(c.content), 0o600); err != nil {
				t.Fatal(err)
			}
			var log bytes.Buffer
			s := Open(dir, owner, slog.New(slog.NewTextHandler(&log, nil)))
			want := uint64(0)
			if c.line == "" {
				want = 77
			}
			if v := s.Version(); v != want {
				t.Errorf("version %d, want %d", v, want)
			}
			if !strings.Contains(log.String(), c.line) || c.line == "" && log.Len() > 0 {
				t.Errorf("log %q, want %q", log.String(), c.line)
			}
		})
	}
}

// TestStateDiskFull: a failed write is logged once, not at every change. The state in memory continues.
func TestStateDiskFull(t *testing.T) {
	// A file where the folder should be fails for root, too.
	blocked := filepath.Join(t.TempDir(), "lib")
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	s := Open(filepath.Join(blocked, "murakumo"), owner, slog.New(slog.NewTextHandler(&log, nil)))
	log.Reset()
	s.Begin()
	for n := range uint64(5) {
		s.NoteHealth("web", n+1)
		s.wait(time.Minute)
	}
	if n := s.Health("web"); n != 5 {
		t.Errorf("number %d", n)
	}
	if n := strings.Count(log.String(), "cannot write the state"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, log.String())
	}
	problemtest.Want(t, s.Problems, "working-dir not a directory")
	if err := os.Remove(blocked); err != nil {
		t.Fatal(err)
	}
	s.Retry()
	s.wait(time.Minute)
	problemtest.Want(t, s.Problems)
}

// TestStateDiskHangs: a disk that hangs delays only a start and a stop, by a few seconds. When it works
// again, the file has the newest state.
func TestStateDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := Open(dir, owner, slog.New(slog.DiscardHandler))
		works := make(chan struct{})
		s.Store = func(path string, data []byte) error {
			<-works
			return Replace(path, data)
		}
		start := time.Now()
		took := func(what string, want time.Duration) {
			t.Helper()
			if got := time.Since(start); got != want {
				t.Errorf("%s took %s, want %s", what, got, want)
			}
			start = time.Now()
		}
		s.Begin()
		took("the start", beginPatience)
		for n := range uint64(5000) {
			s.Reserve(n)
			s.NextSerial(n)
			s.NoteHealth("web", n)
			s.NoteDuty("web", failover.Memory{Number: n})
			s.SetPeers([]netip.AddrPort{netip.AddrPortFrom(owner, uint16(n))})
		}
		took("20000 changes", 0)
		s.End()
		took("the end", endPatience)
		close(works)
		s.wait(time.Minute)
		if s = Open(dir, owner, s.log); s.Version() != 4999 || s.Health("web") != 4999 {
			t.Errorf("version %d, health number %d", s.Version(), s.Health("web"))
		}
	})
}
