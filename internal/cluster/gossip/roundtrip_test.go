package gossip

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
)

const tripEvery = 300 * time.Millisecond

// tripNodes returns nodes that ask each other for heartbeats.
func tripNodes(n int) (all []*heartbeats) {
	for i := range n {
		all = append(all, newHeartbeats(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), time.Now()))
	}
	for _, h := range all {
		to := map[catalog.Owner]time.Duration{}
		for _, other := range all {
			to[other.self] = tripEvery
		}
		delete(to, h.self)
		h.set(to, time.Now())
	}
	return all
}

// beatOf returns the next heartbeat, as it arrives.
func beatOf(t *testing.T, from, to *heartbeats) heartbeat {
	t.Helper()
	from.receivers(time.Now())
	sent := from.next(to.self, catalog.New(catalog.Options{Self: from.self, Version: 7}).View().Own(), time.Now())
	b, err := decodeHeartbeat(sent.encode()[len(heartbeatHeader):])
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// beatFor sends heartbeats along paths, each from its first node to its second.
func beatFor(t *testing.T, d time.Duration, paths ...[2]*heartbeats) {
	t.Helper()
	for range d / tripEvery {
		time.Sleep(tripEvery)
		for _, p := range paths {
			p[1].receive(beatOf(t, p[0], p[1]), time.Now())
		}
	}
}

func proofAge(at, of *heartbeats) time.Duration { return time.Since(at.life(of.self).Proved) }

// TestDeafNodeProvesNothing: its heartbeats arrive, and show that it works only while it hears some node.
func TestDeafNodeProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := tripNodes(3)
		a, b, c := n[0], n[1], n[2]
		beatFor(t, 3*time.Second, [2]*heartbeats{a, b}, [2]*heartbeats{b, a})
		if age := proofAge(a, b); age > 0 {
			t.Errorf("with round trips, the proof is %v old", age)
		}
		beatFor(t, 6*time.Second, [2]*heartbeats{b, a})
		if age := proofAge(a, b); age < 6*time.Second-echoWithin*tripEvery {
			t.Errorf("of a deaf node, the proof is %v old", age)
		}
		beatFor(t, 3*time.Second, [2]*heartbeats{c, b}, [2]*heartbeats{b, c}, [2]*heartbeats{b, a})
		if sender, third := proofAge(a, b), proofAge(a, c); max(sender, third) > tripEvery {
			t.Errorf("with round trips between two others, the proofs are %v and %v old", sender, third)
		}
	})
}

// TestHeartbeatThatWaited: it proves nothing new to a node that stood still, and that node has the least company.
func TestHeartbeatThatWaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := tripNodes(2)
		a, b := n[0], n[1]
		beatFor(t, 6*time.Second, [2]*heartbeats{a, b}, [2]*heartbeats{b, a})
		if got := a.life(b.self); got.Company != stoodStill+2 || got.Echoed != 7 {
			t.Errorf("after steady round trips: %+v", got)
		}
		waited := beatOf(t, b, a)
		time.Sleep(6 * time.Second)
		a.receive(waited, time.Now())
		if age := proofAge(a, b); age < 5*time.Second {
			t.Errorf("the proof is %v old", age)
		}
		if first := beatOf(t, a, b); first.company != stoodStill {
			t.Errorf("its first heartbeat is %+v", first)
		}
	})
}

// TestVouchersOnlyWhileLate: a member that is no candidate gets heartbeats only during a cut, and does not seem deaf afterwards.
func TestVouchersOnlyWhileLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := tripNodes(2)
		a, b, member := n[0], n[1], newHeartbeats(netip.MustParseAddr("10.0.0.3"), time.Now())
		cat := catalog.New(catalog.Options{Self: a.self})
		cat.SetStatus(b.self, catalog.Alive, time.Now())
		cat.SetStatus(member.self, catalog.Alive, time.Now())
		isAskedAfter := func(paths ...[2]*heartbeats) bool {
			beatFor(t, time.Second, paths...)
			a.askVouchers(cat.View(), time.Now())
			return a.to[member.self] != nil
		}
		ab, ba, toMember, fromMember := [2]*heartbeats{a, b}, [2]*heartbeats{b, a}, [2]*heartbeats{a, member}, [2]*heartbeats{member, a}
		if isAskedAfter(ab, ba) {
			t.Error("it is asked while all is well")
		}
		if !isAskedAfter() {
			t.Error("it is not asked during the cut")
		}
		if isAskedAfter(ab, ba, toMember, fromMember) {
			t.Error("it is asked after the cut")
		}
		beatFor(t, 6*time.Second, fromMember)
		if a.hears(member.self, time.Now()) && !a.life(member.self).HearsUs {
			t.Error("its further answers show it as deaf")
		}
	})
}
