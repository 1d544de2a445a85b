package rules

import (
	"slices"
	"testing"
	"time"

	"murakumo/internal/database"
)

// Both replicas stay connected, and commits wait.
func TestStalledMemberLeavesTheGroup(t *testing.T) {
	for name, c := range map[string]struct {
		acks      int
		strict    bool
		receives  uint64 // host 1 in each second. It is ahead of host 2, which receives nothing
		confirms  bool
		isUntold  bool
		wantHosts int
	}{
		"none receives anything":                 {acks: 1, wantHosts: 1},
		"one receives a large transaction":       {acks: 1, receives: 1000, wantHosts: 2},
		"one of two that are needed has all":     {acks: 2, wantHosts: 2},
		"commits are confirmed, however slow":    {acks: 1, confirms: true, wantHosts: 3},
		"one does not tell, one does not answer": {acks: 1, isUntold: true, wantHosts: 2},
		"strict":                                 {acks: 1, strict: true, wantHosts: 3},
	} {
		t.Run(name, func(t *testing.T) {
			n := primaryOf(t)
			n.strict = c.strict
			status := n.Server
			status.SyncGroup = database.SyncGroup{Hosts: three.Hosts, Acks: c.acks}
			status.PendingAcks = "1"
			n.Task = Task{Kind: SettingSyncGroup, ID: 99} // so that the group stays as it is
			wanted := func() database.SyncGroup {
				s := step{State: n.State, cfg: Config{Self: addrOf(0), Synchronous: 1, Strict: c.strict}, now: n.now, env: n.at}
				return s.wantedSyncGroup()
			}
			for second := range uint64(silenceTimeout/time.Second) + 1 {
				if got := wanted(); len(got.Hosts) != 3 {
					t.Fatalf("after %d s, the group is %v already", second, got)
				}
				if c.confirms {
					status.PendingAcks += "1"
				}
				n.now = n.now.Add(time.Second)
				n.step(Polled{status})
				if c.isUntold {
					n.step(ReplicaQueried{Host: addrOf(1)}) // the query of host 2 fails
					continue
				}
				n.step(ReplicaQueried{Host: addrOf(1), Received: 200 + second*c.receives})
				n.step(ReplicaQueried{Host: addrOf(2), Received: 100})
			}
			if got := wanted(); !slices.Equal(got.Hosts, three.Hosts[:c.wantHosts]) {
				t.Errorf("the group is %v", got)
			}
		})
	}
}
