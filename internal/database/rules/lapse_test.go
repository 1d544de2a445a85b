package rules

import (
	"testing"
	"time"

	"murakumo/internal/database"
)

func TestSyncLapse(t *testing.T) {
	pollAfterSecond := func(n *node, group database.SyncGroup) {
		n.now = n.now.Add(time.Second)
		n.AsPrimary.Disk.ProbedAt = n.now
		status := n.Server
		status.SyncGroup = group
		n.step(Polled{status})
	}
	primary := func(set database.SyncGroup) *node {
		n := newNode(t)
		n.Phase, n.Task = Primary, Task{}
		n.Lease = LeaseState{Token: 7, Topology: topologyOf(0, 3, 7, three)}
		n.AsPrimary = PrimaryState{SyncGroup: set, CommitTested: true, Disk: DiskState{ProbedAt: n.now}}
		n.Server = database.Status{SystemID: "s", Up: true, Writable: true, Replicas: three.Without(addrOf(0))}
		pollAfterSecond(n, set)
		return n
	}
	alone := database.SyncGroup{Hosts: three.Hosts[:1]}

	n := primary(three)
	lastGood := n.now
	pollAfterSecond(n, alone)
	pollAfterSecond(n, alone)
	if got := n.AsPrimary.SyncLapse; got != (SyncLapse{After: lastGood}) {
		t.Errorf("while commits wait for no replica: %+v", got)
	}
	for i := 0; i < 3 && n.AsPrimary.SyncLapse.Lasts(); i++ { // the topology can be written first
		n.step(n.done(TaskDone{}))
	}
	if got := n.AsPrimary.SyncLapse; got != (SyncLapse{After: lastGood, Until: n.now}) {
		t.Errorf("after the daemon has set the group: %+v", got)
	}

	for name, c := range map[string]struct{ set, polled database.SyncGroup }{
		"the daemon has set no replicas":   {alone, alone},
		"the poll does not know the group": {three, database.UnknownSyncGroup},
	} {
		n := primary(c.set)
		pollAfterSecond(n, c.polled)
		if got := n.AsPrimary.SyncLapse; got != (SyncLapse{}) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
