package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// TestUnitsOnSlowHost: the looks at the units leave most of the time to other work, and still find a unit that dies.
func TestUnitsOnSlowHost(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].EditUnit("disk", func(u *sim.Unit) { u.ShowTakes, u.Shown = time.Second, 0 })
		time.Sleep(time.Minute)
		c.Hosts[0].EditUnit("disk", func(u *sim.Unit) {
			if u.Shown > 13 {
				t.Errorf("the daemon has kept systemd busy for %d s of a minute", u.Shown)
			}
		})
		c.Hosts[0].EditUnit("server", kill)
		time.Sleep(8 * time.Second)
		wantStory(t, c, "1 starts server at the VIP")
		return c.Hosts[0]
	})
}

// TestUnitsStopOrderIsRetried: a host that was too busy during its takeover still gets an orderly shutdown.
func TestUnitsStopOrderIsRetried(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].EditUnit("disk", func(u *sim.Unit) { u.OrderFails = 1 })
		c.Hosts[0].Shutdown()
		time.Sleep(3 * time.Minute)
		for _, name := range sim.Units {
			c.Hosts[1].EditUnit(name, func(u *sim.Unit) {
				if u.Ordered != 1 {
					t.Errorf("the stop of %s was ordered %d times, want once", name, u.Ordered)
				}
			})
		}
		return c.Hosts[1]
	})
}

// Most of this outage is the start, beside two ready standbys.
func TestSlowStartAfterDeath(t *testing.T) {
	tellNight(t, unitsSetup, func(n *night, active *sim.Host) {
		active.EditUnit("server", func(u *sim.Unit) { kill(u); u.StartTakes = 25 * time.Second })
		time.Sleep(15 * time.Second)
		wantInWhy(n.t, n.Hosts[1], "server is still starting", "mrkmctl move "+sim.Service)
		time.Sleep(30 * time.Second)
		wantWords(n.t, n.historyOn(n.Hosts[1]), "1 outage", "no standby takes over during a start")
	})
}
