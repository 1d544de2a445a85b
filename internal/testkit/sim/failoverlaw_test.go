package sim_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

const (
	// promiseStands is for how long a status has to name the same host, with no new fault.
	promiseStands = 8 * time.Second
	// promiseKeptWithin has the silence, a lease and a hook. It is too short for a host that tries first, and fails.
	promiseKeptWithin = 9 * time.Second
)

// TestFailoverLaw: if status has said "FAILOVER to X" for some seconds, and then only the active host dies,
// X takes over and clients are served. The faults before that are random, and stay, except those of the network.
// With a cut between two standbys, the death leaves a partition, and status does not foresee that.
func TestFailoverLaw(t *testing.T) {
	randomStories(t, needs.Size(2, 4, 100), func(t *testing.T, seed uint64) {
		c := chaos{t: t, begin: time.Now(), random: rand.New(rand.NewPCG(seed, 0)), removed: map[*sim.Host]bool{}}
		c.start(seed)
		defer c.Stop()
		defer c.report()
		// A story ends only when it has tested the law often enough.
		for kept, rounds := 0, 0; kept < 3; rounds++ {
			if rounds == 30 {
				t.Fatalf("status has named a host only %d times", kept)
			}
			c.settle()
			c.hinder(c.host())
			for range c.random.IntN(4) {
				c.sleep(4 * time.Second)
				if c.chance(2) {
					c.hinder(c.host())
				} else {
					c.fault(c.host())
				}
			}
			c.did("the network works")
			c.healNetwork()
			if active, next := c.awaitPromise(); next != nil {
				c.expectTakeover(active, next)
				kept++
			}
			c.endHindrances()
			c.endFaults()
		}
	})
}

// hinder begins a fault of a host that its health check does not show.
func (c *chaos) hinder(h *sim.Host) {
	switch what := c.random.IntN(4); {
	case what == 0 && c.hooks:
		c.did("on-activate is missing on %s", h.Addr)
		h.LoseHook(true)
	case what == 1:
		c.did("%s gets another check", h.Addr)
		c.reload(h, otherCheck)
	default:
		c.did("the listener of %s has no backend", h.Addr)
		h.LoseBackend(true)
	}
}

func (c *chaos) endHindrances() {
	for _, h := range c.Hosts {
		h.LoseHook(false)
		h.LoseBackend(false)
		if len(h.File().HealthChecks[0].Command) > 1 {
			c.reload(h, func(cfg *config.Config) { cfg.HealthChecks[0].Command = config.Command{"check"} })
		}
	}
}

// reload changes the file of a host, whether that runs or not.
func (c *chaos) reload(h *sim.Host, edit func(*config.Config)) {
	h.Edit(edit)
	if !h.Running() {
		return
	}
	if err := h.Reload(); err != nil {
		c.did("%v", err)
	}
}

// awaitPromise asks a random host for its status each second. It returns the host that this has named for
// promiseStands while the active host served, or nil after half a minute.
func (c *chaos) awaitPromise() (active, next *sim.Host) {
	asked, since := c.host(), time.Now()
	for end := since.Add(30 * time.Second); asked.Running() && time.Now().Before(end); time.Sleep(time.Second) {
		holder, named := c.promiseOf(asked)
		if holder != active || named != next {
			since = time.Now()
		}
		active = holder
		next = named
		if next != nil && time.Since(since) >= promiseStands {
			c.did("the status of %s has said for %v: FAILOVER to %s", asked.Addr, time.Since(since), next.Addr)
			return active, next
		}
	}
	return nil, nil
}

// promiseOf returns the only host with the address, if it serves clients, and the host that a status names as the next one.
func (c *chaos) promiseOf(asked *sim.Host) (active, next *sim.Host) {
	services := control.StatusOf(asked.Core().Survey.Assess(c.t.Context()), nil, nil).Services
	if len(services) != 1 || services[0].Availability != availability.Up || services[0].Failover == nil {
		return nil, nil
	}
	for _, h := range c.Hosts {
		if h.Running() && h.ServesClients() && slices.Equal(c.World.VIPHolders(), []netip.Addr{h.Addr}) {
			active = h
		}
		if services[0].Failover.Brief == "to "+h.File().Host.Name {
			next = h
		}
	}
	if active == nil {
		return nil, nil
	}
	return active, next
}

// expectTakeover kills the active host.
func (c *chaos) expectTakeover(active, next *sim.Host) {
	c.did("%s dies", active.Addr)
	active.Kill()
	c.Within(promiseKeptWithin, fmt.Sprintf("%s takes over, and serves clients", next.Addr), func() string {
		if holders := c.World.VIPHolders(); !slices.Equal(holders, []netip.Addr{next.Addr}) {
			return fmt.Sprintf("the address is at %v", holders)
		}
		if !next.ServesClients() {
			return "its clients fail"
		}
		return ""
	})
}
