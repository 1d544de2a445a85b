package rules

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/database"
)

func positionOf(timeline, offset uint64) database.Position {
	return database.Position{Timeline: timeline, Offset: offset}
}

// flooredTopology has host 1 as its primary, and a floor at offset 150 that the holders have reached.
func flooredTopology(holders ...int) Topology {
	t := topologyOf(1, 3, 6, three)
	t.DataHosts = three.Hosts
	t.Floor.Position = positionOf(3, 150)
	for _, host := range holders {
		t.Floor.Holders |= t.holderBit(addrOf(host))
	}
	return t
}

// takingWithFloor returns host 0, which has halted at offset 100. Host 2 has reported another offset,
// and the primary is silent.
func takingWithFloor(t *testing.T, take Take, offset uint64) *node {
	n := newNode(t)
	n.at.Hosts[0].Alive = false
	take.Token = 7
	n.step(take)
	n.step(n.done(TaskDone{Report: reportOf(3, 100)}))
	n.step(PositionReceived{Host: addrOf(2), Token: 7, PositionReport: reportOf(3, offset)})
	n.now = n.now.Add(explainAfter)
	n.step(nil)
	return n
}

func TestTakeoverStaysAboveTheFloor(t *testing.T) {
	givenUp, asynchronous := flooredTopology(0, 1, 2), flooredTopology(0, 1, 2)
	givenUp.Lineage = Lineage{Unnamed: 4, Loss: 4}
	asynchronous.SyncGroups = nil
	for name, c := range map[string]struct {
		topology Topology
		offset   uint64 // of host 2
		want     TaskKind
	}{
		"no report reaches the floor":        {topology: flooredTopology(1), offset: 149, want: NoTask},
		"this host is only behind":           {topology: flooredTopology(1, 2), offset: 150, want: Fetching},
		"this host was set back":             {topology: flooredTopology(0, 1, 2), offset: 150, want: NoTask},
		"a later promotion has lost commits": {topology: givenUp, offset: 100, want: WritingTopology},
		"commits wait for no replica":        {topology: asynchronous, offset: 100, want: WritingTopology},
	} {
		n := takingWithFloor(t, Take{Topology: c.topology}, c.offset)
		if waits := slices.Contains(n.Wait.Missing, addrOf(1)); n.Task.Kind != c.want || waits != (c.want == NoTask) {
			t.Errorf("%s: task %d, want %d; %s", name, n.Task.Kind, c.want, n.Wait.Why)
		}
	}
}

// The local data reach the floor, but only the other replica may have acknowledged the last commits.
func TestSetBackReplicaDoesNotCount(t *testing.T) {
	topology := flooredTopology(0, 1, 2)
	topology.Floor.Position = positionOf(3, 90)
	n := takingWithFloor(t, Take{Topology: topology}, 50)
	if got := n.Summary(Config{}).SetBack; !n.isIdle() || !slices.Equal(got, []netip.Addr{addrOf(2)}) {
		t.Fatalf("task %d, set back: %v", n.Task.Kind, got)
	}
	n.expect("Fetch", PositionReceived{Host: addrOf(1), Token: 7, PositionReport: reportOf(3, 110)})
}

// A fetch has lifted the data above the floor, and its source has died before it sent the rest.
func TestSetBackOutlastsTheTakeover(t *testing.T) {
	topology := flooredTopology(0, 1, 2)
	n := takingWithFloor(t, Take{Topology: topology}, 150)
	n.step(Take{Token: 8, Topology: topology})
	n.Data.ReplicationHalted = false
	n.step(nil)
	n.step(n.done(TaskDone{Report: reportOf(3, 160)}))
	n.step(PositionReceived{Host: addrOf(2), Token: 8, PositionReport: reportOf(3, 150)})
	n.now = n.now.Add(explainAfter)
	n.step(nil)
	if n.Data.HaltedAt.Offset != 160 || !n.isIdle() || !slices.Contains(n.Wait.Missing, addrOf(1)) {
		t.Fatalf("at %v: task %d, waits for %v", n.Data.HaltedAt.Position, n.Task.Kind, n.Wait.Missing)
	}
}

// After a power failure, replicas count only with the last primary, whose data have to be whole.
func TestSetBackPrimaryVouchesForNobody(t *testing.T) {
	topology := flooredTopology(0, 1, 2)
	topology.Floor.Position = positionOf(3, 90)
	n := newNode(t)
	n.step(Take{Token: 7, Topology: topology})
	n.step(n.done(TaskDone{Report: reportOf(3, 100)}))
	unsynced := reportOf(3, 100)
	unsynced.Unproven = true
	unsynced.UnprovenAcks = true
	n.step(PositionReceived{Host: addrOf(2), Token: 7, PositionReport: unsynced})
	n.expect("", PositionReceived{Host: addrOf(1), Token: 7, PositionReport: reportOf(3, 50)})
	n.expect("WriteTopology", PositionReceived{Host: addrOf(1), Token: 7, PositionReport: reportOf(3, 100)})
}

