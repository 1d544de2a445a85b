package rules

import (
	"context"
	"errors"
	"testing"

	"murakumo/internal/database"
)

func TestUnloggedCommitsAreRecorded(t *testing.T) {
	for _, arbiterErr := range []error{nil, context.DeadlineExceeded} {
		p := newFloorPrimary(t, three)
		p.status.GTIDSet = "0-1-100"
		p.run(1, 0)
		p.step(Polled{database.Status{SystemID: "s", Unlogged: true, SyncGroup: database.UnknownSyncGroup}})
		stored := p.Task.Topology
		if !stored.hasGroupWithoutAcks() || stored.Lineage.Resets != 1 || !errors.Is(p.Health(), ErrMayBeBusy) {
			t.Fatalf("it stores %+v, with the health %v", stored, p.Health())
		}
		p.step(p.done(TaskDone{Err: arbiterErr}))
		p.now = p.now.Add(retryInterval)
		p.step(nil)
		// After a failed write, a replica takes over. Its data must not pass for older than a reset later.
		if hasReset := p.Data.Watermark.Lineage.Resets > 0; p.Phase == Primary || hasReset != (arbiterErr == nil) {
			t.Errorf("after the result %v: phase %d, watermark %+v", arbiterErr, p.Phase, p.Data.Watermark)
		}
	}
}

// The primary is busy when it learns of such commits, and is told to leave before it has stored that.
func TestUnloggedCommitsAreRecordedBeforeLeaving(t *testing.T) {
	for _, paused := range []bool{false, true} {
		n := primaryOf(t)
		n.at.Paused, n.Task = paused, Task{Kind: SettlingSyncGroup, ID: 99}
		n.step(Polled{database.Status{SystemID: "s", Unlogged: true, SyncGroup: database.UnknownSyncGroup}})
		n.step(Leave{Planned: true})
		n.expect("WriteTopology", n.done(TaskDone{Err: context.DeadlineExceeded}))
		if n.step(nil); n.Phase != Primary || !n.Task.Topology.hasGroupWithoutAcks() {
			t.Fatalf("paused: %v. It stores %+v in phase %d", paused, n.Task.Topology, n.Phase)
		}
		n.now = n.now.Add(retryInterval)
		if n.step(n.done(TaskDone{})); n.Phase == Primary {
			t.Errorf("paused: %v. It does not leave", paused)
		}
	}
}
