package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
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

// TestDutyStaysWithSilentSuccessor: the network is cut right after a release. The successor may serve, and nothing can ask it.
func TestDutyStaysWithSilentSuccessor(t *testing.T) {
	for seed := range uint64(20) {
		f := newFleet(t, seed, 2, DutyRule{TakeoverAfter: 3 * time.Second, ActivateTimeout: 8 * time.Second, TakesBack: true})
		f.routed = true
		f.run(10 * time.Second)
		f.nodes[0].Healthy, f.nodes[0].absorbed = false, true
		f.cut[[2]int{1, 0}] = true
		f.run(20 * time.Second)
		if !f.nodes[1].vip || f.moves != 2 {
			t.Fatalf("seed %d: %d takeovers\n%s", seed, f.moves, strings.Join(f.log, "\n"))
		}
	}
}
