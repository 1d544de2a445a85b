package rules

import (
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/database"
)

type streamStatus bool

const streaming, interrupted streamStatus = true, false

// pollReplica reports the server as a replica of the second host, and returns the effects.
func (n *node) pollReplica(stream streamStatus) string {
	status := database.Status{History: historyOf(3, 100), SystemID: "s", Up: true, Source: addrOf(1), SourceTimeline: 3}
	status.Streaming = bool(stream)
	return n.step(Polled{status})
}

// pass lets time pass, and returns the effects.
func (n *node) pass(d time.Duration) string {
	n.now = n.now.Add(d)
	return n.step(nil)
}

// deadPrimary returns a host whose server has just ended as the primary.
func deadPrimary(t *testing.T) *node {
	n := primaryOf(t)
	n.expect("Outcome", Polled{database.Status{SystemID: "s"}})
	return n
}

// A dead primary stays unhealthy while other hosts can take over, even if its server is back.
func TestDeadPrimaryStartsAgain(t *testing.T) {
	n := deadPrimary(t)
	n.pollReplica(interrupted)
	if got := n.pass(restartDelay - time.Millisecond); strings.Contains(got, "RetryDuty") || n.Health() == nil {
		t.Errorf("other hosts do not go first: effects %q, health %v", got, n.Health())
	}
	if got := n.pass(time.Millisecond); !strings.Contains(got, "RetryDuty") || n.Health() != nil {
		t.Errorf("no host has taken over: effects %q, health %v", got, n.Health())
	}
}

func TestReplacedPrimaryDoesNotStartAgain(t *testing.T) {
	n := deadPrimary(t)
	n.step(TransitionStarted{})
	if got := n.pass(restartDelay); strings.Contains(got, "RetryDuty") {
		t.Errorf("the duty has moved: %s", got)
	}
}

// The runner can deliver the end of the last primary after the duty has begun its next transition.
func TestTakeoverEndsOutage(t *testing.T) {
	n := deadPrimary(t)
	n.pollReplica(interrupted)
	n.step(Take{Token: 9, Topology: n.Lease.Topology, TransitionID: 2})
	if err := n.Health(); err != nil {
		t.Errorf("the host that takes over is unhealthy: %v", err)
	}
}

// A takeover fails before the stream breaks. Other hosts have to go first then, or this host would
// try again without a pause. It is forgiven when it receives data again.
func TestFailureIsForgivenAfterRepair(t *testing.T) {
	n := newNode(t)
	n.expect("Outcome", TakeFailed{TransitionID: 1, Err: errors.New("no lease")})
	for i, c := range []struct {
		stream   streamStatus
		forgives bool
	}{{streaming, false}, {interrupted, false}, {streaming, true}, {interrupted, false}, {streaming, false}} {
		if got := n.pollReplica(c.stream); strings.Contains(got, "Forgive") != c.forgives {
			t.Errorf("poll %d: %q", i, got)
		}
	}
}

func TestHostDefersOnlyIfItCanNeverFetch(t *testing.T) {
	// sameOffset has a transaction that this host lacks, and lacks one of this host.
	sameOffset := reportOf(3, 100)
	sameOffset.GTIDSet, sameOffset.KnowsLineage = "0-2-100", true
	for name, c := range map[string]struct {
		source database.PositionReport
		err    error
		defers bool
	}{
		"it never fetches":        {reportOf(3, 120), database.ErrSourceGoesFirst, true},
		"a retry can succeed":     {reportOf(3, 120), errors.New("connection reset"), false},
		"the source is not ahead": {sameOffset, database.ErrSourceGoesFirst, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := taking(t, three)
			n.Data.HaltedAt.GTIDSet = "0-1-100"
			n.step(PositionReceived{addrOf(1), 7, c.source})
			n.expect("Fetch", PositionReceived{addrOf(2), 7, reportOf(3, 90)})
			_, effects := Step(Config{Self: addrOf(0), Synchronous: 1}, n.State, n.now, n.at, n.done(TaskDone{Err: c.err}))
			request, _ := effects[0].(HaltAndReport)
			if defers := request.Defers && request.Host == addrOf(1); defers != c.defers {
				t.Errorf("effects %+v", effects)
			}
		})
	}
}

