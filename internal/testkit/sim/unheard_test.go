package sim_test

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// In these stories, the other hosts do not hear the active one, or hear it late, and none takes over.

// TestBlockedGossipIsNoOutage: the active host keeps its virtual IP and its clients. No report calls the service down.
func TestBlockedGossipIsNoOutage(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, last, begin := c.Hosts[0], c.Hosts[2], time.Now()
		heal := c.Net.Block(func(from, to netip.Addr) bool { return from == active.Addr || to == active.Addr })
		isUnknown := findsState(t, last, availability.Unknown)
		c.Holds(30*time.Second, "unknown", isUnknown)
		wantWords(t, whyText(t, last), "server-01 does not respond: a machine still answers for its virtual IP", "!DOWN", "!is dead")
		heal()
		c.Within(noticed, "up", findsState(t, last, availability.Up))
		time.Sleep(20 * time.Second)
		wantWords(t, historyOn(t, last, sim.Service, begin).Text(), "did not hear it", "!was down")
		return active
	})
}

// TestBlockedGossipInRoutedNetwork: no neighbour answers for the virtual IP, but a SYN does. With ignore-neighbours, nobody sends one.
func TestBlockedGossipInRoutedNetwork(t *testing.T) {
	for name, ignores := range map[string]bool{"default": false, "ignore-neighbours": true} {
		t.Run(name, func(t *testing.T) {
			routed := func(c *sim.Cluster) {
				c.World.Route()
				c.CheckPort()
				for _, h := range c.Hosts {
					h.Edit(func(cfg *config.Config) { cfg.Duties[0].IgnoreNeighbours = ignores })
				}
			}
			oneActiveWith(t, routed, func(t *testing.T, c *sim.Cluster) *sim.Host {
				active, last, begin := c.Hosts[0], c.Hosts[2], time.Now()
				heal := c.Net.Block(func(from, to netip.Addr) bool { return from == active.Addr || to == active.Addr })
				time.Sleep(30 * time.Second)
				if _, _, moves := c.World.VIPTimes(begin); ignores != (moves > 0) {
					t.Errorf("%d takeovers", moves)
				}
				if !ignores {
					wantWords(t, whyText(t, last), "another machine accepts connections at 10.0.0.200:80",
						"No host takes over while another machine answers for the virtual IP.", "!DOWN")
				}
				heal()
				time.Sleep(20 * time.Second)
				if ignores {
					return c.Hosts[1] // it had more company
				}
				return active
			})
		})
	}
}

// TestMuteActiveHost: nothing leaves the active host during a freeze. It learns that from the heartbeats of the others.
func TestMuteActiveHost(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		order(t, active, control.Order{Action: "freeze", Alias: sim.Service})
		time.Sleep(time.Minute)
		heal, cut := c.Net.Cut(sim.Mute(active.Addr)), time.Now()
		isUnknown := findsState(t, active, availability.Unknown)
		c.Within(noticed, "unknown", isUnknown)
		c.Holds(30*time.Second, "unknown", isUnknown)
		heal()
		healed := time.Now()
		c.Within(noticed, "up", findsState(t, active, availability.Up))
		time.Sleep(20 * time.Second)
		gaps := historyOn(t, active, sim.Service, cut.Add(-10*time.Second)).Uptimes[0].Gaps
		if len(gaps) != 1 || gaps[0].From.Sub(cut).Abs() > time.Second || gaps[0].To.Sub(healed).Abs() > 2*time.Second {
			t.Errorf("cut from %v to %v, and unknown in %v", cut, healed, gaps)
		}
		order(t, active, control.Order{Action: "unfreeze", Alias: sim.Service})
		return active
	})
}

// TestDoctorOnSlowNetwork: all packets arrive, so the advice is not about firewalls.
func TestDoctorOnSlowNetwork(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Net.SetDelay(300*time.Millisecond, 300*time.Millisecond)
		d, err := c.Hosts[2].Core().Survey.Doctor(t.Context())
		if err != nil || len(d.Findings) == 0 {
			t.Fatalf("%v: %+v", err, d)
		}
		for _, f := range d.Findings {
			wantWords(t, f.Text+". "+f.Remedy, "come late: one took 0.6 s", "!firewall")
		}
		c.Net.SetDelay(time.Millisecond, time.Millisecond)
		c.Within(8*time.Second, "no problem", hasState(t, c.Hosts[2], availability.Up))
		return c.Hosts[0]
	})
}

