package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// In these tests the network fails, not a host.

// TestDutyPartition: both sides have an active node. When they hear each other, that of the smaller side releases the duty at once.
func TestDutyPartition(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		a, b := halves(c)
		heal := c.Net.Cut(sim.Partition(a, b))
		time.Sleep(time.Minute)
		if n := len(c.World.VIPHolders()); n != 2 {
			t.Fatalf("%d hosts have the VIP during the partition", n)
		}
		healed := time.Now()
		heal()
		time.Sleep(20 * time.Second)
		wantTimes(t, c, healed, 0, 400*time.Millisecond, 0)
		for _, h := range c.Hosts {
			answer, err := h.Core().Past.Why(t.Context(), sim.Service)
			if want := "server-01 was active, too, from 00:00:0"; err != nil || !strings.Contains(answer.Text(time.Now()), want) {
				t.Errorf("%s: %v, want %q:\n%s", h.Addr, err, want, answer.Text(time.Now()))
			}
		}
		return c.Hosts[1]
	})
}

// TestDutyPartitionLeavesOneLink: after a partition, however long, the two active hosts still do not reach each other. The third one
// passes on what they publish, so one of them releases the duty. The other one keeps it.
func TestDutyPartitionLeavesOneLink(t *testing.T) {
	for _, lasts := range []time.Duration{4 * time.Second, 12 * time.Second, time.Minute} {
		t.Run(lasts.String(), func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				heal := c.Net.Cut(sim.Partition(halves(c)))
				time.Sleep(lasts)
				active := c.World.VIPHolders()
				if len(active) != 2 {
					t.Fatalf("%v have the VIP during the partition", active)
				}
				link, healed := c.Net.Cut(sim.Partition(active[:1], active[1:])), time.Now()
				heal()
				time.Sleep(30 * time.Second)
				wantTimes(t, c, healed, 0, 15*time.Second, 0)
				end := c.World.VIPHolders()[0]
				link()
				time.Sleep(10 * time.Second)
				return c.Hosts[slices.IndexFunc(c.Hosts, func(h *sim.Host) bool { return h.Addr == end })]
			})
		})
	}
}

// TestDutyLinkDown: a host whose link was down does not take the duty, or take it back, when the link returns, although it
// has the best priority. If all links were down, as when the switch restarts, nothing moves.
func TestDutyLinkDown(t *testing.T) {
	for name, tt := range map[string]struct {
		active int   // the host that is active before
		down   []int // the hosts whose link goes down
	}{
		"active":  {0, []int{0}},
		"standby": {1, []int{0}},
		"switch":  {1, []int{0, 1, 2}},
	} {
		for _, outage := range []time.Duration{4 * time.Second, time.Minute} {
			t.Run(fmt.Sprintf("%s for %v", name, outage), func(t *testing.T) {
				oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
					if tt.active == 1 {
						c.Hosts[0].Break()
						time.Sleep(5 * time.Second)
						c.Hosts[0].Mend()
						time.Sleep(5 * time.Second)
					}
					var plugs []func()
					for _, i := range tt.down {
						plugs = append(plugs, c.Hosts[i].Unplug())
					}
					time.Sleep(outage)
					// The others hear the first host before it hears them.
					hears := c.Net.Cut(sim.Deaf(c.Hosts[0].Addr))
					for _, plug := range plugs {
						plug()
					}
					start := time.Now()
					time.Sleep(900 * time.Millisecond)
					hears()
					time.Sleep(20 * time.Second)
					wantTimes(t, c, start, 0, 1300*time.Millisecond, 0)
					return c.Hosts[1]
				})
			})
		}
	}
}

// TestDutyVIPLinkDown: the hosts hear each other, but the link of the VIP is down on the active one. Another host takes over
// and stays active. If a switch restarts, nothing moves.
func TestDutyVIPLinkDown(t *testing.T) {
	for name, hosts := range map[string]int{"active": 1, "switch": 3} {
		t.Run(name, func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				start, end, moves := time.Now(), c.Hosts[0], 0
				var plugs []func()
				for _, h := range c.Hosts[:hosts] {
					plugs = append(plugs, h.UnplugVIP())
				}
				if hosts == 1 {
					end, moves = c.Hosts[1], 1
					c.Within(2500*time.Millisecond, "another host takes over", func() string { return c.Acts(end) })
				}
				time.Sleep(time.Minute)
				for _, plug := range plugs {
					plug()
				}
				time.Sleep(20 * time.Second)
				wantTimes(t, c, start, 50*time.Millisecond, 0, moves)
				return end
			})
		})
	}
}