func TestOperatorResetsTheFloor(t *testing.T) {
	for _, order := range []Event{LossAccepted{}, PromotionOrdered{Lost: []netip.Addr{addrOf(1)}}, Adopted{Backup: true}} {
		n := takingWithFloor(t, Take{Topology: flooredTopology(1)}, 100)
		n.expect("WriteTopology", order)
		if next := n.Task.Topology; next.Lineage.Loss <= next.Floor.Position.Timeline {
			t.Errorf("after %T, the floor still counts: %+v", order, next)
		}
	}
}

// The arbiter may have forgotten an operator's order, and the takeover needs all hosts anyway.
func TestRecoveredArbiterHasNoFloor(t *testing.T) {
	n := takingWithFloor(t, Take{Topology: flooredTopology(0, 1, 2), Doubtful: true}, 100)
	n.expect("WriteTopology", PositionReceived{Host: addrOf(1), Token: 7, PositionReport: reportOf(3, 100)})
}

// A snapshot with the memory of a host brings back a server that still accepts writes.
func TestPrimaryBelowTheFloorIsNotKept(t *testing.T) {
	n := newNode(t)
	n.poll()
	topology := flooredTopology(0, 1, 2)
	topology.Primary = addrOf(0)
	n.expect("HaltAndReport HaltAndReport HaltReplication", Take{Token: 7, Topology: topology})
}

// floorPrimary is a primary whose clients, replicas and arbiter a test plays.
type floorPrimary struct {
	*node
	status       database.Status
	acknowledged uint64 // by host 1
	diskHangs    bool
	arbiterErr   error
	stored       []Floor
}

func newFloorPrimary(t *testing.T, group database.SyncGroup) *floorPrimary {
	p := &floorPrimary{node: newNode(t), status: database.Status{
		History:   database.History{Position: positionOf(3, 100)},
		SystemID:  "s",
		Up:        true,
		Writable:  true,
		SyncGroup: group,
		Replicas:  group.Without(addrOf(0)),
	}}
	p.step(Polled{p.status})
	p.step(Take{Token: 7, Topology: topologyOf(0, 3, 6, group)})
	for !p.isIdle() {
		p.step(p.done(TaskDone{}))
	}
	return p
}

// run lets seconds pass, in each of which the log grows, and returns the floors that were written.
func (p *floorPrimary) run(seconds int, growth uint64) []Floor {
	p.stored = nil
	for range seconds {
		p.now = p.now.Add(time.Second)
		p.status.Offset += growth
		p.play(Polled{p.status})
		p.play(ProgressReceived{Host: addrOf(1), History: database.History{Position: positionOf(3, p.acknowledged)}})
	}
	return p.stored
}

func (p *floorPrimary) play(ev Event) {
	var effects []Effect
	p.State, effects = Step(Config{Self: addrOf(0), Synchronous: 1}, p.State, p.now, p.at, ev)
	for _, effect := range effects {
		switch e := effect.(type) {
		case StoreFloor:
			p.stored = append(p.stored, e.Topology.Floor)
			p.play(TaskDone{TaskID: e.TaskID, Err: p.arbiterErr})
		case ProbeDisk:
			if !p.diskHangs {
				p.play(DiskProbed{})
			}
		}
	}
}

func TestFloorIsConfirmed(t *testing.T) {
	p := newFloorPrimary(t, three)
	if got := p.run(10, 10); got != nil {
		t.Errorf("no replica has acknowledged anything, and the floors are %v", got)
	}
	p.acknowledged = p.status.Offset
	got := p.run(10, 0)
	if want := (Floor{Position: positionOf(3, 200), Holders: 0b011}); len(got) == 0 || got[len(got)-1] != want {
		t.Errorf("the floors are %v, want %v last", got, want)
	}
}

// commit lets seconds pass in which clients get their commits confirmed, and returns the last floor.
func (p *floorPrimary) commit(seconds int) Floor {
	for range seconds {
		p.status.Committed = p.status.History
		p.run(1, 10)
	}
	return p.Lease.Topology.Floor
}

func TestFloorComesFromOwnCommits(t *testing.T) {
	p := newFloorPrimary(t, three)
	p.acknowledged = 100
	p.run(6, 0)
	got := p.commit(10)
	if got.Position != positionOf(3, 100) || got.Holders != 0b011 || got.Unapplied.Offset < 160 {
		t.Errorf("the primary has committed up to 190, a replica has applied 100, and the floor is %+v", got)
	}
	t.Log("the replica stays 5 s behind")
	for range 20 {
		p.acknowledged = p.status.Offset - 50
		got = p.commit(1)
	}
	if got.Position.Offset < 250 || got.Position.Offset > p.acknowledged || got.Holders != 0b011 {
		t.Errorf("the replica has applied %d, and the floor is %+v", p.acknowledged, got)
	}
	t.Log("it catches up")
	p.acknowledged = p.status.Offset
	p.run(6, 0)
	if got, want := p.Lease.Topology.Floor, (Floor{Position: p.status.Position, Holders: 0b011}); got != want {
		t.Errorf("the floor is %+v, want %+v", got, want)
	}
}

