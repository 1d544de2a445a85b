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