// TestDutyLateNetwork: the network of a host works some time after its daemon has started, because DHCP or a switch port is
// slow. The active node stays active, although that host has a better priority.
func TestDutyLateNetwork(t *testing.T) {
	for _, late := range []time.Duration{2 * time.Second, 4 * time.Second, 9 * time.Second} {
		t.Run(late.String(), func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				c.Hosts[0].Kill()
				time.Sleep(20 * time.Second)
				start := time.Now()
				heal := c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[0].Addr}, []netip.Addr{c.Hosts[1].Addr, c.Hosts[2].Addr}))
				c.Hosts[0].Start()
				time.Sleep(late)
				heal()
				time.Sleep(20 * time.Second)
				wantTimes(t, c, start, 0, 0, 0)
				return c.Hosts[1]
			})
		})
	}
}

// TestDutyMastersMeetLate: all hosts have the same file and start together. Two of them find each other a moment before the first one is
// there. Only that one becomes active.
func TestDutyMastersMeetLate(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Aliases[0].Priority = catalog.Master })
		}
		c.Hosts[1].Start()
		c.Hosts[2].Start()
		time.Sleep(100 * time.Millisecond)
	}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts[1:] {
			if len(h.Logged(time.Time{}, "taking the duty")) > 0 {
				t.Errorf("%s was active at the start", h.Addr)
			}
		}
		return c.Hosts[0]
	})
}

// TestDutyPacketLoss: every tenth packet is lost, or the active node is silent for 2.5 s, as when its daemon is stopped. The
// VIP does not move.
func TestDutyPacketLoss(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		c.Net.SetLoss(0.1)
		time.Sleep(needs.Size[time.Duration](3, 3, 30) * time.Minute)
		c.Net.SetLoss(0)
		for range 20 {
			time.Sleep(4430 * time.Millisecond) // not a multiple of the time between heartbeats
			heal := c.Net.Cut(sim.Mute(c.Hosts[0].Addr))
			time.Sleep(2500 * time.Millisecond)
			heal()
		}
		wantTimes(t, c, start, 0, 0, 0)
		return c.Hosts[0]
	})
}

// TestDutyOneWay: one node cannot hear another one, or is heard by nobody. One node has the VIP then, and
// it keeps it when all hear each other again.
func TestDutyOneWay(t *testing.T) {
	active, standby := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	link := func(a, b netip.Addr) sim.Rule { return func(from, to netip.Addr) bool { return from == a && to == b } }
	for _, x := range []struct {
		fault string
		lost  sim.Rule
		end   int // the host that is active afterwards, and how often the VIP moved
	}{
		{"no link between them", sim.Partition([]netip.Addr{active}, []netip.Addr{standby}), 0},
		{"the standby does not hear the active node", link(active, standby), 0},
		{"the active node does not hear the standby", link(standby, active), 0},
		{"nobody hears the standby", sim.Mute(standby), 0},
		{"nobody hears the active node", sim.Mute(active), 1},
	} {
		t.Run(x.fault, func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				start := time.Now()
				heal := c.Net.Cut(x.lost)
				time.Sleep(time.Minute)
				wantTimes(t, c, start, 100*time.Millisecond, 3*time.Second, x.end)
				healed := time.Now()
				heal()
				time.Sleep(20 * time.Second)
				wantTimes(t, c, healed, 0, 0, 0)
				return c.Hosts[x.end]
			})
		})
	}
}

// TestDutyBlockedPort: the port of a switch passes nothing for a while after a host has started (spanning tree). The host with the best
// priority does not take the duty from the one that serves. Even if it takes so long that the host acts alone, the other one stays.
func TestDutyBlockedPort(t *testing.T) {
	for _, blocked := range []time.Duration{30 * time.Second, 3 * time.Minute} {
		t.Run(blocked.String(), func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				master, serves := c.Hosts[0], c.Hosts[1]
				master.Kill()
				c.Within(5*time.Second, "the next host takes over", func() string { return c.Acts(serves) })
				time.Sleep(time.Minute)
				opens := c.Net.Cut(sim.Partition([]netip.Addr{master.Addr}, []netip.Addr{serves.Addr, c.Hosts[2].Addr}))
				start, plug := time.Now(), master.Unplug()
				master.Start()
				time.Sleep(time.Second)
				plug()
				time.Sleep(blocked)
				if alone := len(c.World.VIPHolders()) == 2; alone != (blocked > time.Minute) {
					t.Errorf("%v have the VIP", c.World.VIPHolders())
				}
				opens()
				time.Sleep(20 * time.Second)
				if gone := serves.Logged(start, "virtual IP removed"); len(gone) > 0 || len(serves.Logged(start, "releasing the duty")) > 0 {
					t.Error("the host that served gave up")
				}
				return serves
			})
		})
	}
}

