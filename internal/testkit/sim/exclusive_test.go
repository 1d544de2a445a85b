package sim_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

func exclusive(t *testing.T, f func(t *testing.T, c *sim.Cluster) (end *sim.Host)) {
	t.Helper()
	oneActiveWith(t, (*sim.Cluster).Exclusive, f)
}

// TestExclusiveHostDies: the lease of a dead host ends, and the next one takes it.
func TestExclusiveHostDies(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		c.Hosts[0].Kill()
		c.Within(5*time.Second, "the next host takes over", func() string { return c.Acts(c.Hosts[1]) })
		wantTimes(t, c, start, 3600*time.Millisecond, 0, 1)
		answer, err := c.Hosts[1].Core().Past.Why(t.Context(), sim.Service)
		if want := "The quorum needs server-02 and server-03: keep them running"; err != nil || !strings.Contains(answer.Text(time.Now()), want) {
			t.Errorf("%v, want %q in\n%s", err, want, answer.Text(time.Now()))
		}
		c.Hosts[0].Start()
		time.Sleep(20 * time.Second)
		return c.Hosts[1]
	})
}

// TestExclusivePartition: the active host is alone. It stops before the other side starts.
func TestExclusivePartition(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		heal := c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[0].Addr}, []netip.Addr{c.Hosts[1].Addr, c.Hosts[2].Addr}))
		time.Sleep(20 * time.Second)
		wantTimes(t, c, start, 1200*time.Millisecond, 0, 1)
		heal()
		time.Sleep(20 * time.Second)
		wantTimes(t, c, start, 1200*time.Millisecond, 0, 1)
		return c.Hosts[1]
	})
}

// TestExclusivePlannedStop: the node releases the lease, so the next host does not wait for its end.
func TestExclusivePlannedStop(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		c.Hosts[0].Shutdown()
		time.Sleep(time.Second)
		wantTimes(t, c, start, 200*time.Millisecond, 0, 1)
		c.Hosts[0].Start()
		return c.Hosts[1]
	})
}

// TestExclusiveRestart: a restart hands the lease to the next process.
func TestExclusiveRestart(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		c.Hosts[0].Pause()
		time.Sleep(time.Second)
		c.Hosts[0].Start()
		time.Sleep(10 * time.Second)
		wantTimes(t, c, start, 0, 0, 0)
		return c.Hosts[0]
	})
}

// becomeExclusive restarts all hosts with an exclusive alias, one after the other, and the active one last.
func becomeExclusive(c *sim.Cluster) {
	c.Exclusive()
	for _, h := range []*sim.Host{c.Hosts[1], c.Hosts[2], c.Hosts[0]} {
		h.Pause()
		time.Sleep(time.Second)
		h.Start()
		time.Sleep(time.Second)
	}
}

// TestBecomeExclusive: the active host stays active while it takes the first lease.
func TestBecomeExclusive(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		becomeExclusive(c)
		time.Sleep(10 * time.Second)
		wantTimes(t, c, start, 0, 0, 0)
		if len(c.Hosts[0].Logged(start, "lease: taken")) != 1 {
			t.Error("it has no lease")
		}
		return c.Hosts[0]
	})
}

// TestBecomeExclusiveSlowly: the active host is restarted several times before there is an arbiter.
func TestBecomeExclusiveSlowly(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		c.Exclusive()
		for range 3 {
			c.Hosts[0].Pause()
			time.Sleep(time.Second)
			c.Hosts[0].Start()
			time.Sleep(5 * time.Second)
		}
		becomeExclusive(c)
		time.Sleep(10 * time.Second)
		wantTimes(t, c, start, 0, 0, 0)
		return c.Hosts[0]
	})
}

// TestBecomeExclusiveInPartition: a partition begins before there is a lease, and the other side takes it. The host
// that was active from before yields.
func TestBecomeExclusiveInPartition(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		becomeExclusive(c)
		time.Sleep(time.Second)
		heal := c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[0].Addr}, []netip.Addr{c.Hosts[1].Addr, c.Hosts[2].Addr}))
		time.Sleep(20 * time.Second)
		if got := c.World.VIPHolders(); len(got) != 2 {
			t.Errorf("%v are active: the first lease came too early for this test", got)
		}
		heal()
		return c.Hosts[1]
	})
}

