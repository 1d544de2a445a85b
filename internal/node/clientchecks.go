package node

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/node/clientcheck"
)

// addClientChecks builds the parts that test services for other hosts, and that have those of this host tested.
func (c *Core) addClientChecks(cfg *config.Config, probe clientcheck.Probe) {
	if probe == nil {
		probe = clientcheck.RealProbe(c.config)
	}
	c.tester = clientcheck.NewTester(probe, c.state, c.journal, c.Peers)
	c.observer = clientcheck.NewObserver(clientcheck.Options{
		View: c.View, Peers: c.Peers, State: c.state,
		Hears: c.mayHearUs, IsDelivered: c.duties.IsDelivered, Changed: c.Look,
		IsFailing: c.records.IsFailing, SetReached: c.records.SetReached,
	})
	c.tester.Apply(cfg)
	c.observer.Apply(cfg)
}

// dutyProblems returns those of the duties. A client check that succeeds ends the doubt about a unit that runs
// again, and proves that not all clients need one that does not run.
func (c *Core) dutyProblems() (all []problem.Problem) {
	for _, p := range c.duties.Problems() {
		switch {
		case p.Code == problem.UnitKeepsDying.Code && c.observer.Succeeds(p.Alias):
			continue
		case p.Code == problem.UnitDown.Code && c.observer.Succeeds(p.Alias):
			p.Clients = problem.SomeClients
		case p.Code == problem.UnitDown.Code: // the outage is not older than the last success
			p.Since = slices.MaxFunc([]time.Time{p.Since, c.observer.FailingSince(p.Alias)}, time.Time.Compare)
		}
		all = append(all, p)
	}
	return all
}

// mayHearUs reports whether the heartbeats of this host arrive at another one, or whether that one expects none.
func (c *Core) mayHearUs(host netip.Addr) bool {
	life := c.gossip.Life(host)
	return life.Far || life.HearsUs && c.gossip.Hears(host)
}