// TestDutyBlockedPortOpens: the port opens for a host that acts alone. The host that served stays,
// whichever of the two learns of the other first.
func TestDutyBlockedPortOpens(t *testing.T) {
	for round := range needs.Size(2, 2, 40) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
				master, serves := c.Hosts[0], c.Hosts[1]
				master.Shutdown()
				c.Within(5*time.Second, "the next host takes over", func() string { return c.Acts(serves) })
				opens := c.Net.Cut(sim.Partition([]netip.Addr{master.Addr}, []netip.Addr{serves.Addr}))
				start := time.Now()
				master.Start()
				time.Sleep(70*time.Second + time.Duration(round)*370*time.Millisecond)
				if len(c.World.VIPHolders()) != 2 {
					t.Fatalf("%v have the VIP", c.World.VIPHolders())
				}
				opens()
				time.Sleep(20 * time.Second)
				if len(serves.Logged(start, "activity condition changed")) > 0 {
					t.Error("the host that served gave up")
				}
				return serves
			})
		})
	}
}

// TestDutyStandstill: the daemon of the master stands still until another host has taken over. That one keeps the duty and the VIP,
// whatever arrives first when the master continues.
func TestDutyStandstill(t *testing.T) {
	for i := range time.Duration(needs.Size(2, 4, 30)) {
		oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
			begin := time.Now()
			c.Hosts[0].Stall(8*time.Second + i*1370*time.Millisecond)
			time.Sleep(5 * time.Second)
			wantTimes(t, c, begin, 500*time.Millisecond, 0, 1)
			return c.Hosts[1]
		})
	}
}

// TestDutyStandstillWithoutSuccessor: no host can take over while the VIP expires. It returns without a hook or a transition.
func TestDutyStandstillWithoutSuccessor(t *testing.T) {
	for name, story := range map[string]struct {
		hinder func(*sim.Host)
		within time.Duration
	}{
		"the standbys are unhealthy": {(*sim.Host).Break, 500 * time.Millisecond},
		"the standbys are dead":      {(*sim.Host).Kill, 1500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, attaches, func(t *testing.T, c *sim.Cluster) *sim.Host {
				active := c.Hosts[0]
				story.hinder(c.Hosts[1])
				story.hinder(c.Hosts[2])
				time.Sleep(5 * time.Second)
				begin := time.Now()
				active.Stall(8 * time.Second)
				time.Sleep(5 * time.Second)
				wantTimes(t, c, begin, 3*time.Second+story.within, 0, 1)
				if log := active.Log(begin); strings.Contains(log, "the duty") || strings.Contains(log, "activity condition changed") {
					t.Error("the duty has changed, or a hook ran")
				}
				return active
			})
		})
	}
}

// TestOutageDatesFromLostVIPLink: the active host waits for its link before it withdraws, and clients fail meanwhile.
func TestOutageDatesFromLostVIPLink(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		lost := time.Now()
		for _, h := range c.Hosts {
			defer h.UnplugVIP()()
		}
		time.Sleep(15 * time.Second)
		if v := c.Hosts[2].Core().Survey.Assess(t.Context()).Verdict(); v.Text != "mysql-server is DOWN" || v.Since.Sub(lost).Abs() > time.Second {
			t.Errorf("the verdict is %q, since %v after the loss", v.Text, v.Since.Sub(lost))
		}
		return c.Hosts[0]
	})
}

// TestLostHeartbeatsAreReported: nobody has to run mrkmctl doctor for that.
func TestLostHeartbeatsAreReported(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Net.SetLoss(0.15)
		c.Within(2*time.Minute, "a warning", hasState(t, c.Hosts[0], availability.Up, "get lost", "did not get through"))
		c.Net.SetLoss(0)
		c.Within(25*time.Second, "it ends", hasState(t, c.Hosts[0], availability.Up))
		return c.Hosts[0]
	})
}
