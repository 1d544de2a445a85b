package failover

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestDutyStalls: takeover-after is 1 s, and no neighbour answers for the VIP. Stalls of the active
// daemon up to 2 s move nothing. A frozen daemon loses the duty after 3 s, a dead or cut off one after 1 s.
func TestDutyStalls(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := newFleet(t, rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 4).Draw(t, "nodes"), DutyRule{TakeoverAfter: time.Second, ActivateTimeout: 8 * time.Second})
		f.routed = true
		f.run(5 * time.Second)
		f.moves = 0
		active := f.nodes[0]
		for range rapid.IntRange(1, 4).Draw(t, "stalls") {
			stall := time.Duration(rapid.IntRange(0, 200).Draw(t, "stall")) * tick
			active.stalled = f.now.Add(stall)
			f.logf("1: stopped for %v", stall)
			f.run(stall + time.Duration(rapid.IntRange(100, 300).Draw(t, "pause"))*tick)
		}
		if wrong := f.settled(); wrong != "" || f.moves > 0 || active.state.Phase != Active {
			t.Fatalf("%d moves after short stalls, %s\n%s", f.moves, wrong, strings.Join(f.log, "\n"))
		}
		limit := time.Second
		fault := rapid.SampledFrom([]string{"frozen", "killed", "cut off"}).Draw(t, "fault")
		switch fault {
		case "frozen":
			active.stalled, limit = f.now.Add(time.Hour), 3*time.Second
		case "killed":
			active.running = false
		case "cut off":
			for _, n := range f.nodes {
				f.cut[[2]int{0, n.id}], f.cut[[2]int{n.id, 0}] = true, true
			}
		}
		f.run(limit + 20*tick + f.rule.TakeoverAfter/4) // for the last heartbeat, which is on its way, the neighbours, and the replies
		if f.moves == 0 {
			t.Fatalf("%s: no takeover after %v\n%s", fault, limit, strings.Join(f.log, "\n"))
		}
	})
}
