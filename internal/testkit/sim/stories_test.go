package sim_test

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// settling is the longest time until a cluster is stable after the last fault: a rejoin, gossip, two rounds of 2 s on
// both sides of the handover, and a check and a hook on each.
const settling = 30 * time.Second

// story runs f on a cluster whose master is active. At the end, the cluster must become stable, with the address where
// DNS points.
func story(t *testing.T, f func(c *sim.Cluster) (end *sim.Host)) {
	t.Helper()
	storyOf(t, needs.Size(6, 6, 12), f)
}

func storyOf(t *testing.T, size int, f func(c *sim.Cluster) (end *sim.Host)) {
	t.Helper()
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, size)
		c.Start()
		defer c.Stop()
		c.Within(60*time.Second, "the cluster comes up", func() string { return c.Settled(c.Hosts[0]) })
		c.World.ForgetMoves()
		end := f(c)
		c.Within(settling, "the cluster becomes stable", func() string { return c.Settled(end) })
		c.Holds(needs.Size[time.Duration](4, 15, 15)*time.Second, "and stays stable", func() string { return c.Settled(end) })
		synctest.Wait()
	})
}

// TestServiceFails: the service of the master fails and recovers. The hooks of both sides run once.
func TestServiceFails(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		master, secondary := c.Hosts[0], c.Hosts[1]
		master.Break()
		// Two failed checks 1 s apart, then two rounds 2 s apart on each side.
		c.Within(12*time.Second, "the secondary takes over", func() string { return c.Settled(secondary) })
		c.Holds(10*time.Second, "and keeps it", func() string { return c.Settled(secondary) })
		if n := count(c, secondary, "active"); n != 1 {
			t.Errorf("the secondary's hook ran %d times at the takeover, want 1:\n%s", n, moves(c))
		}
		master.Mend()
		c.Within(12*time.Second, "the master returns", func() string { return c.Settled(master) })
		c.Holds(10*time.Second, "and keeps it", func() string { return c.Settled(master) })
		if n := count(c, master, "active"); n != 1 {
			t.Errorf("the master's hook ran %d times at the return, want 1:\n%s", n, moves(c))
		}
		return master
	})
}

// TestSlowDisk: a failing disk is a common reason why a service fails. Even if each write takes 40 s on
// every host, the duty moves as fast as with good disks.
func TestSlowDisk(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		master, secondary := c.Hosts[0], c.Hosts[1]
		for _, h := range c.Hosts {
			h.SlowDisk(40 * time.Second)
		}
		time.Sleep(2 * time.Minute) // serials are saved a minute ahead
		master.Break()
		c.Within(12*time.Second, "the secondary takes over", func() string { return c.Settled(secondary) })
		master.Mend()
		c.Within(12*time.Second, "the master returns", func() string { return c.Settled(master) })
		for _, h := range c.Hosts {
			h.SlowDisk(0)
		}
		time.Sleep(2 * time.Minute) // for the last slow write
		return master
	})
}

// TestCrash: the master's host crashes, and the secondary takes over. When the host returns, it gets the duty and the
// address back.
func TestCrash(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		master, secondary := c.Hosts[0], c.Hosts[1]
		master.Kill()
		// One lifetime and some probes, two rounds and the hook.
		c.Within(21*time.Second, "the secondary takes over", func() string { return c.Settled(secondary) })
		// The name of the dead host stays in the table.
		if secondary.View().Name("server-01") == nil {
			t.Error("server-01 is not in the table: queries for it would be forwarded")
		}
		master.Start()
		return master
	})
}

// TestBothDown: the master crashes, then the secondary that took over. When both return, the master runs its hook
// first.
func TestBothDown(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		master, secondary := c.Hosts[0], c.Hosts[1]
		master.Kill()
		c.Within(21*time.Second, "the secondary takes over", func() string { return c.Settled(secondary) })
		secondary.Kill()
		time.Sleep(time.Second)
		secondary.Start()
		master.Start()
		return master
	})
}

