package rules

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/database"
)

// afterTransactions returns the history of timeline 3 after a number of transactions.
func afterTransactions(count uint64, withGTIDs bool) database.History {
	h := database.History{Position: database.Position{Timeline: 3, Offset: count}}
	if withGTIDs {
		h.GTIDSet = fmt.Sprintf("s0:1-%d", count)
	}
	return h
}

// TestAdmission: the primary commits 100 transactions each second. Host 2 streams, and is outside
// the sync group.
func TestAdmission(t *testing.T) {
	solo := database.SyncGroup{Hosts: []netip.Addr{addrOf(0)}}
	pair := database.SyncGroup{Hosts: []netip.Addr{addrOf(0), addrOf(1)}, Acks: 1}
	for _, c := range []struct {
		what   string
		group  database.SyncGroup
		gtids  bool
		behind uint64
		able   bool // it can acknowledge although it is behind
		joins  bool
	}{
		{what: "it keeps up", group: pair, behind: 150, joins: true},
		{what: "it keeps up, with GTIDs", group: solo, gtids: true, behind: 150, joins: true},
		{what: "it is behind, and another replica confirms", group: pair, behind: 400},
		{what: "it is behind, and would confirm nothing", group: solo, gtids: true, behind: 400},
		{what: "it is behind, able, and needed", group: solo, gtids: true, behind: 400, able: true, joins: true},
		{what: "it is behind, able, and not needed", group: pair, gtids: true, behind: 400, able: true},
		{what: "it is behind, and the only one that can confirm", group: solo, behind: 400, joins: true},
	} {
		n := newNode(t)
		n.Phase = Primary
		n.Lease = LeaseState{Token: 7, Topology: topologyOf(0, 3, 7, c.group)}
		n.AsPrimary = PrimaryState{SyncGroup: c.group, CommitTested: true}
		replicas := append(c.group.Without(addrOf(0)), addrOf(2))
		for count := uint64(1000); count < 3000; count += 100 {
			n.now = n.now.Add(time.Second)
			h := afterTransactions(count, c.gtids)
			n.step(Polled{database.Status{History: h, SystemID: "s", Up: true, Writable: true, Replicas: replicas}})
			applied := afterTransactions(count-c.behind, c.gtids)
			n.step(ReplicaQueried{Host: addrOf(2), Applied: applied, CanAcknowledge: c.able})
			for !n.isIdle() {
				n.step(n.done(TaskDone{}))
			}
		}
		if got := n.Lease.Topology.CountsOn(addrOf(2)); got != c.joins {
			t.Errorf("%s: the groups are %v", c.what, n.Lease.Topology.SyncGroups)
		}
	}
}

func (n *node) isIdle() bool { return n.Task.Kind == NoTask }

// TestAdmittedReplicaIsNotHalted: a replica begins to acknowledge when the topology has it, and only
// for the primary of that topology.
func TestAdmittedReplicaIsNotHalted(t *testing.T) {
	pair := database.SyncGroup{Hosts: []netip.Addr{addrOf(1), addrOf(2)}, Acks: 1}
	primary := database.Source{Host: addrOf(1), PositionReport: reportOf(3, 100), Writable: true}
	n := newNode(t)
	n.Server.NeedsAdmission = true
	n.expect("", n.done(TaskDone{Token: 6, Version: 1, Topology: topologyOf(1, 3, 6, pair)}))

	n.at.LeaseVersion = 2
	admitted := TaskDone{Token: 6, Version: 2, Topology: topologyOf(1, 3, 6, pair, three)}
	query := func() {
		n.now = n.now.Add(followInterval)
		n.expect("ReadTopology", nil)
		n.expect("QueryServer", n.done(admitted))
	}
	query()
	promotedAgain := primary
	promotedAgain.Timeline = 4
	n.expect("", n.done(TaskDone{Source: promotedAgain}))
	query()
	n.expect("StartAcknowledging", n.done(TaskDone{Source: primary}))
	n.expect("HaltReplication", HaltRequested{Request: 1, Token: 7, SystemID: "s"})
}

// TestJoiningReplicaDoesNotConfirm: a member that has not reconnected yet is no reason to let another
// replica restart.
func TestJoiningReplicaDoesNotConfirm(t *testing.T) {
	s := State{Phase: Primary, Polls: PollState{HasStatus: true}, Data: DataState{SystemID: "s"}}
	s.Lease.Topology = topologyOf(0, 3, 7, three)
	s.Server = database.Status{SyncGroup: three, Replicas: three.Without(addrOf(0)), Joining: []netip.Addr{addrOf(2)}}
	if got := fmt.Sprint(s.Summary(Config{Self: addrOf(0)}).Confirming); got != "[10.0.0.2]" || !s.AwaitsReplica() {
		t.Errorf("%s confirm commits, and the primary awaits a replica: %v", got, s.AwaitsReplica())
	}
	s.Server.Joining = nil
	if s.AwaitsReplica() {
		t.Error("all replicas confirm commits, and the primary awaits one")
	}
}
