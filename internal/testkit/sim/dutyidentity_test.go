package sim_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// In these tests a host has a wrong key, name or address.

// TestDutyWithTheAddressOfAHost: after a reload, the virtual IP in all files is the address of another host. That host keeps it,
// and the active node keeps the virtual IP of before.
func TestDutyWithTheAddressOfAHost(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		set := func(vip netip.Prefix) {
			for _, h := range c.Hosts[:2] {
				h.Edit(func(cfg *config.Config) { cfg.Duties[0].VIPs = []config.VIP{{Prefix: vip}} })
				if err := h.Reload(); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.Hosts[2].Edit(func(cfg *config.Config) { cfg.Aliases, cfg.HealthChecks, cfg.Duties = nil, nil, nil })
		if err := c.Hosts[2].Reload(); err != nil {
			t.Fatal(err)
		}
		set(netip.PrefixFrom(c.Hosts[2].Addr, 16))
		time.Sleep(time.Minute)
		wantTimes(t, c, start, 0, 0, 0)
		if n := len(c.Hosts[0].Logged(start, "10.0.0.3, is the address of the host server-03")); n == 0 {
			t.Error("the log does not say what is wrong")
		}
		set(sim.VIP)
		return c.Hosts[0]
	})
}

// TestDutyWrongKey: a host with another auth-key sees no peers and never becomes active, not even the preferred one with a
// takeover-after so short that it passes before any peer has refused the key.
func TestDutyWrongKey(t *testing.T) {
	for i := range 2 {
		oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
			c.World.SilenceNeighbours()
			stranger := c.Hosts[i]
			stranger.Shutdown()
			time.Sleep(10 * time.Second)
			stranger.Edit(func(cfg *config.Config) {
				useAnotherKey(cfg)
				cfg.Duties[0].TakeoverAfter = 200 * time.Millisecond
			})
			start := time.Now()
			stranger.Start()
			time.Sleep(2 * time.Minute)
			wantTimes(t, c, start, 0, 0, 0)
			stranger.Shutdown()
			return c.Hosts[1-i]
		})
	}
}

// TestDutyDiesBesideWrongKey: one of three hosts has another auth-key. When the active host dies, the remaining one takes
// over, although the only host that responds refuses its key.
func TestDutyDiesBesideWrongKey(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		stranger := c.Hosts[2]
		stranger.Shutdown()
		stranger.Edit(useAnotherKey)
		stranger.Start()
		time.Sleep(time.Minute)
		start := time.Now()
		c.Hosts[0].Kill()
		time.Sleep(2 * time.Minute)
		wantTimes(t, c, start, 4*time.Second, 0, 1)
		stranger.Shutdown()
		return c.Hosts[1]
	})
}

// TestDutyPartitionAndWrongKey: each side of a partition has an active node, and a host with another auth-key refuses one
// of them. When the network returns, the better one stays active, and only the other one releases the duty.
func TestDutyPartitionAndWrongKey(t *testing.T) {
	for offset := range sweep(10) { // from a heartbeat
		oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
			stranger := c.Hosts[2]
			stranger.Shutdown()
			stranger.Edit(useAnotherKey)
			heal := c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[0].Addr, stranger.Addr}, []netip.Addr{c.Hosts[1].Addr}))
			time.Sleep(10 * time.Second)
			stranger.Start()
			time.Sleep(time.Minute + time.Duration(offset)*30*time.Millisecond)
			healed := time.Now()
			heal()
			time.Sleep(20 * time.Second)
			wantTimes(t, c, healed, 0, 400*time.Millisecond, 0)
			if n := len(c.Hosts[0].Logged(healed, "mysql-server: inactive")) + len(c.Hosts[1].Logged(healed, "mysql-server: inactive")); n != 1 {
				t.Errorf("offset %d: %d nodes released the duty", offset, n)
			}
			stranger.Shutdown()
			return c.Hosts[0]
		})
	}
}

// TestDutyWrongKeyAfterRestart: the active host gets another auth-key and is restarted. It kept its duty, and releases it
// before another host takes over.
func TestDutyWrongKeyAfterRestart(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		stranger, start := c.Hosts[0], time.Now()
		stranger.Edit(useAnotherKey)
		stranger.Pause()
		stranger.Start()
		time.Sleep(2 * time.Minute)
		wantTimes(t, c, start, 4*time.Second, 0, 1)
		if n := len(stranger.Logged(start, "mysql-server: inactive\" why=\"its auth-key differs from that of 10.0.0.")); n != 1 {
			t.Errorf("%d log lines say why it released the duty", n)
		}
		stranger.Shutdown()
		return c.Hosts[1]
	})
}

