package rules

import (
	"testing"
	"time"

	"murakumo/internal/database"
)

var withoutThisHost = database.SyncGroup{Hosts: three.Hosts[1:], Acks: 1}

func primaryWithSet(offset uint64, set string) database.Source {
	s := primaryAt(3, offset)
	s.GTIDSet = set
	return s
}

// TestReusedGTIDs: a primary that has deleted its log begins to count again, and passes a replica that has seen that.
func TestReusedGTIDs(t *testing.T) {
	r := newReturning(t)
	r.own, r.primary = primaryWithSet(100, "0-1-100").PositionReport, primaryWithSet(2, "0-1-2")
	r.topology, r.followErr = topologyOf(1, 3, 7, three), nil
	r.expectNoCopy(3 * time.Second)
	if !r.Data.Assessment.Usable {
		t.Error("commits wait for this host, and it could not take over")
	}

	r.primary = primaryWithSet(300, "0-1-300")
	if r.reaches(Joining, 3*time.Second) {
		t.Fatal("it follows")
	}

	r.topology = topologyOf(1, 3, 7, withoutThisHost)
	if !r.reaches(Repairing, 3*time.Second) || r.Recovery.OldData != (database.OldData{}) {
		t.Fatalf("no repair begins, or it takes the data for an earlier state: %+v", r.Recovery)
	}
	r.step(r.done(TaskDone{Err: database.ErrNeedsCopy}))
	r.step(Polled{database.Status{SystemID: "s", Up: true, History: r.own.History}})
	if r.Data.Assessment.Usable {
		t.Error("it waits for its copy, and its data count")
	}
	r.expectCopy()
}

// TestLeftOutWithoutQuery: the replica need not reach its primary again to learn that it no longer has all commits.
func TestLeftOutWithoutQuery(t *testing.T) {
	left := topologyOf(1, 3, 7, withoutThisHost)
	for name, learn := range map[string]func(*returning){
		"from gossip":    func(r *returning) { r.at.SettledTopology = left; r.step(nil) },
		"with the lease": func(r *returning) { r.step(Take{Token: 8, Topology: left}) },
	} {
		r := newReturning(t)
		r.own, r.primary = primaryWithSet(100, "0-1-100").PositionReport, primaryWithSet(2, "0-1-2")
		r.topology = topologyOf(1, 3, 7, three)
		r.expectNoCopy(3 * time.Second)
		if learn(r); r.Data.Assessment.Usable {
			t.Errorf("%s: its data still count", name)
		}
	}
}

// TestErrantTransactionIsNoReuse: the driver refuses to follow then, and an operator decides.
func TestErrantTransactionIsNoReuse(t *testing.T) {
	r := newReturning(t)
	r.own, r.primary = primaryWithSet(101, "a:1-100,b:1").PositionReport, primaryWithSet(100, "a:1-100")
	r.own.OwnServerID, r.topology, r.followErr = "b", topologyOf(1, 3, 7, three), nil
	r.expectNoCopy(3 * time.Second)
	r.primary = primaryWithSet(102, "a:1-102")
	if !r.reaches(Joining, 3*time.Second) {
		t.Errorf("it does not try to follow: %s", r.Wait.Why)
	}
}

// TestMissedReset: the primary has passed the replica before that one compared their positions.
func TestMissedReset(t *testing.T) {
	p := newNode(t)
	before := database.Status{History: primaryWithSet(100, "0-1-100").History, SystemID: "s", Up: true, Writable: true}
	p.step(Polled{before})
	p.step(Take{Token: 7, Topology: topologyOf(0, 3, 6, three)})
	p.step(p.done(TaskDone{}))
	p.Data.Watermark.Confirmed = before.History
	before.History = primaryWithSet(2, "0-1-2").History
	p.step(Polled{before})

	r := newReturning(t)
	r.Server.Streaming = true
	r.own, r.primary = primaryWithSet(100, "0-1-100").PositionReport, primaryWithSet(300, "0-1-300")
	r.topology, r.followErr = topologyOf(1, 3, 7, three), nil
	r.topology.Lineage = p.Data.Watermark.Lineage
	if !r.reaches(HaltingReplication, 3*time.Second) {
		t.Fatal("it goes on following")
	}
	if r.restartDaemon(haltedStatus()); !r.Data.Assessment.Differs {
		t.Errorf("its data count: %+v", r.Data.Assessment)
	}
	r.topology.SyncGroups = []database.SyncGroup{withoutThisHost}
	if !r.reaches(Repairing, 3*time.Second) {
		t.Errorf("it does not replace its data: %s", r.Wait.Why)
	}
}