// TestQuickRestart: the master returns within its lifetime, so no other node took over. It cannot know whether its
// address is still in place, so it runs its hook.
func TestQuickRestart(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		master := c.Hosts[0]
		before := len(c.World.Moves())
		master.Kill()
		c.Holds(9*time.Second, "less than a lifetime is not a death", func() string {
			for _, h := range c.Hosts[1:] {
				if at := h.Points(); len(at) != 1 || at[0] != master.Addr {
					return fmt.Sprintf("on %s DNS points to %v", h.Addr, at)
				}
			}
			return ""
		})
		master.Start()
		c.Within(settling, "as before", func() string { return c.Settled(master) })
		for _, m := range c.World.Moves()[before:] {
			if !strings.Contains(m, master.Addr.String()+" active start") {
				t.Errorf("another hook ran: %s", m)
			}
		}
		return master
	})
}

// TestRestartWithLostState: the disk of the master is new. It learns its last version and transition number from its
// peers.
func TestRestartWithLostState(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		master, other := c.Hosts[0], c.Hosts[len(c.Hosts)-1]
		for i := range 20 { // let the version rise
			add(t, master, fmt.Sprintf("old-%d", i))
		}
		c.Within(10*time.Second, "all know", func() string { return knows(c, "old-19") })
		was, _ := other.View().Member(master.Addr)
		master.Kill()
		master.WipeDisk()
		master.Start()
		add(t, master, "new")
		c.Within(5*time.Second, "the new records win", func() string {
			if other.View().Name("new") == nil {
				return "the new record is missing"
			}
			if n := other.View().Name("old-3"); n != nil && len(n.Entries()) > 0 {
				return "a record of the earlier run is answered"
			}
			return ""
		})
		if is, _ := other.View().Member(master.Addr); is.Set.Version() <= was.Set.Version() {
			t.Errorf("version %d after %d", is.Set.Version(), was.Set.Version())
		}
		return master
	})
}

// TestPartition: the master is on one side of a partition, the other candidates are on the other side. Then the
// partition heals.
func TestPartition(t *testing.T) {
	for _, d := range []time.Duration{15 * time.Second, 5 * time.Minute} {
		t.Run(d.String(), func(t *testing.T) {
			story(t, func(c *sim.Cluster) *sim.Host {
				master, secondary := c.Hosts[0], c.Hosts[1]
				heal := c.Net.Cut(sim.Partition(halves(c)))
				time.Sleep(d)
				if d > time.Minute {
					// Each side answers with the hosts that it can see.
					if at := secondary.Points(); len(at) != 1 || at[0] != secondary.Addr {
						t.Errorf("on the far side DNS points to %v", at)
					}
					if at := master.Points(); len(at) != 1 || at[0] != master.Addr {
						t.Errorf("on the master's side DNS points to %v", at)
					}
				}
				heal()
				c.Within(10*time.Second, "all hosts are seen again", func() string { return allSeen(c) })
				return master
			})
		})
	}
}

// TestLargeCluster: among fifty hosts, the master's host crashes and returns. Then it is cut off from half of the others.
func TestLargeCluster(t *testing.T) {
	needs.OnlySoak(t)
	storyOf(t, 50, func(c *sim.Cluster) *sim.Host {
		master, secondary := c.Hosts[0], c.Hosts[1]
		master.Kill()
		c.Within(21*time.Second, "the secondary takes over", func() string { return c.Settled(secondary) })
		master.Start()
		c.Within(settling, "the master returns", func() string { return c.Settled(master) })
		heal := c.Net.Cut(sim.Partition(halves(c)))
		time.Sleep(5 * time.Minute)
		heal()
		c.Within(10*time.Second, "all hosts are seen again", func() string { return allSeen(c) })
		return master
	})
}

// TestDeaf: the master receives nothing for a while. Its own packets arrive.
func TestDeaf(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		heal := c.Net.Cut(sim.Deaf(c.Hosts[0].Addr))
		time.Sleep(40 * time.Second)
		heal()
		c.Within(10*time.Second, "all hosts are seen again", func() string { return allSeen(c) })
		return c.Hosts[0]
	})
}

