package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// In these stories, the hosts have no client check. They probe each other, and compare their default routes.

// compared is how long hosts take to find a difference: one idle round, and those that confirm it.
const compared = 13 * time.Second

const portClosed = "port 80 of mysql-server is closed on server-0"

// probesPorts is a check with a port, and the defaults of a file.
func probesPorts(c *sim.Cluster) {
	c.CheckPort()
	editDuties(c, func(d *config.Duty) { d.MoveWhenUnreached = true })
}

// probesAndPreempts adds preempt, which would use any wrong order at once.
func probesAndPreempts(c *sim.Cluster) {
	probesPorts(c)
	editDuties(c, func(d *config.Duty) { d.Preempt = 2 * time.Second })
}

func editDuties(c *sim.Cluster, change func(*config.Duty)) {
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) { change(&cfg.Duties[0]) })
	}
}

// closePort keeps peers and clients from some hosts, and from no others.
func closePort(c *sim.Cluster, hosts ...*sim.Host) {
	firewallOn(c, hosts...)
	for _, h := range c.Hosts {
		if slices.Contains(hosts, h) {
			h.SetPortWay(sim.Dropped)
		} else {
			h.SetPortWay(sim.Open)
		}
	}
}

// TestUnreachedStandby: a failover passes over a standby that clients would not reach. It takes over if no other host is left.
func TestUnreachedStandby(t *testing.T) {
	for name, story := range map[string]struct {
		fault func(*sim.Host)
		says  string
	}{
		"a firewall":        {func(h *sim.Host) { h.SetPortWay(sim.Dropped) }, portClosed + "2, and open on another host: port 80 does not respond"},
		"only the loopback": {func(h *sim.Host) { h.ListenAt(netip.MustParseAddr("127.0.0.1")) }, "port 80 refuses other hosts"},
		"no default route":  {func(h *sim.Host) { h.SetDefaultRoute(false) }, "server-02 has lost its default route for IPv4"},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveOf(t, 3, probesPorts, func(t *testing.T, c *sim.Cluster) *sim.Host {
				active, unreached, good := c.Hosts[0], c.Hosts[1], c.Hosts[2]
				story.fault(unreached)
				time.Sleep(compared)
				c.Within(time.Second, "reported", hasState(t, good, availability.Up, story.says))
				begin := time.Now()
				active.Kill()
				c.Within(4*time.Second, "the good standby takes over", acts(c, good))
				time.Sleep(compared)
				wantTimes(t, c, begin, 3300*time.Millisecond, 0, 1)
				good.Shutdown()
				c.Within(4*time.Second, "the last host takes over", acts(c, unreached))
				return unreached
			})
		})
	}
}

// TestNoDifference: none of these is a fault of one host.
func TestNoDifference(t *testing.T) {
	for name, change := range map[string]func(*sim.Cluster){
		"all hosts keep peers out": func(c *sim.Cluster) { closePort(c, c.Hosts...) },
		"no peer can probe": func(c *sim.Cluster) {
			c.Hosts[0].ForbidProbes()
			c.Hosts[2].ForbidProbes()
			closePort(c, c.Hosts[1])
		},
		"a server listens at the virtual IP": func(c *sim.Cluster) {
			c.Hosts[1].ListenAt(netip.MustParseAddr("127.0.0.1"), sim.VIP.Addr())
		},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveOf(t, 3, probesPorts, func(t *testing.T, c *sim.Cluster) *sim.Host {
				change(c)
				c.Holds(2*compared, "nothing is wrong", hasState(t, c.Hosts[0], availability.Up))
				c.Hosts[0].Kill()
				c.Within(4*time.Second, "the usual standby takes over", acts(c, c.Hosts[1]))
				return c.Hosts[1]
			})
		})
	}
}

// TestActiveHostLeaves: the service moves once, and returns after the repair, for which nobody reloads.
func TestActiveHostLeaves(t *testing.T) {
	firewall := func(c *sim.Cluster, isThere bool) {
		if isThere {
			closePort(c, c.Hosts[0])
		} else {
			closePort(c)
		}
	}
	lostRoute := func(c *sim.Cluster, isLost bool) { c.Hosts[0].SetDefaultRoute(!isLost) }
	for name, story := range map[string]struct {
		hosts  int
		fault  func(*sim.Cluster, bool)
		within time.Duration
		says   string
	}{
		"a firewall":           {3, firewall, compared, portClosed + "1"},
		"a firewall in a pair": {2, firewall, compared, portClosed + "1"},
		"a lost route":         {2, lostRoute, 23 * time.Second, "server-01 has lost its default route"},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveOf(t, story.hosts, probesAndPreempts, func(t *testing.T, c *sim.Cluster) *sim.Host {
				left, next, begin := c.Hosts[0], c.Hosts[1], time.Now()
				story.fault(c, true)
				c.Within(story.within, "moved", acts(c, next))
				c.Holds(time.Minute, "preempt does not lead back", acts(c, next))
				wantTimes(t, c, begin, time.Second, 0, 1)
				wantWords(t, journalsOf(c), "inactive reason=failover cause=unreached")
				c.Within(time.Second, "reported", hasState(t, next, availability.Up, story.says))
				wantProblem(t, next, problem.LeftUnreached.Row, 0)
				story.fault(c, false)
				c.Within(compared, "back", acts(c, left))
				return left
			})
		})
	}
}

