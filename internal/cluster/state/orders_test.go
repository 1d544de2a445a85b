package state

import (
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// An order that is not stored fails. It has no effect, neither while it waits nor after a restart.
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
				if s.StoreHold("web", Hold{Kind: "drain"}, time.Second) == nil || s.StoreEnd("freeze", "", time.Second) == nil {
					t.Error("an order has succeeded")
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
