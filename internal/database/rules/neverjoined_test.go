package rules

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/database"
)

// Hosts made from one image have the same empty database, with the identifier of the one that an operator has chosen. It must
// neither follow nor count, or it would keep other data and confirm commits.
func TestNeverJoined(t *testing.T) {
	poll := func(n *node, streams bool) {
		n.now = n.now.Add(followInterval)
		n.step(Polled{database.Status{History: database.History{Position: database.Position{Timeline: 1, Offset: 50}}, SystemID: "s", Up: true, Writable: !streams, NeverJoined: true, Streaming: streams}})
	}
	n := newNode(t)
	n.State = State{}
	poll(n, false)
	n.step(n.done(TaskDone{Token: 7, Topology: topologyOf(1, 1, 7)}))
	if n.Phase != NeedsOperator || !strings.Contains(n.Wait.Why, "same identifier") {
		t.Errorf("%v: %s", n.Phase, n.Wait.Why)
	}
	_, effects := Step(Config{Self: addrOf(0)}, n.State, n.now, n.at, HaltRequested{Request: 1, Token: 8, SystemID: "s"})
	if r, ok := effects[0].(SendPosition); !ok || !r.Unproven {
		t.Errorf("it reports data: %+v", effects)
	}
	t.Log("these data do not take over, also if nobody else can")
	n.expect("Outcome ReadTopology", Take{Token: 7, Topology: topologyOf(1, 1, 6)})
	n = newNode(t)
	n.State = State{}
	poll(n, false)
	n.step(n.done(TaskDone{Token: 7, Topology: topologyOf(1, 1, 7)}))
	t.Log("an operator gives these data up")
	n.expect("ReadTopology", Rebuild{})
	n.expect("QueryServer", n.done(TaskDone{Token: 7, Topology: topologyOf(1, 1, 7)}))
	n.expect("Copy", n.done(TaskDone{Source: database.Source{Host: addrOf(1), PositionReport: reportOf(1, 300), Writable: true}}))

	t.Log("a replica from before the operator's choice becomes a part of the database in a moment")
	n = newNode(t)
	n.State = State{}
	poll(n, true)
	n.step(n.done(TaskDone{Token: 7, Topology: topologyOf(1, 1, 7)}))
	if n.Phase != Replica {
		t.Errorf("%v: %s", n.Phase, n.Wait.Why)
	}
}

// Nobody can ask a server that is stopped whose data it has. What was known stays true, and what was not known is asked before anything is done with the data.
func TestStoppedAndNeverJoined(t *testing.T) {
	data := database.History{Position: database.Position{Timeline: 1, Offset: 50}}
	n := newNode(t)
	n.State = State{}
	n.step(Polled{database.Status{History: data, SystemID: "s", Up: true, NeverJoined: true}})
	n.step(n.done(TaskDone{Token: 7, Topology: topologyOf(1, 2, 7)}))
	t.Log("an administrator restarts the server of the image")
	n.now = n.now.Add(followInterval)
	if n.expect("", Polled{database.Status{History: data, SystemID: "s"}}); n.Phase != NeedsOperator {
		t.Errorf("%v: %s", n.Phase, n.Wait.Why)
	}

	t.Log("the daemon starts before its server")
	n = newNode(t)
	n.State = State{Data: DataState{SystemID: "s"}}
	n.expect("HaltReplication", Polled{database.Status{History: data, SystemID: "s"}})
	n.expect("", HaltRequested{Request: 1, Token: 8, SystemID: "s"})
	_, effects := Step(Config{Self: addrOf(0)}, n.State, n.now, n.at, n.done(TaskDone{Report: database.PositionReport{History: data, SystemID: "s", NeverJoined: true}}))
	if r, ok := effects[0].(SendPosition); !ok || !r.Unproven {
		t.Errorf("it reports data: %+v", effects)
	}
	n.expect("SendPosition ReadTopology", n.done(TaskDone{Report: database.PositionReport{History: data, SystemID: "s", NeverJoined: true}}))
	if n.expect("", n.done(TaskDone{Token: 8, Topology: topologyOf(1, 2, 8)})); n.Phase != NeedsOperator {
		t.Errorf("%v: %s", n.Phase, n.Wait.Why)
	}

	t.Log("the new hardware of the last primary is made from the image, too")
	n = newNode(t)
	n.State = State{Data: DataState{SystemID: "s"}}
	n.step(Polled{database.Status{History: data, SystemID: "s"}})
	n.expect("HaltAndReport HaltAndReport HaltReplication", Take{Token: 8, Topology: topologyOf(0, 2, 7, three)})
	n.expect("Outcome ReadTopology", n.done(TaskDone{Report: database.PositionReport{History: data, SystemID: "s", NeverJoined: true}}))

	t.Log("the only replica was off before that, so no group has it")
	n = newNode(t)
	n.State = State{Data: DataState{SystemID: "s"}}
	n.step(Polled{database.Status{History: data, SystemID: "s", Up: true, NeverJoined: true}})
	if n.expect("Outcome ReadTopology", Take{Token: 8, Topology: topologyOf(0, data.Timeline+1, 7, database.SyncGroup{Hosts: []netip.Addr{addrOf(0)}})}); n.Phase == TakingOver {
		t.Error("the data of an image replace those of the replica")
	}
}

// A restored backup that nobody has chosen is no primary, whatever the topology says. Earlier releases did not mark the chosen ones.
func TestRestored(t *testing.T) {
	for _, named := range []bool{false, true} {
		n := newNode(t)
		topology := topologyOf(0, 3, 7)
		if named {
			topology.DataHosts = []netip.Addr{addrOf(0)}
		}
		n.State = State{}
		n.step(Polled{database.Status{History: database.History{Position: database.Position{Timeline: 3, Offset: 50}}, SystemID: "s", Up: true, Writable: true, Restored: true}})
		n.step(n.done(TaskDone{Token: 7, Topology: topology}))
		if (n.Phase == NeedsOperator) != named {
			t.Errorf("the note has data hosts: %v: phase %v, %s", named, n.Phase, n.Wait.Why)
		}
		if n.step(Take{Token: 8, Topology: topology}); named {
			continue
		}
		if n.step(n.done(TaskDone{})); n.Phase != Primary {
			t.Errorf("after an upgrade: phase %v, %s", n.Phase, n.Wait.Why)
		}
	}
}
