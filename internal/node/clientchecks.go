package node

import (
	"net/netip"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/lib/ports"
	"murakumo/internal/node/clientcheck"
)

// addClientChecks builds the parts that test services for other hosts, and that have those of this host tested.
func (c *Core) addClientChecks(cfg *config.Config, probe clientcheck.Probe) {
	if probe == nil {
		probe = clientcheck.RealProbe(c.config)
	}
	c.tester = clientcheck.NewTester(probe.UnlessCutOff(c.vips.Unreachable), c.state, c.journal, c.Peers)
	c.observer = clientcheck.NewObserver(clientcheck.Options{
		View: c.View, Peers: c.Peers, State: c.state,
		Hears: c.mayHearUs, IsDelivered: c.duties.IsDelivered, HoldsVIPs: c.duties.HoldsVIPs, Changed: c.Look,
		IsFailing: c.records.IsFailing, SetReached: c.records.SetReached, Refute: c.tester.Refute,
		IsListenerDown: func(name string) bool { return c.IsListenerDown(name) }, WhyUnbound: c.whyUnbound,
	})
	c.Commands.Witnessed = c.tester.Witnessed
	c.tester.Apply(cfg)
	c.observer.Apply(cfg)
}

// whyUnbound returns a fault if nothing listens where a client check connects, and the server is known to be elsewhere.
func (c *Core) whyUnbound(d config.Duty) problem.Faults {
	faults := c.dnsElsewhere(d)
	if db := c.duties.Database(d.Name); db != nil && !faults.Any() {
		return databaseElsewhere(d, db.Present().Server, ports.IsClosed)
	}
	return faults
}

// databaseElsewhere returns a fault if a client check tests only a closed port, and the server runs with another one.
func databaseElsewhere(d config.Duty, server database.Status, isClosed func(netip.AddrPort) bool) problem.Faults {
	if d.ClientCheck == nil || !server.Up || server.Port == 0 {
		return nil
	}
	for _, written := range d.ClientCheck.Addresses() {
		if at, found := d.ClientCheckTarget(written.Port()); found && at.Port() != server.Port && isClosed(at) {
			return problem.DatabaseElsewhere.With(problem.DatabasePorts{Tested: at, Port: server.Port})
		}
	}
	return nil
}

// dnsElsewhere returns a fault if a client check asks for DNS where neither this daemon nor another program listens.
func (c *Core) dnsElsewhere(d config.Duty) problem.Faults {
	cfg := c.config()
	at, isUnbound := cfg.UnboundDNSTarget(d)
	if !isUnbound || c.HasDNSPort == nil || !c.HasDNSPort() || !ports.IsClosed(at) {
		return nil
	}
	var bound []string
	for _, a := range cfg.Bind {
		bound = append(bound, a.String())
	}
	return problem.DNSElsewhere.With(problem.DNSAddresses{VIP: at.Addr(), Tested: at, Bound: bound})
}

// dutyProblems returns those of the duties, in the light of their client checks.
func (c *Core) dutyProblems() []problem.Problem {
	return availability.Weigh(c.duties.Problems(), c.observer.Reach)
}

// mayHearUs reports whether the heartbeats of this host arrive at another one, or whether that one expects none.
func (c *Core) mayHearUs(host netip.Addr) bool {
	life := c.gossip.Life(host)
	return life.Far || life.HearsUs && c.gossip.Hears(host)
}
