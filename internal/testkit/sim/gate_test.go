package sim_test

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// This file has the stories of the gate that planned work passes.

var drainService = control.Order{Action: control.Drain, Alias: sim.Service}

// attempt gives an order. It returns the response, and whether the exit status is 0.
func attempt(t *testing.T, h *sim.Host, o control.Order) (response string, hasPassed bool) {
	steps, err := h.Core().Orders.Order(t.Context(), o)
	if err != nil {
		return err.Error(), false
	}
	var lines []string
	for _, s := range steps {
		lines = append(lines, s.Text)
	}
	return strings.Join(lines, "\n"), !slices.ContainsFunc(steps, func(s control.Step) bool { return s.Failed })
}

// wantRefused expects that an order and its dry run fail with the same response, which has some words.
func wantRefused(t *testing.T, h *sim.Host, o control.Order, words ...string) {
	t.Helper()
	response, hasPassed := attempt(t, h, o)
	o.DryRun = true
	if preview, wouldPass := attempt(t, h, o); hasPassed || wouldPass || preview != response {
		t.Errorf("%s passes: %v\n%s\nits dry run passes: %v\n%s", o.Action, hasPassed, response, wouldPass, preview)
	}
	wantWords(t, response, words...)
}

// wantPassed expects that an order succeeds with some words.
func wantPassed(t *testing.T, h *sim.Host, o control.Order, words ...string) {
	t.Helper()
	response, hasPassed := attempt(t, h, o)
	if !hasPassed {
		t.Errorf("%s on %v fails:\n%s", o.Action, h.Addr, response)
	}
	wantWords(t, response, words...)
}

func forced(o control.Order) control.Order {
	o.Force = true
	return o
}

// twoBackends runs a story with a service that each of two hosts serves.
func twoBackends(t *testing.T, story func(*testing.T, *sim.Cluster)) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 2)
		withoutActiveHost(t, c)
		for _, h := range c.Hosts {
			h.Start()
		}
		defer c.Stop()
		time.Sleep(20 * time.Second)
		story(t, c)
	})
}

// drainAtOnce gives the same drain on all hosts at the same time, and returns those on which it has passed.
func drainAtOnce(t *testing.T, c *sim.Cluster, o control.Order) (drained []*sim.Host) {
	hasPassed := make([]bool, len(c.Hosts))
	var draining sync.WaitGroup
	for i, h := range c.Hosts {
		h.SlowDisk(time.Second) // so no drain is stored before the other one is judged
		draining.Go(func() { _, hasPassed[i] = attempt(t, h, o) })
	}
	draining.Wait()
	for i, h := range c.Hosts {
		h.SlowDisk(0)
		if hasPassed[i] {
			drained = append(drained, h)
		}
	}
	return drained
}

// TestLastBackend: its drain is refused, and leaves nothing behind. The broken host may go.
func TestLastBackend(t *testing.T) {
	twoBackends(t, func(t *testing.T, c *sim.Cluster) {
		last, broken := c.Hosts[0], c.Hosts[1]
		broken.Break()
		time.Sleep(5 * time.Second)
		wantRefused(t, last, drainService, "STAYS HERE: without this host, mysql-server would have no working host", "nothing was drained", "--force")
		wantRefused(t, last, control.Order{Action: control.Drain}, "DO NOT STOP THIS HOST", "nothing was drained")
		wantMarked(t, c, "drained")
		wantPassed(t, broken, drainService)
		wantPassed(t, last, forced(drainService), "FORCED, although", "stays as it is")
		if points := broken.Points(); !slices.Equal(points, []netip.Addr{last.Addr}) {
			t.Errorf("the name leads to %v", points)
		}
	})
}

// TestLastBackendsAtOnce: two operators run `drain && stop` at the same time. Clients keep a backend.
func TestLastBackendsAtOnce(t *testing.T) {
	for _, o := range []control.Order{drainService, {Action: control.Drain}} {
		twoBackends(t, func(t *testing.T, c *sim.Cluster) {
			drained := drainAtOnce(t, c, o)
			for _, h := range drained {
				h.Break()
			}
			time.Sleep(5 * time.Second)
			if c.Hosts[0].Points() == nil {
				t.Errorf("%d drains have passed, and the name leads nowhere", len(drained))
			}
			if len(drained) == 0 { // each has given way to the other
				wantPassed(t, c.Hosts[0], o)
			}
		})
	}
}

// TestPairAtOnce: the active host and its only standby are drained at the same time. Only one is drained afterwards.
func TestPairAtOnce(t *testing.T) {
	oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		drained := drainAtOnce(t, c, drainService)
		if len(drained) > 1 {
			t.Fatal("both drains have passed")
		}
		for _, h := range c.Hosts {
			own, _ := roster.ServiceOf(h.View(), sim.Service, nil).Candidate(h.Addr)
			if own.Drained && !slices.Contains(drained, h) {
				t.Errorf("%v is drained, although its command has failed", h.Addr)
			}
		}
		if slices.Contains(drained, c.Hosts[0]) {
			return c.Hosts[1]
		}
		return c.Hosts[0]
	})
}

// TestDrainDuringHandover: the only standby is drained at each moment of the drain of the active host. One of them serves.
func TestDrainDuringHandover(t *testing.T) {
	for step := range 16 {
		after := time.Duration(step) * 333 * time.Microsecond // a packet takes less than a millisecond
		t.Run(after.String(), func(t *testing.T) {
			oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
				active, standby := c.Hosts[0], c.Hosts[1]
				var draining sync.WaitGroup
				draining.Go(func() { attempt(t, active, drainService) })
				time.Sleep(after)
				_, isStandbyDrained := attempt(t, standby, drainService)
				draining.Wait()
				if isStandbyDrained {
					return active
				}
				return standby
			})
		})
	}
}

