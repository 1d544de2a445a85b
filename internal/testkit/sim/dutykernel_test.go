package sim_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

const waitsForKernel = "the takeover waits"

// withoutNeighbours sets takeover-after to 1 s, and lets no host ask its neighbours.
func withoutNeighbours(c *sim.Cluster) {
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) {
			cfg.Duties[0].TakeoverAfter, cfg.Duties[0].IgnoreNeighbours = time.Second, true
		})
	}
}

// TestDutyStandsStill: the active daemon stands still for 2 s. Its kernel accepts connections, so nothing
// moves, and the metric has the silence. The daemon ignores these connections.
func TestDutyStandsStill(t *testing.T) {
	oneActiveWith(t, withoutNeighbours, func(t *testing.T, c *sim.Cluster) *sim.Host {
		one, two, start := c.Hosts[0], c.Hosts[1], time.Now()
		dialled := c.Net.Sent(two.Addr).Streams
		time.Sleep(5 * time.Second)
		if n := c.Net.Sent(two.Addr).Streams - dialled; n > 2 { // gossip opens one now and then
			t.Errorf("%d connections while all is well", n)
		}
		for range 3 {
			c.Net.Pause(one.Addr, 2*time.Second)
			time.Sleep(10 * time.Second)
		}
		wantTimes(t, c, start, 0, 0, 0)
		if n := len(two.Logged(start, waitsForKernel)); n != 3 {
			t.Errorf("the next host has logged %d waits, want 3", n)
		}
		if log := one.Log(start); strings.Contains(log, "refused") || strings.Contains(log, "too many") {
			t.Errorf("the active host complains:\n%s", log)
		}
		silences := two.Core().LongestSilences()
		if long, short := silences[one.Addr].Round(time.Second), silences[c.Hosts[2].Addr].Round(100*time.Millisecond); long != 2*time.Second || short != 100*time.Millisecond {
			t.Errorf("the longest silences are %v", silences)
		}
		return one
	})
}

// TestDutySendsBeforeItReads: the daemon that stood still for 2 s sends heartbeats before it has read any. They show no round
// trip yet, and nothing moves.
func TestDutySendsBeforeItReads(t *testing.T) {
	oneActiveWith(t, withoutNeighbours, func(t *testing.T, c *sim.Cluster) *sim.Host {
		one, start := c.Hosts[0], time.Now()
		c.Net.Pause(one.Addr, 2*time.Second)
		c.Net.PauseReading(one.Addr, 2200*time.Millisecond)
		time.Sleep(10 * time.Second)
		wantTimes(t, c, start, 0, 0, 0)
		return one
	})
}

// TestDutyKernelDelays: only a frozen daemon delays a takeover, and only until it was silent for 3 s.
func TestDutyKernelDelays(t *testing.T) {
	listen := func(c *sim.Cluster, h *sim.Host) *sim.Endpoint {
		return c.Net.Listen(netip.AddrPortFrom(h.Addr, h.File().Gossip.Port))
	}
	for name, test := range map[string]struct {
		fault func(*sim.Cluster, *sim.Host)
		want  time.Duration
	}{
		"frozen": {func(c *sim.Cluster, h *sim.Host) {
			c.Net.Pause(h.Addr, time.Hour)
			time.Sleep(3500 * time.Millisecond)
			h.Kill()
		}, 3 * time.Second},
		"dead": {func(_ *sim.Cluster, h *sim.Host) { h.Kill() }, time.Second},
		"cut off": {func(c *sim.Cluster, h *sim.Host) {
			c.Net.Cut(sim.Partition([]netip.Addr{h.Addr}, []netip.Addr{c.Hosts[1].Addr, c.Hosts[2].Addr}))
			time.Sleep(3500 * time.Millisecond)
			h.Kill()
		}, time.Second},
		"killed, and the next daemon hangs at its start": {func(c *sim.Cluster, h *sim.Host) {
			h.Kill()
			_ = listen(c, h).Shutdown() // the kernel refuses connections
			time.Sleep(650 * time.Millisecond)
			next := listen(c, h)
			time.Sleep(3 * time.Second)
			next.Crash()
		}, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, withoutNeighbours, func(t *testing.T, c *sim.Cluster) *sim.Host {
				two, start := c.Hosts[1], time.Now()
				test.fault(c, c.Hosts[0])
				c.Within(5*time.Second, "the next host takes over", func() string { return c.Acts(two) })
				// The silence began with the last heartbeat, up to 0.1 s earlier.
				if took := two.Logged(start, "taking the duty")[0].Sub(start); (took - test.want).Abs() > 110*time.Millisecond {
					t.Errorf("the takeover began after %v, want %v", took, test.want)
				}
				return two
			})
		})
	}
}
