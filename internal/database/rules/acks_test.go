package rules

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/database"
)

// afterPowerFailure returns the report of a replica that may have lost commits that it acknowledged.
func afterPowerFailure(offset uint64) database.PositionReport {
	r := reportOf(3, offset)
	r.Unproven = true
	r.UnprovenAcks = true
	return r
}

// takingAfterPowerFailure returns such a replica while it takes over. It has halted at offset 100.
func takingAfterPowerFailure(t *testing.T, take Take) *node {
	n := newNode(t)
	n.step(take)
	own := reportOf(3, 100)
	own.UnprovenAcks = true
	n.expect("", n.done(TaskDone{Report: own}))
	return n
}

func reportFrom(host int, r database.PositionReport) PositionReceived {
	return PositionReceived{Host: addrOf(host), Token: 7, PositionReport: r}
}

// TestUnprovenAcksWaitForThePrimary: all hosts have lost their power, and the primary boots last.
func TestUnprovenAcksWaitForThePrimary(t *testing.T) {
	n := takingAfterPowerFailure(t, Take{Token: 7, Topology: topologyOf(1, 3, 6, three)})
	n.expect("", reportFrom(2, afterPowerFailure(90)))
	n.now = n.now.Add(extraReportWait + explainAfter)
	n.expect("HaltAndReport HaltAndReport", nil)
	if why := n.Wait.Why; !strings.Contains(why, "power failure") || !strings.Contains(why, "waits for 10.0.0.2") {
		t.Errorf("the reason is %q", why)
	}
	setBack := reportOf(3, 95)
	setBack.Unproven = true
	n.expect("", reportFrom(1, setBack))
	n.expect("Fetch", reportFrom(1, reportOf(3, 120)))
	fetched := reportOf(3, 120)
	fetched.UnprovenAcks = true
	n.expect("WriteTopology", n.done(TaskDone{Report: fetched}))
	if stored := n.Task.Topology; stored.Lineage.Loss == stored.Timeline {
		t.Errorf("the topology gives commits up: %+v", stored)
	}
}

// TestLastPrimaryAfterPowerFailure: its daemon has just started, and no replica is intact.
func TestLastPrimaryAfterPowerFailure(t *testing.T) {
	for offset, want := range map[uint64]string{90: "WriteTopology", 110: "Fetch"} { // 110: the primary was set back
		n := newNode(t)
		n.at.Hosts[1].Alive = false
		n.step(Take{Token: 7, Topology: topologyOf(0, 3, 6, three)})
		n.expect("", n.done(TaskDone{Report: reportOf(3, 100)}))
		n.expect(want, reportFrom(1, afterPowerFailure(offset)))
	}
}

// TestUnprovenAcksInDoubt: the arbiter was recovered, so any host can have been the last primary.
func TestUnprovenAcksInDoubt(t *testing.T) {
	pair := database.SyncGroup{Hosts: []netip.Addr{addrOf(0), addrOf(1)}, Acks: 1}
	n := takingAfterPowerFailure(t, Take{Token: 7, Topology: topologyOf(1, 3, 6, pair), Doubtful: true})
	n.expect("", reportFrom(1, afterPowerFailure(90)))
	n.expect("WriteTopology", reportFrom(2, reportOf(3, 100)))
}

// TestReportOfUnprovenAcks: a host of an earlier release sees only that the data do not count.
func TestReportOfUnprovenAcks(t *testing.T) {
	for _, alsoLost := range []bool{false, true} {
		n := newNode(t)
		n.step(HaltRequested{Request: 1, Token: 7, SystemID: "s"})
		own := reportOf(3, 100)
		own.UnprovenAcks = true
		own.LostTransactions = alsoLost
		n.step(n.done(TaskDone{Report: own}))
		sent := (&step{State: n.State, cfg: Config{Self: addrOf(0), Synchronous: 1}}).ownReport()
		if !sent.Unproven || sent.Offset != 100 || sent.HasAllItSynced() == alsoLost {
			t.Errorf("with lost transactions %v, it reports %+v", alsoLost, sent)
		}
	}
}
