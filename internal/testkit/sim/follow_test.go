package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// This file has services that follow the primary of another tool. Cluster.Choose stands for that tool.

func following(t *testing.T, f func(t *testing.T, c *sim.Cluster) (end *sim.Host)) {
	t.Helper()
	oneActiveWith(t, (*sim.Cluster).Follow, f)
}

// follows lets the tool choose a host, and expects the VIP there within half a second.
func follows(c *sim.Cluster, h *sim.Host) {
	c.Choose(h)
	c.Within(500*time.Millisecond, "the VIP follows", onlyAt(c, h))
}

func onlyAt(c *sim.Cluster, h *sim.Host) func() string {
	return func() string {
		holders := c.World.VIPHolders()
		return unless(slices.Equal(holders, []netip.Addr{h.Addr}), "the VIP is at %v", holders)
	}
}

func wantNoProblems(t *testing.T, c *sim.Cluster) {
	t.Helper()
	for _, h := range c.Hosts {
		if all := h.Core().Survey.Problems(t.Context()); len(all) > 0 {
			t.Errorf("%s lists %+v", h.Addr, all)
		}
	}
}

// TestFollowSwitchovers: moves never slow down, and neither they nor the replicas are a fault.
func TestFollowSwitchovers(t *testing.T) {
	for name, change := range map[string]func(*sim.Cluster){"vip": func(*sim.Cluster) {}, "exclusive": (*sim.Cluster).Exclusive} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, func(c *sim.Cluster) { c.Follow(); change(c) }, switchOver)
		})
	}
}

func switchOver(t *testing.T, c *sim.Cluster) *sim.Host {
	begin := time.Now()
	for i := range 10 {
		c.Choose()
		time.Sleep(2 * time.Second)
		wantProblem(t, c.Hosts[0], problem.NoneChosen.Row, 1)
		wantWords(t, whyText(t, c.Hosts[0]), "not known to be the primary") // the check may be broken
		follows(c, c.Hosts[(i+1)%3])
		time.Sleep(5 * time.Second)
		wantNoProblems(t, c)
	}
	wantTimes(t, c, begin, time.Second, 0, 10)
	wantWords(t, statusText(t, c.Hosts[0]), "OK: mysql-server works", "server-02 follows server-01 (standby), server-03 (standby)")
	wantWords(t, whyText(t, c.Hosts[0]), "server-02 took over because follow no longer passed on server-01",
		"If server-02 died now, mysql-server would follow the next primary", "not the primary", "!unhealthy", "!failback", "!To do")
	wantWords(t, pastText(t, c.Hosts[0], begin), "10 outages", "!health")
	for _, h := range c.Hosts {
		wantWords(t, h.Log(begin), "!unhealthy", "!level=WARN")
		if slices.ContainsFunc(h.Journal(), func(e journal.Entry) bool { return e.Event == journal.Unhealthy || e.Reason == "failover" }) {
			t.Errorf("%s has a fault in its journal: %+v", h.Addr, h.Journal())
		}
	}
	return c.Hosts[1]
}

// TestFollowUnclearChoice: the VIP stays while none passes, or two do, and both are problems.
func TestFollowUnclearChoice(t *testing.T) {
	following(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		a, b, third := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		for _, x := range []struct {
			chosen []*sim.Host
			state  availability.State
			status string
		}{
			{nil, availability.Down, "Cause: follow of mysql-server passes on no host: on server-01: the service does not answer"},
			{[]*sim.Host{a, b}, availability.Up, "WARNING: follow of mysql-server passes on more than one host"},
			{[]*sim.Host{b, third}, availability.Down, "more than one host: it passes on server-02, server-03, so the service does not move"},
		} {
			begin := time.Now()
			if len(x.chosen) > 0 { // not one after the other
				c.Choose(append(x.chosen, a)...)
				time.Sleep(time.Second)
			}
			c.Choose(x.chosen...)
			c.Holds(15*time.Second, fmt.Sprintf("with %d chosen hosts", len(x.chosen)), onlyAt(c, a))
			wantWords(t, statusText(t, third), x.status)
			if got := standingOn(t, third).State; got != x.state {
				t.Errorf("%s: the service is %v", x.status, got)
			}
			wantWords(t, a.Log(begin), "the service cannot follow its primary")
			wantWords(t, b.Log(begin), "!level=WARN")
			c.Choose(a)
			time.Sleep(2 * time.Second)
			wantNoProblems(t, c)
		}
		return a
	})
}

// TestFollowDeadPrimary: no replica takes the VIP before the tool has promoted it.
func TestFollowDeadPrimary(t *testing.T) {
	following(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].Kill()
		c.Holds(30*time.Second, "no replica has the VIP", func() string { return unless(len(c.World.VIPHolders()) == 0, "one has it") })
		wantWords(t, whyText(t, c.Hosts[1]), "mysql-server is DOWN", "passes on no host", "It waits until follow passes on a host.")
		follows(c, c.Hosts[2])
		return c.Hosts[2]
	})
}

// TestFollowBehindFirewall: the old primary hears no other host, and its kernel still answers for the VIP.
func TestFollowBehindFirewall(t *testing.T) {
	following(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		old, begin := c.Hosts[0], time.Now()
		heal := c.Net.Block(func(from, to netip.Addr) bool { return (from == old.Addr) != (to == old.Addr) })
		c.Choose()
		c.Holds(20*time.Second, "the VIP stays while no host is chosen", onlyAt(c, old))
		follows(c, c.Hosts[1])
		heal()
		time.Sleep(20 * time.Second)
		wantTimes(t, c, begin, 300*time.Millisecond, 0, 1)
		return c.Hosts[1]
	})
}

// TestFollowOrders: a move is refused, a drain holds nothing back, and a freeze does.
func TestFollowOrders(t *testing.T) {
	following(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		a, b := c.Hosts[0], c.Hosts[1]
		wantWords(t, order(t, a, control.Order{Action: control.Move, Alias: sim.Service}), "switch over with that tool")
		wantWords(t, drainRefusals(t, a), "STAYS HERE: it follows the primary of another tool")
		follows(c, b)
		time.Sleep(2 * time.Second)
		if refusals := drainRefusals(t, a); refusals != "" {
			t.Errorf("the drain of a replica fails: %s", refusals)
		}
		follows(c, a)

		order(t, a, control.Order{Action: control.Freeze, Alias: sim.Service})
		order(t, b, control.Order{Action: control.Drain}) // it does not hide the freeze
		c.Choose(b)
		c.Holds(15*time.Second, "a frozen VIP stays", onlyAt(c, a))
		wantWords(t, statusText(t, a), "mysql-server is DOWN", "mrkmctl unfreeze", "!passes on no host", "!undrain")
		order(t, a, control.Order{Action: control.Unfreeze, Alias: sim.Service})
		return b
	})
}
