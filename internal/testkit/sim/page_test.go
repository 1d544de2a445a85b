package sim_test

import (
	"crypto/rand"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// A cluster with more hosts than are asked at once is known to be well. After the first look, its
// hosts send only the new entries of their journals, and the chronicle is what whole journals give.
func TestPageOfManyHosts(t *testing.T) {
	needs.OnlySoak(t)
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 100)
		c.Start()
		defer c.Stop()
		active, standby, viewer := c.Hosts[0], c.Hosts[1], c.Hosts[len(c.Hosts)-1]
		c.Within(time.Minute, "the first host is active", func() string { return c.Settled(active) })
		if a := viewer.Core().Survey.Assess(t.Context()); a.Verdict().Level != doctor.LevelOK || len(a.Hosts) != len(c.Hosts) {
			t.Errorf("%d hosts, and the verdict is %+v", len(a.Hosts), a.Verdict())
		}
		for range 1000 {
			standby.Core().Journal().Add(journal.Entry{Event: journal.Commanded, Alias: "other", Note: rand.Text()})
		}
		look := func() (chronicle why.Chronicle, bytes int) {
			before := c.Net.Sent(standby.Addr).PacketBytes
			chronicle = viewer.Core().Past.Chronicle(t.Context())
			return chronicle, int(c.Net.Sent(standby.Addr).PacketBytes - before)
		}
		synctest.Wait()
		first, whole := look()
		if again, _ := look(); len(first.Missing) > 0 || again.Made != first.Made {
			t.Errorf("the journals of %v are missing, or a chronicle was made without news", first.Missing)
		}
		active.Break()
		c.Within(time.Minute, "the standby takes over", func() string { return c.Settled(standby) })
		time.Sleep(2 * time.Second) // hosts note what they see a moment later
		second, news := look()
		if t.Logf("a host sent %d bytes at first, and %d after a failover", whole, news); news*5 > whole {
			t.Error("that is not much less")
		}
		fresh := c.Hosts[2].Core().Past.Chronicle(t.Context())
		same := func(a, b why.Stretch) bool { return a.State == b.State && a.Host == b.Host && a.From.Equal(b.From) }
		if got, want := second.Lanes[sim.Service], fresh.Lanes[sim.Service]; !slices.EqualFunc(got, want, same) || got[len(got)-1].Host != "server-02" {
			t.Errorf("from the news: %v\nfrom whole journals: %v", got, want)
		}
	})
}
