package rules

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/database"
)

// An order whose answer was an error may have been carried out, or will be. So the server is told again before anything follows from it.
func TestDelayedSetSyncGroup(t *testing.T) {
	n := primaryOf(t)
	alone := database.SyncGroup{Hosts: []netip.Addr{addrOf(0)}}
	n.poll()
	n.now = n.now.Add(silenceTimeout)
	n.poll()
	if n.Task.Kind != WritingTopology || !n.Task.Topology.newest().Equal(alone) {
		t.Fatalf("the replicas are silent, and the note is %+v", n.Task.Topology)
	}
	n.expect("SetSyncGroup", n.done(TaskDone{}))
	n.expect("", n.done(TaskDone{Err: errors.New("no answer")}))

	t.Log("the replicas are back before the second attempt")
	n.poll(addrOf(1), addrOf(2))
	n.now = n.now.Add(SettleTime)
	n.poll(addrOf(1), addrOf(2))
	if n.Task.Kind != WritingTopology || !n.Task.Topology.newest().Equal(three) {
		t.Fatalf("the note is %+v", n.Task.Topology)
	}
	n.expect("SetSyncGroup", n.done(TaskDone{}))
}

// Processes of a server can use the old sync group for a moment after it has accepted a new one. A
// commit in that moment does not prove that the new group has everything (rule 8, keep the old group).
func TestOldGroupStaysUntilSettled(t *testing.T) {
	n := primaryOf(t)
	n.poll()
	n.now = n.now.Add(silenceTimeout)
	n.poll()
	n.expect("SetSyncGroup", n.done(TaskDone{}))
	n.step(n.done(TaskDone{}))
	n.Server.SyncGroup = n.AsPrimary.SyncGroup
	if n.poll(); n.Task.Kind == SettlingSyncGroup {
		t.Fatal("the old group is given up at once")
	}
	n.now = n.now.Add(SettleTime)
	if n.poll(); n.Task.Kind != SettlingSyncGroup {
		t.Errorf("the old group stays, and the task is %v", n.Task.Kind)
	}
}

// Somebody changes whom commits wait for, or the server has started again.
func TestReadBack(t *testing.T) {
	for what, change := range map[string]func(s *database.Status){
		"the setting":   func(s *database.Status) { s.SyncGroup = database.SyncGroup{Hosts: []netip.Addr{addrOf(0)}} },
		"another start": func(s *database.Status) { s.RunID = "2" },
	} {
		n := primaryOf(t)
		s := n.Server
		change(&s)
		if n.expect("SetSyncGroup", Polled{s}); n.AsPrimary.SyncGroup.Acks != -1 {
			t.Errorf("%s has changed, and commits count on %v", what, n.AsPrimary.SyncGroup)
		}
	}
}

// A server that starts again while it is halted answers before it has applied all that it has confirmed.
func TestRestartEndsHalted(t *testing.T) {
	n := newNode(t)
	n.step(HaltRequested{Request: 1, Token: 7, SystemID: "s"})
	report := reportOf(3, 100)
	report.RunID = "1"
	n.step(n.done(TaskDone{Report: report}))
	s := database.Status{History: database.History{Position: database.Position{Timeline: 3, Offset: 60}}, SystemID: "s", Up: true, RunID: "1"}
	if n.step(Polled{s}); !n.Data.ReplicationHalted {
		t.Error("a look ends that")
	}
	s.RunID = "2"
	if n.step(Polled{s}); n.Data.ReplicationHalted {
		t.Error("it has started again")
	}
	n.expect("HaltReplication", HaltRequested{Request: 2, Token: 8, SystemID: "s"})
}