// TestActiveHostStays: the peers do not reach the active host, or it has lost its route, and nothing moves.
func TestActiveHostStays(t *testing.T) {
	for name, story := range map[string]struct {
		hosts int
		fault func(*testing.T, *sim.Cluster)
		state availability.State
		says  string
	}{
		"clients are served": {3, func(_ *testing.T, c *sim.Cluster) {
			c.Hosts[0].SetPortWay(sim.Dropped)
			c.World.SetInside(func(*sim.Host) sim.Inside { return sim.Inside{Ignores: true, Serves: true} })
		}, availability.Up, portClosed + "1"},
		"no client comes to a pair": {2, func(_ *testing.T, c *sim.Cluster) {
			c.Hosts[0].SetPortWay(sim.Dropped)
		}, availability.Degraded, "only one host tests it"},
		"frozen": {3, func(t *testing.T, c *sim.Cluster) {
			order(t, c.Hosts[0], control.Order{Action: "freeze", Alias: sim.Service})
			closePort(c, c.Hosts[0])
		}, availability.Down, "it is frozen or paused"},
		"the default of a database": {3, func(t *testing.T, c *sim.Cluster) {
			editDuties(c, func(d *config.Duty) { d.MoveWhenUnreached = false })
			reload(t, c.Hosts...)
			closePort(c, c.Hosts[0])
		}, availability.Down, "move-when-unreached is off"},
		"all have lost the route": {3, func(_ *testing.T, c *sim.Cluster) {
			for _, h := range c.Hosts {
				h.SetDefaultRoute(false)
			}
		}, availability.Degraded, "server-01 has lost its default route"},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveOf(t, story.hosts, probesAndPreempts, func(t *testing.T, c *sim.Cluster) *sim.Host {
				begin := time.Now()
				story.fault(t, c)
				time.Sleep(40 * time.Second)
				c.Within(time.Second, name, hasState(t, c.Hosts[1], story.state, story.says))
				wantTimes(t, c, begin, 0, 0, 0)
				return c.Hosts[0]
			})
		})
	}
}

// TestNeverReachedHostStays: its firewall may let in only clients.
func TestNeverReachedHostStays(t *testing.T) {
	setUp := func(c *sim.Cluster) {
		probesAndPreempts(c)
		c.Hosts[0].SetPortWay(sim.Dropped)
	}
	oneActiveOf(t, 3, setUp, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Holds(time.Minute, "it stays", acts(c, c.Hosts[0]))
		c.Within(time.Second, "reported", hasState(t, c.Hosts[1], availability.Up, portClosed+"1"))
		return c.Hosts[0]
	})
}

// TestCostOfProbes: a host probes three peers every 5 s, however many services have that port. A false in the file ends that.
func TestCostOfProbes(t *testing.T) {
	setUp := func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				for i := range 5 {
					alias, check := cfg.Aliases[0], cfg.HealthChecks[0]
					alias.Name = fmt.Sprint("further-", i)
					check.Name = alias.Name
					cfg.Aliases = append(cfg.Aliases, alias)
					cfg.HealthChecks = append(cfg.HealthChecks, check)
					cfg.Duties = append(cfg.Duties, config.Duty{Name: alias.Name, FollowDuty: true, TakeoverAfter: 3 * time.Second, ActivateTimeout: 8 * time.Second})
				}
			})
		}
		c.CheckPort()
	}
	oneActiveOf(t, 6, setUp, func(t *testing.T, c *sim.Cluster) *sim.Host {
		wantProbes := func(want int) {
			t.Helper()
			time.Sleep(compared)
			before := c.Hosts[0].Probes()
			time.Sleep(20 * time.Second)
			if got := c.Hosts[0].Probes() - before; got != want {
				t.Errorf("%d probes in 20 s, want %d", got, want)
			}
		}
		wantProbes(12)
		c.Hosts[0].Edit(func(cfg *config.Config) {
			for i := range cfg.Duties {
				cfg.Duties[i].NoProbes = true
			}
		})
		reload(t, c.Hosts[0])
		wantProbes(0)
		return c.Hosts[0]
	})
}