// TestDeletedDuringPartition: records that were deleted during a partition do not come back from the other side.
func TestDeletedDuringPartition(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		near := c.Hosts[0]
		add(t, near, "kept")
		add(t, near, "deleted")
		c.Within(10*time.Second, "all know both", func() string { return knows(c, "deleted") + knows(c, "kept") })
		heal := c.Net.Cut(sim.Partition(halves(c)))
		time.Sleep(time.Second)
		if err := near.Core().Services.DeleteRecords(t.Context(), []string{"deleted"}); err != nil {
			t.Error(err)
		}
		add(t, near, "brief")
		time.Sleep(time.Minute)
		if err := near.Core().Services.DeleteRecords(t.Context(), []string{"brief"}); err != nil {
			t.Error(err)
		}
		heal()
		c.Within(10*time.Second, "all hosts are seen again", func() string { return allSeen(c) })
		c.Within(10*time.Second, "the deletion is known", func() string { return answered(c, "deleted") + answered(c, "brief") })
		c.Holds(30*time.Second, "and stays known", func() string {
			return answered(c, "deleted") + answered(c, "brief") + knows(c, "kept")
		})
		return near
	})
}

// TestShutdown: after a planned stop, the next node takes over without waiting for the lifetime.
func TestShutdown(t *testing.T) {
	story(t, func(c *sim.Cluster) *sim.Host {
		master, secondary := c.Hosts[0], c.Hosts[1]
		master.Shutdown()
		c.Within(2*time.Second, "the goodbye is heard", func() string {
			for _, h := range c.Hosts[1:] {
				if m, _ := h.View().Member(master.Addr); m.Status != catalog.Left {
					return fmt.Sprintf("%s has it as %v", h.Addr, m.Status)
				}
			}
			return ""
		})
		// Two rounds of 2 s, a hook, and the spreading of a few gossip rounds.
		c.Within(8*time.Second, "the secondary takes over", func() string { return c.Settled(secondary) })
		return secondary
	})
}

// halves returns the two sides of a partition. The master is on one, the other candidates are on the other.
func halves(c *sim.Cluster) (a, b []netip.Addr) {
	for i, h := range c.Hosts {
		if i == 0 || i > 3 && i%2 == 0 {
			a = append(a, h.Addr)
		} else {
			b = append(b, h.Addr)
		}
	}
	return a, b
}

func add(t *testing.T, h *sim.Host, name string) {
	t.Helper()
	_, err := h.Core().Services.AddRecords(context.Background(), []control.RecordSpec{{Name: name, TTL: 60, Priority: catalog.Master, Weight: 100}})
	if err != nil {
		t.Fatal(err)
	}
}

// knows returns which host does not answer the name, or "".
func knows(c *sim.Cluster, name string) string {
	for _, h := range c.Hosts {
		if n := h.View().Name(name); n == nil || len(n.Entries()) == 0 {
			return fmt.Sprintf("%s does not answer %s; ", h.Addr, name)
		}
	}
	return ""
}

// answered returns which host answers the name, or "".
func answered(c *sim.Cluster, name string) string {
	for _, h := range c.Hosts {
		if n := h.View().Name(name); n != nil && len(n.Entries()) > 0 {
			return fmt.Sprintf("%s answers %s; ", h.Addr, name)
		}
	}
	return ""
}

// allSeen returns which host does not see all hosts, or "".
func allSeen(c *sim.Cluster) string {
	for _, h := range c.Hosts {
		n := 0
		for e := range h.View().Entries() {
			if e.Priority == catalog.Origin {
				n++
			}
		}
		if n != len(c.Hosts) {
			return fmt.Sprintf("%s sees %d of %d hosts", h.Addr, n, len(c.Hosts))
		}
	}
	return ""
}

// count returns how often a host's hook ran with a status.
func count(c *sim.Cluster, h *sim.Host, status string) (n int) {
	for _, m := range c.World.Moves() {
		if strings.Contains(m, " "+h.Addr.String()+" "+status+" ") {
			n++
		}
	}
	return n
}

func moves(c *sim.Cluster) string { return strings.Join(c.World.Moves(), "\n") }