// TestWrongKeyInTheOlderForm: with activity-check, too, a host with another auth-key never acts. If it was active, it
// runs on-inactivate.
func TestWrongKeyInTheOlderForm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.ActivityChecks[0].Rule.StartDelay = 0 })
		}
		c.Start()
		defer c.Stop()
		c.Within(time.Minute, "the master is active", func() string { return c.Settled(c.Hosts[0]) })
		c.World.ForgetMoves()
		c.Hosts[1].Edit(useAnotherKey)
		c.Hosts[1].Shutdown()
		c.Hosts[1].Start()
		time.Sleep(time.Minute)
		if all := c.World.Moves(); len(all) > 0 {
			t.Errorf("hooks ran:\n%s", moves(c))
		}
		c.Hosts[1].Shutdown()
		c.Hosts[0].Edit(useAnotherKey)
		c.Hosts[0].Pause()
		c.Hosts[0].Start()
		time.Sleep(time.Minute)
		if count(c, c.Hosts[0], "inactive conflict") != 1 || count(c, c.Hosts[2], "active failover") != 1 || len(c.World.Moves()) != 2 {
			t.Errorf("want the first host to release the duty, and the third one to take over:\n%s", moves(c))
		}
	})
}

func useAnotherKey(cfg *config.Config) { cfg.AuthKeys = []string{"another key"} }

// TestDutyForeignAddress: the file of the master has an address that is not on its machine, so the next host acts.
func TestDutyForeignAddress(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		c.OneActive()
		c.Hosts[0].Foreign = true
		for _, h := range c.Hosts {
			h.Start()
		}
		defer c.Stop()
		c.Within(10*time.Second, "the next host is active", func() string { return c.Acts(c.Hosts[1]) })
		c.Holds(time.Minute, "and stays so", func() string { return c.Acts(c.Hosts[1]) })
		if n := len(c.Hosts[0].Logged(time.Time{}, "this host takes over no alias: its address is not on this machine\" address=10.0.0.1")); n != 1 {
			t.Errorf("%d lines in the log of the master say why", n)
		}
	})
}

// TestDutyLosesAddress: the address of the active host is taken from its machine, which stays on the same network. Another
// host takes over, and only that one has the VIP, also when the address is back.
func TestDutyLosesAddress(t *testing.T) {
	for _, outage := range []time.Duration{time.Second, time.Minute} {
		t.Run(outage.String(), func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				start, end, moves := time.Now(), 0, 0
				if outage > time.Second {
					end, moves = 1, 1
				}
				back := c.Hosts[0].LoseAddress()
				time.Sleep(outage)
				back()
				time.Sleep(20 * time.Second)
				wantTimes(t, c, start, 2*time.Second, 0, moves)
				if moves > 0 {
					wantWords(t, whyText(t, c.Hosts[1]), "10.0.0.1 vanished from eth0")
				}
				return c.Hosts[end]
			})
		})
	}
}

// TestTwoHostsWithOneName: the master has the name of another host, which started first. It never acts, in either form
// of the file, and the next host does.
func TestTwoHostsWithOneName(t *testing.T) {
	for _, older := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			c := sim.NewCluster(t, 3)
			if !older {
				c.OneActive()
				attaches(c)
			}
			defer c.Stop()
			first, file := c.Hosts[0], c.Hosts[0].File()
			first.Edit(func(cfg *config.Config) { cfg.Host.Name = c.Hosts[2].File().Host.Name })
			c.Hosts[1].Start()
			c.Hosts[2].Start()
			time.Sleep(time.Second)
			first.Start()
			holds := func() string {
				if at := c.World.Holder(); at != c.Hosts[1].Addr {
					return fmt.Sprintf("the address is at %v", at)
				}
				return ""
			}
			c.Within(20*time.Second, "the next host is active", holds)
			c.Holds(time.Minute, "and stays so", holds)
			if n := count(c, first, "active"); n != 0 {
				t.Errorf("older form: %v: the hook of the master ran %d times:\n%s", older, n, moves(c))
			}
			if !older {
				return
			}
			first.Shutdown()
			first.Edit(func(cfg *config.Config) { *cfg = *file })
			first.Start()
			c.Within(20*time.Second, "the master is active once its name is correct", func() string { return c.Settled(first) })
		})
	}
}
