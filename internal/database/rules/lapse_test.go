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
	lapse := func() {
		n.AsPrimary.SyncGroup = three // the daemon has set it again
		pollAfterSecond(n, three)
		pollAfterSecond(n, alone)
	}
	lapse()
	first := n.now
	if lapse(); !n.AsPrimary.SyncLapsedAt.Equal(first) {
		t.Errorf("of two lapses in a row, %v is noted, want the first one at %v", n.AsPrimary.SyncLapsedAt, first)
	}
	n.now = n.now.Add(sameLapse)
	if lapse(); !n.AsPrimary.SyncLapsedAt.Equal(n.now) {
		t.Error("a later lapse is not noted")
	}

	n = primary(alone)
	n.AsPrimary.SyncGroup = three
	if pollAfterSecond(n, alone); !n.AsPrimary.SyncLapsedAt.IsZero() {
		t.Error("a group that no poll has shown yet has lapsed")
	}

	for name, c := range map[string]struct{ set, polled database.SyncGroup }{
		"the daemon has set no replicas":   {alone, alone},
		"the poll does not know the group": {three, database.UnknownSyncGroup},
	} {
		n := primary(c.set)
		pollAfterSecond(n, c.polled)
		if got := n.AsPrimary.SyncLapsedAt; !got.IsZero() {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
