package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/host/systemd"
	"murakumo/internal/testkit/sim"
)

// mayStartOnlyOn waits until the gates of one host are open, and all others closed. nil: none is open.
func mayStartOnlyOn(c *sim.Cluster, want *sim.Host) {
	c.Within(10*time.Second, "the gates follow the service", func() string {
		for _, h := range c.Hosts {
			for _, unit := range sim.Units {
				if may := h.MayStart(unit); may != (h == want) {
					return fmt.Sprintf("%s may start on %v: %v", unit, h.Addr, may)
				}
			}
		}
		return ""
	})
}

func mountByHand(h *sim.Host) { h.EditUnit("mount", func(u *sim.Unit) { u.State = systemd.Running }) }

// TestGateFollowsService: the gates close before the first stop, and open only on the next host.
func TestGateFollowsService(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		mayStartOnlyOn(c, c.Hosts[0])
		c.Hosts[0].EditUnit("server", func(u *sim.Unit) { u.StopTakes = 20 * time.Second })
		c.Hosts[0].Break()
		time.Sleep(10 * time.Second)
		mayStartOnlyOn(c, nil)
		time.Sleep(20 * time.Second)
		mayStartOnlyOn(c, c.Hosts[1])
		c.Hosts[0].Mend()
		return c.Hosts[1]
	})
}

// TestGateArrives: an upgrade gives the units of the active host their gates, and leaves them open.
func TestGateArrives(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts {
			h.Pause()
			h.RemoveGates()
			h.Start()
			time.Sleep(10 * time.Second)
		}
		mayStartOnlyOn(c, c.Hosts[0])
		wantStory(t, c)
		return c.Hosts[0]
	})
}

// TestGateLeavesWithUnits: a unit that the file no longer has is the operator's again.
func TestGateLeavesWithUnits(t *testing.T) {
	for way, reread := range rereads {
		t.Run(way, func(t *testing.T) {
			withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
				standby := c.Hosts[2]
				for _, left := range [][]string{sim.Units[1:], nil} {
					standby.Edit(func(cfg *config.Config) { cfg.Duties[0].Units = left })
					reread(t, standby)
					time.Sleep(10 * time.Second)
					for _, unit := range sim.Units {
						if may := standby.MayStart(unit); may == slices.Contains(left, unit) {
							t.Errorf("with the units %v, %s may start: %v", left, unit, may)
						}
					}
				}
				standby.Edit(func(cfg *config.Config) { cfg.Duties[0].Units = sim.Units })
				reread(t, standby)
				return c.Hosts[0]
			})
		})
	}
}

// TestStrayIsStopped: a standby unmounts what somebody has mounted there, and says so.
func TestStrayIsStopped(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		mountByHand(c.Hosts[1])
		time.Sleep(5 * time.Second)
		wantStory(t, c, "2 stops mount")
		wantInWhy(t, c.Hosts[0], "the unit mount of", "was found running on")
		return c.Hosts[0]
	})
}

// TestStrayIsNotAdopted: a takeover that comes before the standby has seen a stray starts that unit again.
func TestStrayIsNotAdopted(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		time.Sleep(time.Second) // between two looks
		next.EditUnit("disk", func(u *sim.Unit) { u.State = systemd.Running })
		mountByHand(next)
		c.Hosts[0].Shutdown()
		time.Sleep(10 * time.Second)
		wantStory(t, c, stops(1), "2 stops mount, 2 stops disk", starts(2))
		c.Hosts[0].Start()
		return next
	})
}

// TestStrayThatStays: a standby whose stray does not stop takes nothing over, also with another daemon.
func TestStrayThatStays(t *testing.T) {
	for way, reread := range rereads {
		t.Run(way, func(t *testing.T) {
			oneActiveWith(t, func(c *sim.Cluster) { c.Exclusive(); c.WithUnits(true) }, func(t *testing.T, c *sim.Cluster) *sim.Host {
				busyFor(c.Hosts[1], 40*time.Second)
				mountByHand(c.Hosts[1])
				reread(t, c.Hosts[1])
				time.Sleep(20 * time.Second)
				wantInWhy(t, c.Hosts[0], "which is not active, and does not stop: target is busy")
				c.Hosts[0].Shutdown()
				c.Within(3*time.Second, "the third host takes over", func() string { return c.Acts(c.Hosts[2]) })
				c.Within(time.Minute, "the stray is stopped", func() string { return runsOn(c, c.Hosts[2]) })
				wantResets(t, c, 0, 0, 0)
				c.Hosts[0].Start()
				return c.Hosts[2]
			})
		})
	}
}

// TestGateOfPulledInMount: a disk that only a dependency names has the gate of its server, also after a move.
func TestGateOfPulledInMount(t *testing.T) {
	withDisk(t, true, pulledInMount, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].Break()
		time.Sleep(3 * time.Minute)
		c.Hosts[0].Mend()
		for _, h := range c.Hosts {
			if may := h.MayStart("srv.mount"); may != (h == c.Hosts[1]) {
				t.Errorf("the mount may start on %v: %v", h.Addr, may)
			}
		}
		c.UnitStory()
		c.Hosts[2].EditUnit("srv.mount", func(u *sim.Unit) { u.State = systemd.Running })
		time.Sleep(5 * time.Second)
		wantStory(t, c, "3 stops srv.mount")
		return c.Hosts[1]
	})
}

// TestGateOpenedByHand: the daemon leaves such units to the operator, and warns until the gate is closed.
func TestGateOpenedByHand(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[1]
		h.OpenGatesByHand()
		mountByHand(h)
		h.Shutdown()
		h.Start()
		time.Sleep(time.Minute)
		wantStory(t, c)
		wantInWhy(t, c.Hosts[0], "was opened by hand", "murakumo gate --close")
		h.CloseGatesByHand()
		return c.Hosts[0]
	})
}
