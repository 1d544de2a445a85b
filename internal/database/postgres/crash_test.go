package postgres

import (
	"errors"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestCrash: when one of its processes has crashed, a primary does not start again by itself. Otherwise, clients would see transactions that
// no replica has confirmed.
func TestCrash(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	crash := func(what string) {
		t.Helper()
		before, err := s.Poll(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s.signalAll(t, "background writer", syscall.SIGKILL)
		if err := needs.Poll(func() error {
			if _, running := s.process.postmaster(); !running {
				return nil
			}
			if st, err := s.Poll(t.Context()); err == nil && st.Up && st.RunID != before.RunID {
				t.Fatalf("%s goes on after a crash", what)
			}
			return errors.New("it still runs")
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	crash("a server that was adopted")

	t.Log("something else starts it as a replica. After a promotion, its commits might not wait for replicas at once")
	s.write(t, "standby.signal", "")
	if err := errors.Join(s.data.Owner.Chown(s.data.standbySignal()), s.halter.launcher.startCommand(t.Context()).Run()); err != nil {
		t.Fatal(err)
	}
	last := ""
	if err := needs.Poll(func() error {
		st, err := s.Poll(t.Context())
		if last = st.RunID; last == "" {
			return errors.Join(err, errors.New("it accepts no connection"))
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	r, err := s.HaltReplication(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if r.RunID == last {
		t.Error("a halted server was not started again")
	}
	if err := s.Promote(t.Context(), r.Timeline+1, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	crash("a server that was promoted")
}
