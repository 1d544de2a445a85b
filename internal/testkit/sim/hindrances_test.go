package sim_test

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

// noticedWithin is how long a host may need to publish a hindrance, if nobody asks for its problems.
const noticedWithin = 7 * time.Second

// TestStandbyWithoutBackendGoesLast: the backup takes over first. When that dies, too, the secondary is better than none.
func TestStandbyWithoutBackendGoesLast(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].LoseBackend(true)
		time.Sleep(noticedWithin)
		c.Hosts[0].Kill()
		c.Within(4*time.Second, "the host with a backend takes over", func() string { return c.Acts(c.Hosts[2]) })
		wantWords(t, statusText(t, c.Hosts[2]), "server-02 (not ready)")
		wantWords(t, whyText(t, c.Hosts[2]), "healthy, but the listener front on server-02 has no backend")
		c.Hosts[2].Kill()
		c.Within(4*time.Second, "the last host takes over, and as soon", func() string { return c.Acts(c.Hosts[1]) })
		return c.Hosts[1]
	})
}

// TestRepairEndsHindrance: the standby has its place again, without an order.
func TestRepairEndsHindrance(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].LoseBackend(true)
		time.Sleep(noticedWithin)
		c.Hosts[1].LoseBackend(false)
		time.Sleep(2 * time.Second)
		c.Hosts[0].Kill()
		return c.Hosts[1]
	})
}

// obstacle is a problem of a part that no step of the failover asks.
var obstacle = problem.Problem{Code: "obstacle", Kind: problem.KindService, Severity: problem.Warning, Effect: problem.Stops, Title: "{host} is not able"}

// TestAnyPartCanStopTakeover: not even the last host takes over, until the problem ends.
func TestAnyPartCanStopTakeover(t *testing.T) {
	oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].Report(true, obstacle)
		time.Sleep(noticedWithin)
		c.Hosts[0].Kill()
		time.Sleep(20 * time.Second)
		if holders := c.World.VIPHolders(); len(holders) > 0 {
			t.Errorf("%v has taken over", holders)
		}
		wantWords(t, whyText(t, c.Hosts[1]), "server-02 is not able")
		c.Hosts[1].Report(false, obstacle)
		c.Within(2*time.Second, "it takes over", func() string { return c.Acts(c.Hosts[1]) })
		return c.Hosts[1]
	})
}

// TestHindranceOfActiveHostMovesNothing: its service may well serve the clients.
func TestHindranceOfActiveHostMovesNothing(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, start := c.Hosts[0], time.Now()
		active.Report(true, obstacle)
		active.LoseHook(true)
		active.LoseBackend(true)
		time.Sleep(time.Minute)
		wantTimes(t, c, start, 0, 0, 0)
		return active
	})
}

// TestFaultOfAllHostsChangesNothing: a move works as without the fault, and so does the order of a failover.
func TestFaultOfAllHostsChangesNothing(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts {
			h.LoseBackend(true)
		}
		time.Sleep(noticedWithin)
		order(t, c.Hosts[0], control.Order{Action: control.Move, Alias: sim.Service})
		c.Within(time.Second, "the move leads to the secondary", func() string { return c.Acts(c.Hosts[1]) })
		c.Hosts[1].Kill()
		return c.Hosts[0]
	})
}

// TestFaultOfAllHostsBeginsNoRound: clients reach no host, and no other host has a backend either.
func TestFaultOfAllHostsBeginsNoRound(t *testing.T) {
	oneActiveWith(t, movesWhenUnreached, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts {
			h.LoseBackend(true)
		}
		time.Sleep(noticedWithin)
		start := time.Now()
		firewallOn(c, c.Hosts...)
		time.Sleep(time.Minute)
		wantTimes(t, c, start, 0, 0, 0)
		return c.Hosts[0]
	})
}

// TestOnlyForceWaivesDoubt: it waives that clients would fail, and not that the takeover itself would.
func TestOnlyForceWaivesDoubt(t *testing.T) {
	oneActiveWith(t, attaches, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].LoseBackend(true)
		c.Hosts[2].LoseHook(true)
		time.Sleep(noticedWithin)
		start := time.Now()
		moveTo := func(h *sim.Host, isForced bool) string {
			return order(t, c.Hosts[0], control.Order{Action: control.Move, Alias: sim.Service, To: h.Addr.String(), Force: isForced})
		}
		wantWords(t, moveTo(c.Hosts[1], false), "has no backend")
		wantWords(t, moveTo(c.Hosts[2], true), "on-activate of mysql-server cannot run")
		wantTimes(t, c, start, 0, 0, 0)
		moveTo(c.Hosts[1], true)
		return c.Hosts[1]
	})
}

// listenerOn lets the client check test a listener that only some hosts have.
func listenerOn(hosts ...int) func(*sim.Cluster) {
	return func(c *sim.Cluster) {
		clientCheck(goodCheck)(c)
		at := netip.MustParseAddrPort("0.0.0.0:80")
		for _, h := range c.Hosts {
			h.Listeners = []doctor.Listener{}
		}
		for _, i := range hosts {
			c.Hosts[i].Listeners = []doctor.Listener{{Name: "front", Network: "tcp", Listen: at, TestedBy: []string{sim.Service}}}
			c.Hosts[i].Edit(func(cfg *config.Config) { cfg.Proxies = []config.Proxy{{Name: "front", Listen: at}} })
		}
	}
}

// TestFailoverNeedsTheListener: it passes over a standby whose file lacks it.
func TestFailoverNeedsTheListener(t *testing.T) {
	oneActiveWith(t, listenerOn(0, 2), func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].Kill()
		return c.Hosts[2]
	})
}

// TestPlannedMovesNeedTheListener: they pass over a standby that lacks it, and move nothing if all do.
func TestPlannedMovesNeedTheListener(t *testing.T) {
	for _, action := range []control.Action{control.Move, control.Drain} {
		for _, end := range []int{0, 2} {
			oneActiveWith(t, listenerOn(0, end), func(t *testing.T, c *sim.Cluster) *sim.Host {
				time.Sleep(time.Minute)
				order(t, c.Hosts[0], control.Order{Action: action, Alias: sim.Service})
				order(t, c.Hosts[0], control.Order{Action: control.Undrain, Alias: sim.Service})
				wantWords(t, whyText(t, c.Hosts[0]), "healthy, but mysql-server has no TCP listener")
				return c.Hosts[end]
			})
		}
	}
}
