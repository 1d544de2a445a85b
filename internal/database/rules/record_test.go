package rules

import (
	"errors"
	"testing"
	"time"
)

// Copies that fail again and again do not fill the journal.
func TestRetriesAreRecordedOnce(t *testing.T) {
	r := newReturning(t)
	r.Server.Empty = true
	r.topology.SyncGroups = nil
	for range 5 {
		if !r.reaches(Copying, time.Minute) {
			t.Fatalf("no copy begins: %s", r.Wait.Why)
		}
		r.step(r.done(TaskDone{Err: errors.New("no room")}))
	}
	if got := r.Recovery.Begun; len(got) != 2 {
		t.Errorf("recorded %q, want the first copy and one retry", got)
	}
}

// The daemon's own promotion is not one that somebody else has made.
func TestOwnPromotionIsNotUndone(t *testing.T) {
	for takesOver, want := range map[bool]uint64{false: 1, true: 0} {
		s := step{}
		s.Process.WasReplica = true
		if takesOver {
			s.beginTakeover()
		}
		s.Server.Writable = true
		if s.haltReplication(); s.Process.UndonePromotions != want {
			t.Errorf("after a takeover: %v, undone promotions: %d", takesOver, s.Process.UndonePromotions)
		}
	}
}
