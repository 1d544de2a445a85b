package sim_test

import (
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/testkit/sim"
)

// The site of a host is known while it is dead, and after a restart during which no table has its records.
func TestSitesAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sites := []string{"fra", "ams", ""}
		c := sim.NewCluster(t, 3).WithSites(30*time.Millisecond, sites...)
		defer c.Stop()
		first := c.Hosts[0]
		expect := func(when string) {
			t.Helper()
			for i, h := range c.Hosts {
				if got := first.Core().View().SiteOf(h.Addr); got != sites[i] {
					t.Errorf("%s: %s is in site %q, expected %q", when, h.Addr, got, sites[i])
				}
			}
		}
		c.Start()
		time.Sleep(time.Minute)
		expect("at first")

		c.Hosts[1].Kill()
		c.Hosts[2].Kill()
		time.Sleep(time.Minute)
		expect("after their death")

		first.Kill()
		first.Start()
		expect("after a restart")
	})
}
