package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

const foundDeaf = "no packet arrives at this machine"

// TestDeafStandby: nothing arrives at the standby of a pair, so it takes over. The active host hears of that, and serves on.
func TestDeafStandby(t *testing.T) {
	oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		heal := c.Net.Cut(sim.Deaf(c.Hosts[1].Addr))
		time.Sleep(time.Minute)
		heal()
		time.Sleep(10 * time.Second)
		wantTimes(t, c, start, 0, time.Minute, 1)
		return c.Hosts[0]
	})
}

// TestDeafActiveHost: nothing arrives at the active host, so it serves no client. Another one takes over.
func TestDeafActiveHost(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		heal := c.Net.Cut(sim.Deaf(c.Hosts[0].Addr))
		time.Sleep(5 * time.Second)
		if holders := c.World.VIPHolders(); !slices.Contains(holders, c.Hosts[1].Addr) {
			t.Errorf("the standby has not taken over: %v have the VIP", holders)
		}
		heal()
		return c.Hosts[1]
	})
}

// TestStrayPacketEndsNoDeafness: some packets get as far as the kernel of a deaf host, and no message. The host that has replaced it stays.
func TestStrayPacketEndsNoDeafness(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start, deaf := time.Now(), sim.Deaf(c.Hosts[0].Addr)
		open, heal := c.Net.Block(deaf), c.Net.Cut(deaf)
		time.Sleep(10 * time.Second)
		heal()
		time.Sleep(time.Minute)
		if gone := c.Hosts[1].Logged(start, "releasing the duty"); len(gone) > 0 {
			t.Errorf("the host that serves has yielded: %v", gone)
		}
		open()
		return c.Hosts[1]
	})
}

// TestMutePeerIsNoDeafness: the only standby cannot send, so nothing arrives at an idle active host. It goes on talking, and keeps the VIP.
func TestMutePeerIsNoDeafness(t *testing.T) {
	oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		heal := c.Net.Cut(sim.Mute(c.Hosts[1].Addr))
		time.Sleep(time.Minute)
		heal()
		if deaf := c.Hosts[0].Logged(start, foundDeaf); len(deaf) > 0 {
			t.Errorf("it has stopped its heartbeats: %v", deaf)
		}
		wantTimes(t, c, start, 0, time.Minute, 1)
		return c.Hosts[0]
	})
}

// TestFirewallIsNoDeafness: a firewall drops the gossip to the active host, which may serve clients all the same. It is still heard.
func TestFirewallIsNoDeafness(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		heal := c.Net.Block(sim.Deaf(c.Hosts[0].Addr))
		time.Sleep(10 * time.Second)
		if deaf := c.Hosts[0].Logged(start, foundDeaf); len(deaf) > 0 {
			t.Errorf("it has stopped its heartbeats: %v", deaf)
		}
		heal()
		return c.Hosts[0]
	})
}

// TestAllAreDeaf: a switch passes nothing for a little less than takeover-after. All hosts have stopped talking by then, and nothing moves.
func TestAllAreDeaf(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		heal := c.Net.Cut(func(from, to netip.Addr) bool { return from != to })
		time.Sleep(2300 * time.Millisecond)
		heal()
		time.Sleep(10 * time.Second)
		for _, h := range c.Hosts {
			if len(h.Logged(start, foundDeaf)) != 1 {
				t.Errorf("%s has not found itself deaf", h.Addr)
			}
		}
		wantTimes(t, c, start, 0, 0, 0)
		return c.Hosts[0]
	})
}
