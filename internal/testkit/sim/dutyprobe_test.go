package sim_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// In these tests a machine has the VIP that the others do not hear.

// TestDutyFirewall: a firewall drops all messages between the hosts. None takes over, because the active one still answers for
// the VIP.
func TestDutyFirewall(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		var each [][]netip.Addr
		for _, h := range c.Hosts {
			each = append(each, []netip.Addr{h.Addr})
		}
		heal := c.Net.Block(sim.Partition(each...))
		time.Sleep(time.Minute)
		answer, err := c.Hosts[1].Core().Past.Why(t.Context(), sim.Service)
		if want := "may not become active: another machine has the VIP: 10.0.0.1"; err != nil || !strings.Contains(answer.Text(time.Now()), want) {
			t.Errorf("%v, want %q:\n%s", err, want, answer.Text(time.Now()))
		}
		heal()
		time.Sleep(20 * time.Second)
		wantTimes(t, c, start, 0, 0, 0)
		return c.Hosts[0]
	})
}

// TestNoTakeoverIsPromised: only the first standby asks for the VIP. The machine that answers keeps the second one out, too.
func TestNoTakeoverIsPromised(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		heal := c.Net.Block(func(from, _ netip.Addr) bool { return from == c.Hosts[0].Addr })
		time.Sleep(20 * time.Second)
		for _, h := range c.Hosts[1:] {
			wantWords(t, whyText(t, h), "No host takes over while another machine answers for the virtual IP.", "!next to take over", "!ready to take over")
		}
		heal()
		time.Sleep(20 * time.Second)
		return c.Hosts[0]
	})
}

// TestDutyOtherMachine: keepalived has the VIP on a machine without Murakumo. No host adds it before it is free.
func TestDutyOtherMachine(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts {
			h.Shutdown()
		}
		c.World.OtherMachine(true)
		c.Start()
		time.Sleep(30 * time.Second)
		if got := c.World.VIPHolders(); len(got) > 0 {
			t.Errorf("%v have the VIP, too", got)
		}
		c.World.OtherMachine(false)
		c.Within(time.Second, "the first host takes over", func() string {
			if got := c.World.VIPHolders(); !slices.Equal(got, []netip.Addr{c.Hosts[0].Addr}) {
				return "the VIP is elsewhere"
			}
			return ""
		})
		time.Sleep(20 * time.Second)
		return c.Hosts[0]
	})
}

// TestDutyIgnoreNeighbours: the network answers for every address, and the file says so.
func TestDutyIgnoreNeighbours(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts {
			h.Shutdown()
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].IgnoreNeighbours = true })
		}
		c.World.OtherMachine(true)
		c.Start()
		c.Within(10*time.Second, "the first host takes over", func() string { return c.Acts(c.Hosts[0]) })
		return c.Hosts[0]
	})
}

// TestDutyRestartWithVIP: the daemon of the active host is killed together with its service, and the kernel keeps the VIP. Then the daemon
// starts again, at any time between two heartbeats. The next host takes over, never a worse one.
func TestDutyRestartWithVIP(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		one, two := c.Hosts[0], c.Hosts[1]
		for offset := range sweep(30) {
			start := time.Now()
			one.KillDaemon()
			time.Sleep(4*time.Second + time.Duration(offset)*11*time.Millisecond)
			one.Break()
			one.Start()
			c.Within(3*time.Second, "the next host takes over", func() string { return c.Acts(two) })
			one.Mend()
			time.Sleep(5 * time.Second)
			two.Shutdown()
			c.Within(3*time.Second, "the first host takes over", func() string { return c.Acts(one) })
			two.Start()
			time.Sleep(15 * time.Second)
			wantTimes(t, c, start, 500*time.Millisecond, 0, 2)
		}
		return one
	})
}
