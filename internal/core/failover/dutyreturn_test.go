package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"murakumo/internal/core/cause"
)

// TestDutyOutlastsWrongCheck: the check begins to fail on all nodes within a moment. One
// node keeps the VIP, and the first one that recovers gets it.
func TestDutyOutlastsWrongCheck(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rule := DutyRule{TakeoverAfter: 3 * time.Second, ActivateTimeout: 8 * time.Second, TakesBack: true}
		f := newFleet(t, rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 4).Draw(t, "nodes"), rule)
		turn := func(n *modelNode, healthy bool) {
			n.Healthy, n.absorbed = healthy, true
			f.logf("%d: healthy %v", n.id+1, healthy)
			f.send(n)
		}
		f.run(10 * time.Second)
		for _, n := range rapid.Permutation(f.nodes).Draw(t, "order") {
			turn(n, false)
			f.run(time.Duration(rapid.IntRange(0, 20).Draw(t, "delay")) * tick)
		}
		f.run(4 * time.Second)
		if !slices.ContainsFunc(f.nodes, func(n *modelNode) bool { return n.vip }) || f.longest > 0 {
			t.Fatalf("no node has the VIP, or two had it for %v\n%s", f.longest, strings.Join(f.log, "\n"))
		}
		turn(rapid.SampledFrom(f.nodes).Draw(t, "recovers"), true)
		f.run(4 * time.Second)
		if wrong := f.settled(); wrong != "" {
			t.Fatalf("%s\n%s", wrong, strings.Join(f.log, "\n"))
		}
	})
}

// TestDutyTakesBack: the check fails on the active node and on the second one at once. No node can ask for the VIP.
func TestDutyTakesBack(t *testing.T) {
	fail := func(f *fleet, ids ...int) {
		for _, id := range ids {
			f.nodes[id].Healthy, f.nodes[id].absorbed = false, true
		}
	}
	for name, c := range map[string]struct {
		play    func(f *fleet)
		holders []int
	}{
		"the third one takes over unheard": {holders: []int{2}, play: func(f *fleet) {
			f.cut[[2]int{2, 0}] = true
			fail(f, 0, 1)
		}},
		"the third one is far, takes over unheard, and gossip misses it": {holders: []int{2}, play: func(f *fleet) {
			first, third := f.nodes[0], f.nodes[2]
			third.far = true
			f.run(2 * time.Second)
			f.cut[[2]int{2, 0}] = true
			fail(f, 0, 1)
			f.run(5 * time.Second)
			i := slices.IndexFunc(first.known, func(c Candidate) bool { return c.Owner == third.Owner })
			first.known[i].Alive = false
		}},
		"the third one takes over, fails, and falls silent": {holders: []int{2}, play: func(f *fleet) {
			fail(f, 0, 1)
			f.run(2 * time.Second)
			fail(f, 2)
			f.run(2 * time.Second)
			f.cut[[2]int{2, 0}] = true
		}},
		"the third one takes over, and releases in vain, too": {holders: []int{2}, play: func(f *fleet) {
			fail(f, 0, 1)
			f.run(2 * time.Second)
			f.nodes[1].Healthy = true
			f.run(2 * time.Second)
			fail(f, 1, 2)
		}},
		"a newer record of the third one does not arrive": {play: func(f *fleet) {
			f.nodes[2].Stale = true
			fail(f, 0, 1, 2)
		}},
		"the third one has long been dead": {holders: []int{0}, play: func(f *fleet) {
			f.nodes[2].running = false
			f.run(10 * time.Second)
			fail(f, 0, 1)
		}},
		"the third one was active in a partition": {holders: []int{0}, play: func(f *fleet) {
			third := f.nodes[2]
			third.Number, third.Activated, third.Acted = 900, 899, 900
			f.run(2 * time.Second)
			fail(f, 0, 1, 2)
		}},
		"the third one recovers unheard": {holders: []int{2}, play: func(f *fleet) {
			fail(f, 2)
			f.run(3 * time.Second)
			f.cut[[2]int{2, 0}], f.nodes[2].Healthy = true, true
			f.run(700 * time.Millisecond)
			fail(f, 0, 1)
		}},
		"the second one recovers unheard during a freeze": {holders: []int{1}, play: func(f *fleet) {
			f.nodes[0].frozen = true
			fail(f, 0, 1, 2)
			f.run(time.Second)
			f.cut[[2]int{1, 0}], f.nodes[1].Healthy = true, true
			f.run(5 * time.Second)
			f.nodes[0].frozen = false
		}},
		"the third one was gone, is heard for a moment, and takes over unheard": {holders: []int{2}, play: func(f *fleet) {
			fail(f, 2)
			f.cut[[2]int{2, 0}] = true
			f.run(10 * time.Second)
			f.nodes[0].frozen, f.cut[[2]int{2, 0}] = true, false
			fail(f, 0, 1)
			f.run(2 * time.Second)
			f.cut[[2]int{2, 0}], f.nodes[2].Healthy = true, true
			f.run(5 * time.Second)
			f.nodes[0].frozen = false
		}},
		"a freeze lasts too long": {play: func(f *fleet) {
			f.nodes[0].frozen = true
			fail(f, 0, 1, 2)
			f.run(f.rule.takeBackWithin())
			f.nodes[0].frozen = false
		}},
		"the duty has moved in circles, and a node recovers": {holders: []int{1}, play: func(f *fleet) {
			f.nodes[0].state.Circles = 1
			fail(f, 0, 1, 2)
			f.run(3 * time.Second)
			f.nodes[1].Healthy = true
		}},
	} {
		for seed := range uint64(20) {
			f := newFleet(t, seed, 3, DutyRule{TakeoverAfter: 3 * time.Second, ActivateTimeout: 8 * time.Second, TakesBack: true})
			f.routed = true
			f.run(10 * time.Second)
			c.play(f)
			f.run(15 * time.Second)
			for _, n := range f.nodes {
				hasWrongReason := n.state.Why.Is(cause.TakenBack) && n.state.Reason != ReasonFailover
				if n.vip != slices.Contains(c.holders, n.id) || f.longest > 0 || hasWrongReason {
					t.Fatalf("%s, seed %d: %d has the VIP: %v; two had it for %v\n%s", name, seed, n.id+1, n.vip, f.longest, strings.Join(f.log, "\n"))
				}
			}
		}
	}
}

// TestDutyAwaitsRareHeartbeats: the third node has failed before, and repeats that only every 12 s.
func TestDutyAwaitsRareHeartbeats(t *testing.T) {
	f := newFleet(t, 1, 3, DutyRule{TakeoverAfter: 2 * time.Minute, ActivateTimeout: 8 * time.Second, TakesBack: true})
	first, second, third := f.nodes[0], f.nodes[1], f.nodes[2]
	third.Healthy = false
	f.run(5 * time.Minute)
	f.send(third)
	f.run(100 * time.Millisecond)
	first.Healthy, first.absorbed, second.Healthy = false, true, false
	f.run(5 * time.Second)
	if pause := first.state.Wake.Sub(f.now); first.vip || pause > takeBackLook {
		t.Errorf("it has the VIP: %v; its next step is in %v", first.vip, pause)
	}
	f.run(20 * time.Second)
	if !first.vip {
		t.Errorf("no node has the VIP\n%s", strings.Join(f.log, "\n"))
	}
}