// TestDrainOfLastStandby: that is allowed. The active host then goes only by force, and as soon as it can.
func TestDrainOfLastStandby(t *testing.T) {
	oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, standby := c.Hosts[0], c.Hosts[1]
		wantPassed(t, standby, drainService, "this host does not take it over")
		time.Sleep(time.Second)
		wantRefused(t, active, drainService, "STAYS HERE: no other host can take over")
		order(t, standby, control.Order{Action: control.Undrain})
		c.Holds(10*time.Second, "the refused drain moves nothing", func() string { return c.Acts(active) })
		wantPassed(t, standby, drainService)
		time.Sleep(time.Second)
		wantWords(t, order(t, active, forced(drainService)), "It moves as soon as one can")
		order(t, standby, control.Order{Action: control.Undrain})
		return standby
	})
}

// TestAnnouncedStop: mrkmctl apply is about to restart one daemon, so the other backend stays for a while.
func TestAnnouncedStop(t *testing.T) {
	twoBackends(t, func(t *testing.T, c *sim.Cluster) {
		wantPassed(t, c.Hosts[0], control.Order{Action: control.ReadyToStop, Reason: "apply"})
		wantRefused(t, c.Hosts[1], drainService, "nothing was drained")
		time.Sleep(15 * time.Second)
		wantPassed(t, c.Hosts[0], control.Order{Action: control.ReadyToStop}) // this only asks
		wantPassed(t, c.Hosts[1], drainService)
	})
}

// TestGateAsksCloud: while the API is down, the address could not follow. The gate finds that out before any report.
func TestGateAsksCloud(t *testing.T) {
	oneActiveWith(t, (*sim.Cluster).InCloud, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		move := control.Order{Action: control.Move, Alias: sim.Service, To: "server-02"}
		begin := time.Now()
		c.Cloud.Set(sim.CloudFaults{Down: true})
		for _, o := range []control.Order{drainService, {Action: control.Drain}, move} {
			wantRefused(t, active, o, "the cloud may not move the address of mysql-server to server-02", "--force")
		}
		wantTimes(t, c, begin, 0, 0, 0)
		wantPassed(t, c.Hosts[2], drainService)
		time.AfterFunc(5*time.Second, func() { c.Cloud.Set(sim.CloudFaults{}) })
		wantPassed(t, active, forced(move), "server-02 is active", "FORCED, although the cloud")
		return c.Hosts[1]
	})
}

// TestGateTestsArbiter: each voter answers, but they do not reach each other. A host that released its lease could not get it back.
func TestGateTestsArbiter(t *testing.T) {
	threeWitnesses := func(c *sim.Cluster) {
		c.Exclusive()
		arbiter := c.Hosts[0].File().Arbiter // all hosts share it
		for i, h := range c.Hosts[2:] {
			arbiter.Voters[i] = h.Addr
			h.Edit(func(cfg *config.Config) { cfg.Aliases, cfg.HealthChecks, cfg.Duties = nil, nil, nil })
		}
	}
	oneActiveOf(t, 5, threeWitnesses, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		voters := active.File().Arbiter.Voters
		move := control.Order{Action: control.Move, Alias: sim.Service}
		begin := time.Now()
		heal := c.Net.Cut(func(from, to netip.Addr) bool {
			return from != to && slices.Contains(voters, from) && slices.Contains(voters, to)
		})
		for _, o := range []control.Order{move, drainService} {
			wantRefused(t, active, o, "the arbiter has not stored a test write")
		}
		wantTimes(t, c, begin, 0, 0, 0)
		heal()
		time.Sleep(20 * time.Second)
		wantPassed(t, active, move, "server-02 is active")
		return c.Hosts[1]
	})
}

// TestNewClientCheck: a standby tries it for mrkmctl apply, although the active host has none yet, and polls nobody.
func TestNewClientCheck(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		try := control.Order{Action: control.TryClientCheck, Alias: sim.Service}
		reload := func(h *sim.Host, check string) {
			h.SetClientCheck(check)
			rereads["reload"](t, h)
			time.Sleep(time.Second)
		}
		active, standby := c.Hosts[0], c.Hosts[1]
		reload(standby, sim.WrongCheck)
		wantRefused(t, standby, try, "its client-check fails")
		reload(standby, goodCheck)
		wantPassed(t, standby, try)
		reload(active, sim.WrongCheck)
		wantPassed(t, active, try) // it cannot judge that
		return active
	})
}

// TestDrainEndsOutage: clients reach nothing at the active host, so even a standby that goes last is better.
func TestDrainEndsOutage(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].LoseBackend(true)
		c.Hosts[2].LoseBackend(true)
		time.Sleep(noticedWithin)
		blockAt(c, c.Hosts[0], sim.Refused)
		time.Sleep(noticed + time.Second)
		wantWords(t, statusText(t, c.Hosts[0]), "mysql-server down")
		wantWords(t, order(t, c.Hosts[0], control.Order{Action: control.Drain, Alias: sim.Service}), "server-02 is active")
		c.Within(time.Second, "the standby takes over", func() string { return c.Acts(c.Hosts[1]) })
		return c.Hosts[1]
	})
}
