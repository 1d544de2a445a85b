package state

import (
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A hold that is not stored fails. It has no effect, neither while it waits nor after a restart.
func TestOrderThatIsNotStored(t *testing.T) {
	for name, broken := range map[string]func(write func() error) error{
		"read-only":        func(func() error) error { return syscall.EROFS },
		"fails at the end": func(write func() error) error { _ = write(); return syscall.EIO },
		"late":             func(write func() error) error { time.Sleep(time.Minute); return write() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				s := Open(dir, owner, slog.New(slog.DiscardHandler))
				s.Begin()
				if err := s.StoreHold("db", Hold{Kind: "freeze"}, time.Second); err != nil {
					t.Fatal(err)
				}
				s.wait(time.Hour)
				wantUnchanged := func(when string, s *File) {
					if o, _ := s.Orders(); o.Drained.Has("web") || !o.Frozen.Has("db") {
						t.Errorf("%s: %+v", when, o)
					}
				}
				s.Store = func(path string, data []byte) error {
					wantUnchanged("during a write", s)
					return broken(func() error { return s.twins.write(path, data) })
				}
				if s.StoreHold("web", Hold{Kind: "drain"}, time.Second) == nil {
					t.Error("the order has succeeded")
				}
				s.wait(time.Hour)
				wantUnchanged("afterwards", s)
				wantUnchanged("after a restart", Open(dir, owner, s.log))
			})
		})
	}
}

// A freeze that has failed on one host can be ended on all.
func TestEndOfNothingNeedsNoDisk(t *testing.T) {
	s := Open(t.TempDir(), owner, slog.New(slog.DiscardHandler))
	s.Store = func(string, []byte) error { return syscall.EROFS }
	s.Begin()
	if s.StoreHold("db", Hold{Kind: "freeze"}, time.Minute) == nil {
		t.Error("the freeze has succeeded")
	}
	if err := s.StoreEnd("freeze", "db", time.Minute); err != nil {
		t.Error(err)
	}
}

// The end of a hold needs no disk to take effect, and fails for as long as a restart would undo it.
func TestEndThatIsNotStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := Open(dir, owner, slog.New(slog.DiscardHandler))
		s.Begin()
		if err := s.StoreHold("db", Hold{Kind: "drain"}, time.Second); err != nil {
			t.Fatal(err)
		}
		s.wait(time.Hour)
		isHeld := func(s *File) bool { _, held := s.Hold("db"); return held }
		s.Store = func(string, []byte) error {
			if isHeld(s) {
				t.Error("the end waits for the disk")
			}
			return syscall.EROFS
		}
		for range 2 {
			if err := s.StoreEnd("drain", "", time.Second); err == nil || !strings.Contains(err.Error(), "the drain has ended now, but a restart") || isHeld(s) {
				t.Errorf("held: %v, error: %v", isHeld(s), err)
			}
		}
		s.wait(time.Hour)
		s.Store = s.twins.write
		s.Retry()
		s.wait(time.Hour)
		if isHeld(Open(dir, owner, s.log)) {
			t.Error("the drain returns although the disk was repaired")
		}
	})
}

// The writer pauses for 2 s after a state of 1 MB.
func TestOrderEndsPauseOfWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Open(t.TempDir(), owner, slog.New(slog.DiscardHandler))
		s.Store = func(string, []byte) error { return nil }
		s.SetClaimedPorts([]string{strings.Repeat("x", 1_000_000)})
		s.Begin()
		if err := s.StoreHold("db", Hold{Kind: "freeze"}, time.Second/2); err != nil {
			t.Error(err)
		}
		s.wait(time.Hour)
	})
}
