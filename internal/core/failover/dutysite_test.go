package failover

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"murakumo/internal/core/catalog"
)

// place gives each node one of these sites, or none of them any.
func (f *fleet) place(t *rapid.T, sites ...string) {
	if rapid.Bool().Draw(t, "without sites") {
		return
	}
	for _, n := range f.nodes {
		n.Site = rapid.SampledFrom(sites).Draw(t, "site")
	}
}

// TestDutyStaysInItsSite: the active node fails again and again. Each time there is one takeover, by the best node of its site, or else
// by the best of all. With preempt, or beside a node without a site, priorities count first.
func TestDutyStaysInItsSite(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := newFleet(t, rapid.Uint64().Draw(t, "seed"), rapid.IntRange(3, 5).Draw(t, "nodes"), DutyRule{TakeoverAfter: 3 * time.Second, ActivateTimeout: 8 * time.Second})
		f.rule.Preempt = rapid.SampledFrom([]time.Duration{0, 2 * time.Second}).Draw(t, "preempt")
		f.place(t, "fra", "fra", "fra", "ams", "ams", "ams", "par", "")
		sitesCount := !slices.ContainsFunc(f.nodes, func(n *modelNode) bool { return n.Site == "" })
		f.run(10 * time.Second)
		active, standbys := f.nodes[0], slices.Clone(f.nodes[1:])
		for len(standbys) > 0 {
			want := slices.MinFunc(standbys, func(a, b *modelNode) int {
				bySite := compareBool(sitesCount && a.Site == active.Site, sitesCount && b.Site == active.Site)
				if f.rule.Preempt > 0 {
					return cmp.Or(cmp.Compare(a.Priority, b.Priority), bySite)
				}
				return cmp.Or(bySite, cmp.Compare(a.Priority, b.Priority))
			})
			if f.moves = 0; rapid.Bool().Draw(t, "dies") {
				active.running, active.vip = false, false
			} else {
				active.Healthy, active.absorbed = false, true
			}
			f.run(10 * time.Second)
			if wrong := f.settled(); wrong != "" || f.moves != 1 || !want.vip || f.longest > 0 {
				t.Fatalf("%d takeovers, want one by %d; %s\n%s", f.moves, want.id+1, wrong, strings.Join(f.log, "\n"))
			}
			active, standbys = want, slices.DeleteFunc(standbys, func(n *modelNode) bool { return n == want })
		}
	})
}

// TestDutyIsNotPreemptedInVain: only the file of the active node has preempt, so the master in another site would not go first.
func TestDutyIsNotPreemptedInVain(t *testing.T) {
	now := time.Now()
	d := dutyStep{now: now, rule: DutyRule{TakeoverAfter: time.Second}, at: Situation{ability: ability{Priority: catalog.Backup}}}
	for away, want := range map[catalog.Away]bool{catalog.AfterEquals: true, catalog.AfterAll: false} {
		if got := d.couldPreempt(Candidate{Single: true, Healthy: true, Priority: catalog.Master, Heartbeat: now, Away: away}); got != want {
			t.Errorf("away %d: the master preempts: %t", away, got)
		}
	}
}