// The topology names all data hosts, also those that this daemon has never heard of.
func TestDataHosts(t *testing.T) {
	strange := addrOf(8)
	n := newNode(t)
	topology := topologyOf(1, 5, 6, three)
	topology.DataHosts = []netip.Addr{addrOf(0), addrOf(1), addrOf(2), strange}
	n.step(Take{Token: 7, Topology: topology, Doubtful: true})
	n.step(n.done(TaskDone{Report: reportOf(3, 100)}))
	n.step(PositionReceived{addrOf(1), 7, reportOf(3, 90)})
	n.step(PositionReceived{addrOf(2), 7, reportOf(3, 90)})
	n.now = n.now.Add(asyncReportWait)
	if n.step(nil); !slices.Equal(n.Wait.Missing, []netip.Addr{strange}) {
		t.Fatalf("the arbiter may have forgotten a primary, and the takeover waits for %v", n.Wait.Missing)
	}
	n.step(PositionReceived{strange, 7, reportOf(3, 90)})
	if !slices.Equal(n.Task.Topology.DataHosts, topology.DataHosts) {
		t.Errorf("the next note has %v", n.Task.Topology.DataHosts)
	}

	t.Log("an operator has removed it")
	n.at.Hosts = []Peer{{addrOf(1), true}, {addrOf(2), true}}
	for range 20 {
		n.now = n.now.Add(time.Second)
		n.poll(addrOf(1), addrOf(2))
		n.step(n.done(TaskDone{}))
	}
	if !slices.Equal(n.Lease.Topology.DataHosts, three.Hosts) {
		t.Errorf("the primary has everything, and the note still has %v", n.Lease.Topology.DataHosts)
	}
}

// The arbiter may have no topology whose answer was an error, so the topology with a new data host is written again.
func TestDataHostsAreWrittenAgain(t *testing.T) {
	n := primaryOf(t)
	n.at.Hosts = append(slices.Clone(n.at.Hosts), Peer{Host: addrOf(8)})
	n.poll(addrOf(1), addrOf(2))
	if n.Task.Kind != WritingTopology || !slices.Contains(n.Task.Topology.DataHosts, addrOf(8)) {
		t.Fatalf("there is another data host, and the note is %+v", n.Task.Topology)
	}
	n.expect("WriteTopology", n.done(TaskDone{Err: errors.New("no answer")}))
	n.expect("", n.done(TaskDone{}))
}

// A host that has reported its position does not follow the primary that it had just found.
func TestReportVoidsWhatWasRead(t *testing.T) {
	n := newNode(t)
	n.step(HaltRequested{Request: 1, Token: 7, SystemID: "s"})
	n.expect("SendPosition ReadTopology", n.done(TaskDone{Report: reportOf(3, 100)}))
	n.expect("QueryServer", n.done(TaskDone{Token: 7, Topology: topologyOf(1, 3, 7)}))
	found := n.done(TaskDone{Source: database.Source{Host: addrOf(1), PositionReport: reportOf(3, 100), Writable: true}})
	n.expect("SendPosition", HaltRequested{Request: 2, Token: 8, SystemID: "s"})
	n.expect("", found)
}

// The commits of the primary wait for nobody any more, and its server refuses to change that.
func TestUnguardedPrimary(t *testing.T) {
	for _, strict := range []bool{false, true} {
		n := primaryOf(t)
		n.strict = strict
		s, refusal := n.Server, errors.New("permission denied")
		s.SyncGroup = database.SyncGroup{Hosts: []netip.Addr{addrOf(0)}}
		n.expect("SetSyncGroup", Polled{s})
		s.SyncGroup.Acks = -1 // a poll during SetSyncGroup does not tell it
		n.expect("", Polled{s})
		if !strict {
			n.expect("WriteTopology", n.done(TaskDone{Err: refusal}))
			if missing := n.Task.Topology.awaitedHosts(func(h netip.Addr) bool { return h != addrOf(0) }); len(missing) == 0 || !n.Task.Topology.newest().Equal(three) {
				t.Errorf("a takeover would go on without this host, or replicas never count again: %v", n.Task.Topology.SyncGroups)
			}
			continue
		}
		for range maxSyncFailures - 1 {
			n.expect("", n.done(TaskDone{Err: refusal}))
			n.now = n.now.Add(retryInterval)
			n.expect("SetSyncGroup", nil)
		}
		n.expect("Stop", n.done(TaskDone{Err: refusal})) // so that replicas get what it has confirmed alone
		_, effects := Step(Config{Self: addrOf(0)}, n.State, n.now, n.at, n.done(TaskDone{}))
		if ended := effects[0].(Outcome); ended.Err == nil || !strings.Contains(ended.Err.Error(), refusal.Error()) {
			t.Errorf("it ends with %v", ended.Err)
		}
	}
}

// A replica that streams asks for a restart.
func TestRestartOfReplica(t *testing.T) {
	n := newNode(t)
	n.step(n.done(TaskDone{Token: 7, Topology: topologyOf(1, 3, 7)}))
	s := n.Server
	s.RestartReason, n.now = "it has new slots", n.now.Add(followInterval)
	n.expect("HaltReplication", Polled{s})
}
