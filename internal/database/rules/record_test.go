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
