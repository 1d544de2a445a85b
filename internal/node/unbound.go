package node

import (
	"fmt"
	"net/netip"
	"slices"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/lib/ports"
)

// This file explains a client check that connects to a closed port. That alone is no cause, because a rule of the
// kernel can redirect the port. So each fault names a server that listens elsewhere.

// whyUnbound returns where the server of an alias may listen instead of the tested port, or nil.
func (c *Core) whyUnbound(d config.Duty) problem.Faults {
	if c.Local.Simulated {
		return nil
	}
	if faults := c.dnsElsewhere(d); faults.Any() {
		return faults
	}
	at, found := closedTarget(d, ports.IsClosed)
	if !found {
		return nil
	}
	var server database.Status
	if db := c.databases.Get(d.Name); db != nil {
		server = db.Present().Server
	}
	return problem.FirstOf(databaseElsewhere(at, server), listensElsewhere(at, c.config(), ports.Addresses(at.Port())))
}

// closedTarget returns the only virtual IP and port that a client check tests, if nothing listens there.
func closedTarget(d config.Duty, isClosed func(netip.AddrPort) bool) (at netip.AddrPort, found bool) {
	for _, written := range d.ClientCheck.Addresses() {
		if at, found := d.ClientCheckTarget(written.Port()); found {
			isVIP := slices.ContainsFunc(d.VIPs, func(v config.VIP) bool { return v.Prefix.Addr() == at.Addr() })
			return at, isVIP && isClosed(at)
		}
	}
	return at, false
}

// dnsElsewhere returns a fault if a client check asks for DNS where neither this daemon nor another program listens.
func (c *Core) dnsElsewhere(d config.Duty) problem.Faults {
	cfg := c.config()
	at, isUnbound := cfg.UnboundDNSTarget(d)
	if !isUnbound || c.Local.HasDNSPort == nil || !c.Local.HasDNSPort() || !ports.IsClosed(at) {
		return nil
	}
	var bound []string
	for _, a := range cfg.Bind {
		bound = append(bound, a.String())
	}
	return problem.DNSElsewhere.With(problem.DNSAddresses{VIP: at.Addr(), Tested: at, Bound: bound})
}

// databaseElsewhere returns a fault if a server runs with another port than the tested one.
func databaseElsewhere(tested netip.AddrPort, server database.Status) problem.Faults {
	if !server.Up || server.Port == 0 || server.Port == tested.Port() {
		return nil
	}
	return problem.DatabaseElsewhere.With(problem.DatabasePorts{Tested: tested, Port: server.Port})
}

// maxElsewhere is how many sockets a fault names.
const maxElsewhere = 3

// listensElsewhere returns a fault if programs have the tested port at other addresses, or the daemon has the tested address with other ports.
func listensElsewhere(tested netip.AddrPort, cfg *config.Config, withPort []netip.Addr) problem.Faults {
	const dnsPort = 53
	var others []string
	if tested.Port() == dnsPort && cfg.Port != 0 && cfg.Port != dnsPort {
		others = append(others, fmt.Sprintf("the DNS server of Murakumo has port %d", cfg.Port))
	}
	for _, a := range withPort {
		others = append(others, fmt.Sprintf("a program listens at %v", netip.AddrPortFrom(a, tested.Port())))
	}
	for _, p := range cfg.Proxies {
		if p.Listen == tested { // it has a problem of its own
			return nil
		}
		if p.Listen.Addr() == tested.Addr() {
			others = append(others, fmt.Sprintf("the listener %s has %v", p.Name, p.Listen))
		}
	}
	if others == nil {
		return nil
	}
	return problem.ListensElsewhere.With(problem.OtherSockets{Tested: tested, Others: others[:min(len(others), maxElsewhere)]})
}
