package postgres

import (
	"fmt"
	"net/netip"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// TestOnlyProofCounts: data on a higher timeline that no daemon has made do not win. And if a rule fails, confirmed rows stay where they are.
func TestOnlyProofCounts(t *testing.T) {
	t.Parallel()
	const all = "SELECT string_agg(n::text, ',' ORDER BY n) FROM test.numbers"
	c := newCluster(t, 3, 1)
	one, two, three := c.Hosts[0], c.Hosts[1], c.Hosts[2]
	becomes := func(h *servertest.Host, what string, is func(rules.State) bool) {
		t.Helper()
		if err := needs.Poll(func() error {
			if s := h.Runner.State(); !is(s) {
				return fmt.Errorf("%v: not %s: %v, %q, %+v, %+v", h.Addr, what, s, s.Wait.Why, s.Data.Assessment, s.Data.Watermark)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	end := func(h *servertest.Host) {
		h.Stop()
		if err := h.Server.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")

	t.Log("old data get a timeline of their own, as a backup that is restored to its end")
	three.Stop()
	three.Must("SELECT pg_promote()::text")
	rows := one.Confirmed(0, 3)
	becomes(one, "without the third host", func(s rules.State) bool {
		return len(s.Lease.Topology.SyncGroups) == 1 && len(s.Lease.Topology.SyncGroups[0].Hosts) == 2
	})
	end(one)
	c.Cut(0)
	three.Start()
	c.Take(1)
	c.Expect(1, rows, all)
	becomes(three, "out", func(s rules.State) bool { return s.Phase == rules.NeedsOperator && s.AwaitsAdoption() })

	t.Log("a wrong note lets a host take over that lacks confirmed rows")
	rows = append(rows, two.Confirmed(10, 3)...)
	st, err := two.Server.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	becomes(two, "marked", func(s rules.State) bool { return s.Data.Watermark.Confirmed.Compare(st.Position) >= 0 })
	end(two)
	c.Heal()
	c.Cut(1)
	c.Forge(func(n *rules.Topology) { n.SyncGroups = []database.SyncGroup{{Hosts: []netip.Addr{one.Addr}}} })
	one.Start()
	c.Take(0)
	c.Heal()
	two.Start()
	becomes(two, "keeping its data", func(s rules.State) bool { return s.Data.HasOrphanedCommits })
	c.Expect(1, rows, all)
}
