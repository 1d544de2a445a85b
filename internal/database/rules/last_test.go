package rules

import (
	"net/netip"
	"testing"

	"murakumo/internal/database"
)

// The last primary has lost the lease, because too few voters worked for a moment. They are back, and their data are not, as if a disk was not mounted. It
// goes on alone, unless a part of its own data is gone.
func TestLastPrimary(t *testing.T) {
	for place, want := range map[uint64]string{100: "HaltAndReport HaltAndReport WriteTopology", 99: "HaltAndReport HaltAndReport"} {
		n := primaryOf(t)
		topology := n.Lease.Topology
		n.expect("Kill Outcome HaltReplication", LeaseLost{})
		n.step(n.done(TaskDone{Report: reportOf(3, place)}))
		n.expect("HaltAndReport HaltAndReport", Take{Token: 9, Topology: topology})
		n.now = n.now.Add(retryInterval)
		n.expect(want, nil)
	}
	t.Log("a daemon that has just started has seen nothing. An adopted database can be on timeline 0")
	n := newNode(t)
	n.step(Polled{database.Status{SystemID: "s", Up: true}})
	n.step(Take{Token: 9, Topology: topologyOf(0, 0, 7, three)})
	n.step(n.done(TaskDone{Report: reportOf(0, 100)}))
	n.now = n.now.Add(retryInterval)
	n.expect("HaltAndReport HaltAndReport", nil)
}

// With strict, it confirms nothing alone. If it dies before a replica is back, the others still have everything, and one of them can take over.
func TestLastPrimaryStrict(t *testing.T) {
	n := primaryOf(t)
	topology, rule := n.Lease.Topology, Config{Self: addrOf(0), Synchronous: 1, Strict: true}
	n.expect("Kill Outcome HaltReplication", LeaseLost{})
	n.step(n.done(TaskDone{Report: reportOf(3, 100)}))
	s, _ := Step(rule, n.State, n.now, n.at, Take{Token: 9, Topology: topology})
	s, _ = Step(rule, s, n.now.Add(retryInterval), n.at, nil)
	if others := func(h netip.Addr) bool { return h != addrOf(0) }; s.Task.Kind != WritingTopology || s.Task.Topology.awaitedHosts(others) != nil {
		t.Errorf("the others wait for it: %+v", s.Task.Topology)
	}
}
