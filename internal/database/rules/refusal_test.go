package rules

import (
	"testing"

	"murakumo/internal/database"
)

// TestAdoptTwice: a second order does nothing on a primary, also if its data were restored once. Otherwise, a later takeover would accept a loss.
func TestAdoptTwice(t *testing.T) {
	restored := database.Status{Restored: true}
	for _, c := range []struct {
		state State
		want  bool
	}{
		{State{Phase: Primary, Lease: LeaseState{Token: 7}, Server: restored}, true},
		{State{Phase: TakingOver, Lease: LeaseState{Token: 7}}, true},
		{State{Phase: TakingOver, Lease: LeaseState{Token: 7}, Server: restored}, false},
		{State{}, false},
	} {
		if got := c.state.IsAdoptedHere(); got != c.want {
			t.Errorf("%v with a lease: %v, restored: %v: %v", c.state, c.state.Lease.Token != 0, c.state.Server.Restored, got)
		}
	}
}

// TestPromoteNeedsData: an order that cannot succeed must not recover the arbiter first.
func TestPromoteNeedsData(t *testing.T) {
	for _, c := range []struct {
		server  database.Status
		refused bool
	}{
		{database.Status{SystemID: "7", Up: true}, false},
		{database.Status{SystemID: "7", Up: true, Restored: true}, true},
		{database.Status{SystemID: "8", Up: true}, true},
	} {
		s := State{Polls: PollState{HasStatus: true}, Data: DataState{SystemID: "7"}, Server: c.server}
		if got := s.RefusePromotion(); (got != NoRefusal) != c.refused {
			t.Errorf("%+v: %v", c.server, got)
		}
	}
}

// A loss is accepted only for a takeover that waits: otherwise the order would hold for a later one.
func TestLossNeedsWaitingTakeover(t *testing.T) {
	n := taking(t, three)
	if got := n.RefuseAcceptLoss(); got != RefusedNothingToLose {
		t.Errorf("before the takeover lacks a report: %d", got)
	}
	n.pass(asyncReportWait)
	if got := n.RefuseAcceptLoss(); got != NoRefusal {
		t.Errorf("while it waits for %v: %d", n.Wait.Missing, got)
	}
	n.Server.Up = false
	if got, missing := n.RefuseAcceptLoss(), n.Summary(Config{}).Missing; got != RefusedStopped || missing != nil {
		t.Errorf("after the end of its server: %d, and it tells that it waits for %v", got, missing)
	}
}

func TestPrimaryIsNotRebuilt(t *testing.T) {
	if got := primaryOf(t).RefuseRebuild(); got != RefusedPrimary {
		t.Errorf("on the primary: %d", got)
	}
	if got := newNode(t).RefuseRebuild(); got != NoRefusal {
		t.Errorf("on a replica: %d", got)
	}
}

// A replica must not become a second source of the database.
func TestDataAreAdoptedOnce(t *testing.T) {
	if got := newNode(t).RefuseAdopt(Config{}); got != RefusedAdopted {
		t.Errorf("refusal %d", got)
	}
}