// TestEarlierActiveHostIsNotBlamed: the record of a host that died long ago still calls it active.
func TestEarlierActiveHostIsNotBlamed(t *testing.T) {
	oneActiveOf(t, 4, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].Kill()
		time.Sleep(2 * time.Minute)
		active := c.Hosts[1]
		heal := c.Net.Block(func(from, to netip.Addr) bool { return from == active.Addr || to == active.Addr })
		time.Sleep(30 * time.Second)
		wantWords(t, whyText(t, c.Hosts[2]), "server-01 is dead",
			"server-02 does not respond: a machine still answers for its virtual IP; the state of mysql-server is unknown")
		heal()
		return active
	})
}

// TestLateFactsOfNewActiveHost: what a slow host has told as a standby does not prove that its takeover serves clients.
func TestLateFactsOfNewActiveHost(t *testing.T) {
	oneActiveWith(t, (*sim.Cluster).InCloud, func(t *testing.T, c *sim.Cluster) *sim.Host {
		third := c.Hosts[2]
		c.Net.SetDelay(300*time.Millisecond, 300*time.Millisecond)
		c.Within(noticed, "up", findsState(t, third, availability.Up))
		c.Cloud.Set(sim.CloudFaults{Down: true})
		c.Hosts[0].Kill()
		time.Sleep(3500 * time.Millisecond)
		c.Holds(6*time.Second, "not up", func() string { return unless(standingOn(t, third).State != availability.Up, "it is up") })
		c.Cloud.Set(sim.CloudFaults{})
		c.Net.SetDelay(time.Millisecond, time.Millisecond)
		return c.Hosts[1]
	})
}

// TestSecondHostGoesBeforeFirstIsDead: the record of the first host is the only active one again, until gossip finds it dead.
func TestSecondHostGoesBeforeFirstIsDead(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		third := c.Hosts[2]
		order(t, third, control.Order{Action: "drain"})
		c.Hosts[0].Kill()
		time.Sleep(5 * time.Second)
		c.Hosts[1].Shutdown()
		stopped := time.Now()
		time.Sleep(30 * time.Second)
		if got := standingOn(t, third); got.State != availability.Down || got.Since.Sub(stopped).Abs() > time.Second {
			t.Errorf("%v since %v, and the last host has stopped at %v", got.State, got.Since, stopped)
		}
		order(t, third, control.Order{Action: "undrain"})
		return third
	})
}

// TestSlowTakeoverCountsFromDeath: the standby takes over long before gossip finds the host dead.
func TestSlowTakeoverCountsFromDeath(t *testing.T) {
	oneActiveWith(t, attaches, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].HangHooks()
		defer c.Hosts[1].MendHooks()
		c.Hosts[0].Kill()
		died := time.Now()
		time.Sleep(5 * time.Second)
		for _, h := range c.Hosts[1:] {
			if got := standingOn(t, h); got.State != availability.Down || got.Since.Sub(died).Abs() > time.Second {
				t.Errorf("%v: %v since %v, and the host has died at %v", h.Addr, got.State, got.Since, died)
			}
		}
		return c.Hosts[2] // when the hook has had its time
	})
}

// TestLengthFromLastHeartbeat: the headline counts from the last heartbeat of a host that has died.
func TestLengthFromLastHeartbeat(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		headlineAfter := func(d time.Duration) string {
			time.Sleep(d)
			return c.Hosts[2].Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now())
		}
		c.Hosts[1].Break()
		c.Hosts[2].Break()
		time.Sleep(time.Minute)
		c.Hosts[0].Kill()
		wantWords(t, headlineAfter(20*time.Second), "is DOWN for 20 s")
		wantWords(t, headlineAfter(5*time.Minute), "is DOWN for 5 min")
		c.Hosts[2].Mend()
		return c.Hosts[2]
	})
}