// In an idle database, all hosts have the same position.
func TestUnprovenHostDefersToEqualHosts(t *testing.T) {
	for _, c := range []struct {
		first, second uint64 // the offsets of the other hosts; this one has 100
		want          []netip.Addr
	}{
		{100, 100, []netip.Addr{addrOf(1), addrOf(2)}},
		{120, 120, []netip.Addr{addrOf(1), addrOf(2)}},
		{100, 120, []netip.Addr{addrOf(2)}},
		{90, 90, nil},
	} {
		n := taking(t, three)
		n.Server.LostTransactions = true
		n.step(reportFrom(1, reportOf(3, c.first)))
		_, effects := Step(Config{Self: addrOf(0), Synchronous: 1}, n.State, n.now, n.at, reportFrom(2, reportOf(3, c.second)))
		var told []netip.Addr
		for _, e := range effects {
			if request, _ := e.(HaltAndReport); request.Defers {
				told = append(told, request.Host)
			}
		}
		if !slices.Equal(told, c.want) {
			t.Errorf("%+v: told %v", c, told)
		}
	}
}

func TestFailureIsForgivenWhenAnotherHostDefers(t *testing.T) {
	n := newNode(t)
	n.expect("Outcome", TakeFailed{TransitionID: 1, Err: errors.New("no lease")})
	for i, c := range []struct {
		token            uint64
		defers, forgives bool
	}{{8, false, false}, {7, true, false}, {8, true, true}, {8, true, false}} {
		got := n.step(HaltRequested{Request: 1, Token: c.token, SystemID: "s", Defers: c.defers})
		if strings.Contains(got, "Forgive") != c.forgives {
			t.Errorf("request %d: %q", i, got)
		}
	}
}

// The duty hears of a failure, and gets its second attempt, even if no poll ever succeeds.
func TestTakeFailsWithoutStatus(t *testing.T) {
	n := &node{T: t, now: time.Unix(1e9, 0)}
	n.expect("Outcome", TakeFailed{Err: errors.New("no lease")})
	if got := n.pass(restartDelay); got != "RetryDuty" {
		t.Errorf("effects %q", got)
	}
}

// The success of a takeover must not end the release that has replaced it: on-inactivate would run
// while the server accepts writes.
func TestOutcomeNamesItsTransition(t *testing.T) {
	n := primaryOf(t)
	n.expect("Stop", Leave{Planned: true, TransitionID: 5})
	_, effects := Step(Config{Self: addrOf(0)}, n.State, n.now, n.at, n.done(TaskDone{}))
	if want := (Outcome{TransitionID: 5}); !reflect.DeepEqual(effects[0], want) {
		t.Errorf("effects %+v", effects)
	}
}

func TestNewLeaseIsTakenOnce(t *testing.T) {
	n := primaryOf(t)
	n.at.LeaseToken = n.Lease.Token
	n.expect("", nil)
	n.at.LeaseToken++
	n.expect("Retake", nil)
	n.expect("", nil)
}

func TestReleaseIsPlannedUnlessForced(t *testing.T) {
	for _, c := range []struct {
		release Release
		want    Leave
	}{
		{Release{Reason: failover.ReasonManual}, Leave{Planned: true}},
		{Release{Reason: failover.ReasonManual, AliasRemoved: true}, Leave{Planned: true, Final: true}},
		{Release{Reason: failover.ReasonShutdown}, Leave{Planned: true, Final: true}},
		{Release{Reason: failover.ReasonConflict}, Leave{}},
		{Release{Reason: failover.ReasonFailover}, Leave{}},
		{Release{Reason: failover.ReasonFailover, Why: cause.Undelivered.By(addrOf(0))}, Leave{Planned: true}},
	} {
		if got := c.release.Leave(0); got != c.want {
			t.Errorf("%+v: %+v", c.release, got)
		}
	}
}

// An operator has given up hosts that do not respond, and this host follows a primary after all. A
// promotion without lost hosts stays: the host follows the primary until it is promoted.
func TestLossIsOver(t *testing.T) {
	for _, lost := range [][]netip.Addr{{addrOf(2)}, nil} {
		n := newNode(t)
		n.step(PromotionOrdered{Lost: lost})
		n.pollReplica(streaming)
		n.pollReplica(interrupted)
		if !n.Orders.Promotion.isValid(n.now) {
			t.Errorf("lost %v: the order has ended before the takeover", lost)
		}
		n.step(LossAccepted{})
		n.pollReplica(streaming)
		if stays := n.Orders.Promotion.isValid(n.now); stays != (lost == nil) || n.Orders.AcceptLoss {
			t.Errorf("lost %v: it follows a primary again, with the orders %+v", lost, n.Orders)
		}
	}
}

// After a minute, a takeover waits for the lost hosts again.
func TestPromotionExpires(t *testing.T) {
	n := newNode(t)
	n.step(PromotionOrdered{Lost: three.Hosts[1:]})
	n.pollReplica(interrupted)
	n.at.Hosts = nil
	n.pass(promotionTimeout)
	n.step(Take{Token: 7, Topology: topologyOf(1, 5, 6, three)})
	n.expect("", n.done(TaskDone{Report: reportOf(3, 100)}))
}
