package sim_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// slowRounds runs f on four hosts with the default times of an activity check, after
// the master has the address: 60 s to the first round, two rounds of 10 s.
func slowRounds(t *testing.T, f func(t *testing.T, c *sim.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := sim.NewCluster(t, 4)
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				rule := &cfg.ActivityChecks[0].Rule
				rule.StartDelay, rule.Interval = 60*time.Second, 10*time.Second
				cfg.HookTimeout = 40 * time.Second
			})
		}
		c.Start()
		defer c.Stop()
		c.Within(90*time.Second, "the master is active", func() string { return c.Settled(c.Hosts[0]) })
		if all := c.World.Moves(); len(all) != 1 {
			t.Errorf("the first start ran %d hooks, want one:\n%s", len(all), moves(c))
		}
		f(t, c)
	})
}

// handedOver checks that the next host took over within a second after the hook of the active one ended, and that no
// third host acted.
func handedOver(t *testing.T, c *sim.Cluster, since time.Time, from, to *sim.Host) {
	t.Helper()
	c.Within(25*time.Second, "the next host takes over", func() string {
		if c.World.Holder() != to.Addr {
			return "it does not have the address"
		}
		return ""
	})
	released, taken := from.Logged(since, `"hook ended" alias=`+sim.Service+" status=inactive"), to.Logged(since, `"hook started" alias=`+sim.Service+" status=active")
	if len(released) != 1 || len(taken) != 1 {
		t.Fatalf("%d releases, %d takeovers:\n%s", len(released), len(taken), moves(c))
	}
	if gap := taken[0].Sub(released[0]); gap < 0 || gap > time.Second {
		t.Errorf("taken %v after the release had ended", gap)
	}
	time.Sleep(30 * time.Second) // more than the rounds of the others
	for _, h := range c.Hosts {
		if n := len(h.Logged(since, `"hook started"`)); h != from && h != to && n != 0 {
			t.Errorf("%s ran %d hooks", h.Addr, n)
		}
	}
	if c.World.Holder() != to.Addr {
		t.Errorf("the address has moved on:\n%s", moves(c))
	}
}

// TestPlannedStop: when the active host stops, the next one takes over as soon as the hook has ended. It
// does not wait for its rounds. When the master returns, it gets the duty as soon as the other host has released it.
func TestPlannedStop(t *testing.T) {
	slowRounds(t, func(t *testing.T, c *sim.Cluster) {
		master, secondary := c.Hosts[0], c.Hosts[1]
		stopped := time.Now()
		master.Shutdown()
		handedOver(t, c, stopped, master, secondary)

		back := time.Now()
		master.Start()
		handedOver(t, c, back, secondary, master)
		if reason := master.Log(back); !strings.Contains(reason, "reason=return") {
			t.Errorf("the master's log does not say why:\n%s", reason)
		}
	})
}

// TestPlannedStopOfTwo: the master and the secondary stop together.
func TestPlannedStopOfTwo(t *testing.T) {
	slowRounds(t, func(t *testing.T, c *sim.Cluster) {
		master, secondary, backup := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		secondary.Shutdown()
		stopped := time.Now()
		master.Shutdown()
		c.Within(3*time.Second, "the first backup takes over", func() string {
			if c.World.Holder() != backup.Addr {
				return "it does not have the address"
			}
			return ""
		})
		if n := len(c.Hosts[3].Logged(stopped, "hook started")); n != 0 {
			t.Errorf("the second backup acted, too:\n%s", moves(c))
		}
	})
}

// TestDeleteOnActiveNode: mrkmctl delete on the active host releases the duty.
func TestDeleteOnActiveNode(t *testing.T) {
	slowRounds(t, func(t *testing.T, c *sim.Cluster) {
		master, secondary := c.Hosts[0], c.Hosts[1]
		began := time.Now()
		if err := master.Core().DeleteRecords(t.Context(), []string{sim.Service}); err != nil {
			t.Fatal(err)
		}
		handedOver(t, c, began, master, secondary)
	})
}

// TestReleaseHangs: the hook of the stopping host does not end. The next host waits for hook-timeout, 40 s
// here, and not for its rounds.
func TestReleaseHangs(t *testing.T) {
	slowRounds(t, func(t *testing.T, c *sim.Cluster) {
		master, secondary := c.Hosts[0], c.Hosts[1]
		master.HangHooks()
		stopped := time.Now()
		master.Shutdown()
		if took := time.Since(stopped); took < 40*time.Second {
			t.Fatalf("stopped after %v", took)
		}
		handedOver(t, c, stopped, master, secondary)
	})
}