// A client can end the wait of its commit. The next takeover must not wait for that transaction.
func TestCommitsWithoutReplicasRaiseNoFloor(t *testing.T) {
	p := newFloorPrimary(t, three)
	p.at.Silent = three.Without(addrOf(0))
	p.status.Committed = p.status.History
	p.play(Polled{p.status})
	if got := p.Data.Watermark.Confirmed; got.Offset != 0 {
		t.Errorf("the replicas are away, and %v counts as confirmed", got.Position)
	}
}

// Replicas that had not applied the top of the floor are only behind, but one of them has to reach it.
func TestTakeoverReachesUnappliedCommits(t *testing.T) {
	topology := flooredTopology(0, 1, 2)
	topology.Floor.Position, topology.Floor.Unapplied = positionOf(3, 90), positionOf(3, 150)
	for offset, want := range map[uint64]TaskKind{149: NoTask, 150: Fetching} {
		if n := takingWithFloor(t, Take{Topology: topology}, offset); n.Task.Kind != want || len(n.Wait.SetBack) > 0 {
			t.Errorf("with a report of %d: task %d, want %d; %s", offset, n.Task.Kind, want, n.Wait.Why)
		}
	}
}

func TestFloorOfALonePrimaryIsOnItsDisk(t *testing.T) {
	p := newFloorPrimary(t, database.SyncGroup{Hosts: []netip.Addr{addrOf(0)}})
	p.diskHangs = true
	if got := p.run(20, 10); got != nil {
		t.Errorf("the disk hangs, and the floors are %v", got)
	}
	p.diskHangs = false
	p.play(DiskProbed{})
	if p.run(10, 10) == nil {
		t.Error("the disk works, and there is no floor")
	}
}

func TestIdlePrimaryStoresNoFloor(t *testing.T) {
	for stamp, growth := range map[string]uint64{"": 0, "unchanged": 14} {
		p := newFloorPrimary(t, three)
		p.status.WriteStamp = stamp
		p.acknowledged = 100
		for second := range 60 {
			if got := p.run(1, growth); got != nil && second > 10 {
				t.Fatalf("with the stamp %q, second %d stores %v", stamp, second, got)
			}
			p.acknowledged = p.status.Offset
		}
		p.status.WriteStamp = strings.ToUpper(stamp)
		p.run(1, 1000)
		p.acknowledged = p.status.Offset
		if got := p.run(4, 0); len(got) == 0 || got[len(got)-1].Position.Offset != p.status.Offset {
			t.Errorf("with the stamp %q, a write up to %d stores %v", stamp, p.status.Offset, got)
		}
	}
}

func TestFloorDelaysNothing(t *testing.T) {
	p := newFloorPrimary(t, three)
	p.acknowledged = 100
	p.arbiterErr = context.DeadlineExceeded
	if got := p.run(10, 0); len(got) < 3 || p.Phase != Primary || !p.isIdle() || p.Wait.Why != "" {
		t.Fatalf("attempts %v, phase %d, task %d, why %q", got, p.Phase, p.Task.Kind, p.Wait.Why)
	}
	t.Log("a replica dies while a floor is under way")
	p.now = p.now.Add(floorInterval)
	p.expect("StoreFloor", nil)
	p.at.Hosts[1].Alive = false
	p.status.Replicas = []netip.Addr{addrOf(1)}
	p.expect("WriteTopology", Polled{p.status})
	t.Log("no floor replaces the new group on its way")
	p.now = p.now.Add(floorInterval)
	p.expect("", nil)
}

func TestHoldersFollowTheDataHosts(t *testing.T) {
	p := newFloorPrimary(t, three)
	p.acknowledged = 100
	p.run(4, 0)
	p.at.Hosts = append(p.at.Hosts, Peer{Host: netip.MustParseAddr("10.0.0.0"), Alive: true})
	p.step(nil)
	p.step(p.done(TaskDone{}))
	p.run(4, 0)
	if got := fmt.Sprintf("%04b", p.Lease.Topology.Floor.Holders); got != "0110" {
		t.Errorf("the holders among %v are %s", p.Lease.Topology.DataHosts, got)
	}
}

func TestReplicaIgnoresNewFloors(t *testing.T) {
	n := newNode(t)
	topology := flooredTopology(1)
	n.step(n.done(TaskDone{Token: 6, Topology: topology, Version: 1}))
	topology.Floor.Position.Offset++
	n.at.LeaseVersion = 2
	n.at.SettledTopology = topology
	n.now = n.now.Add(followInterval)
	n.expect("", nil)
	n.at.SettledTopology.Timeline++
	n.now = n.now.Add(followInterval)
	n.expect("ReadTopology", nil)
}