// TestReleaseLease: the active host is gone, and the others lost what identifies them to the arbiter. An operator
// releases the lease.
func TestReleaseLease(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		if err := c.Hosts[1].Core().Arbiter.ReleaseLease(t.Context(), sim.Service, nil); err == nil {
			t.Error("the lease of a running host was released")
		}
		for _, h := range c.Hosts {
			h.Kill()
		}
		for _, h := range c.Hosts[1:] {
			if err := os.Remove(filepath.Join(h.Disk(), "lib", "murakumo", "state.json")); err != nil {
				t.Fatal(err)
			}
			h.Start()
		}
		time.Sleep(20 * time.Second)
		if got := c.World.VIPHolders(); len(got) > 0 {
			t.Errorf("%v became active without an operator", got)
		}
		if err := c.Hosts[1].Core().Arbiter.ReleaseLease(t.Context(), sim.Service, nil); err != nil {
			t.Fatal(err)
		}
		active := c.Hosts[2] // the first one has tried in vain, and lets others go first
		c.Within(5*time.Second, "a host is active", func() string { return c.Acts(active) })
		c.Hosts[0].Start()
		return active
	})
}

// TestExclusiveArbiterReturns: a host wanted the lease in vain, because it was the only voter. When the arbiter works and
// another host is active, the first one can take over from it at once.
func TestExclusiveArbiterReturns(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts {
			h.Kill()
		}
		c.Hosts[0].Start()
		time.Sleep(40 * time.Second)
		c.Hosts[1].Start()
		c.Within(10*time.Second, "the other host is active", func() string { return c.Acts(c.Hosts[1]) })
		time.Sleep(5 * time.Second)
		c.Hosts[1].Break()
		c.Within(2*time.Second, "the first host takes over", func() string { return c.Acts(c.Hosts[0]) })
		return c.Hosts[0]
	})
}

// TestAllVotersReplacedAtOnce: an operator writes three other voters into all files, and has restarted half of the hosts
// when a partition begins. The new voters start no second arbiter before most of the old ones have stopped.
func TestAllVotersReplacedAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 6)
		c.OneActive()
		c.Exclusive()
		c.Start()
		defer c.Stop()
		old, next := c.Hosts[:3], c.Hosts[3:]
		c.Within(10*time.Second, "the master is active", func() string { return c.Acts(c.Hosts[0]) })
		arbiter := *c.Hosts[0].File().Arbiter
		arbiter.Voters = addresses(next)
		restart := func(hosts []*sim.Host) {
			for _, h := range hosts {
				h.Edit(func(cfg *config.Config) { cfg.Arbiter = &arbiter })
				h.Pause()
				time.Sleep(time.Second)
				h.Start()
				time.Sleep(5 * time.Second)
			}
		}
		start := time.Now()
		restart(next)
		want := "[10.0.0.1 10.0.0.2 10.0.0.3] vote by an earlier list"
		if a, err := next[0].Core().Survey.Arbiter(t.Context()); err != nil || !strings.HasPrefix(a.Voters[0].Problem, want) {
			t.Errorf("the new voters: %+v, %v", a.Voters, err)
		}
		heal := c.Net.Cut(sim.Partition(addresses(old), addresses(next)))
		time.Sleep(30 * time.Second)
		heal()
		time.Sleep(10 * time.Second)
		wantTimes(t, c, start, 0, 0, 0)
		restart(old)
		c.Hosts[0].Kill()
		c.Within(10*time.Second, "the next host takes over with the new voters", func() string { return c.Acts(c.Hosts[1]) })
	})
}

func addresses(hosts []*sim.Host) (all []netip.Addr) {
	for _, h := range hosts {
		all = append(all, h.Addr)
	}
	return all
}
