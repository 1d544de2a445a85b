package config

import (
	"net/netip"
	"slices"
)

// This file finds the ports at which hosts test whether clients would reach their rivals.

// Exposure is where the clients of a service with one active host connect.
type Exposure struct {
	Duty Duty
	// Addresses are the virtual IPs, or else the addresses of this host.
	Addresses []netip.Addr
	// Ports are those of the check, the client check and the listeners.
	Ports []uint16
	// Probed are those of them that peers try at the own address of each candidate.
	Probed []uint16
	// HasListener reports that a listener of Murakumo serves clients.
	HasListener bool
}

// Exposures returns one for each service whose clients come to a known address.
func (c *Config) Exposures() (all []Exposure) {
	checked := c.checkedPorts()
	for _, d := range c.Duties {
		if !d.hasKnownAddress() {
			continue
		}
		e := Exposure{Duty: d, Addresses: d.clientAddresses(c.Host), Ports: checked[d.Name], Probed: checked[d.Name]}
		for _, p := range c.listenersOf(d) {
			e.HasListener = true
			e.Ports = withPorts(e.Ports, p.Listen.Port())
			if c.acceptsAtAllAddresses(p.Name) {
				e.Probed = withPorts(e.Probed, p.Listen.Port())
			}
		}
		if d.ClientCheck != nil {
			e.Ports = withPorts(e.Ports, d.ClientCheck.Ports()...)
		}
		if d.NoProbes || d.Follows { // with follow, the choice of a host is not ours
			e.Probed = nil
		}
		all = append(all, e)
	}
	return all
}

// hasKnownAddress reports whether the file shows where clients connect. A hook can move an address that it does not name.
func (d Duty) hasKnownAddress() bool { return len(d.VIPs) > 0 || d.FollowDuty }

func (d Duty) clientAddresses(own Host) (all []netip.Addr) {
	if len(d.VIPs) == 0 {
		return own.Addrs
	}
	for _, v := range d.VIPs {
		all = append(all, v.Prefix.Addr())
	}
	return all
}

// checkedPorts returns by alias the TCP ports of this host to which its check connects.
func (c *Config) checkedPorts() map[string][]uint16 {
	all := map[string][]uint16{}
	for _, h := range c.HealthChecks {
		if h.Script == nil {
			continue
		}
		for _, at := range h.Script.TCPAddresses() {
			if at.Addr().IsLoopback() || slices.Contains(c.Host.Addrs, at.Addr()) {
				all[h.Name] = withPorts(all[h.Name], at.Port())
			}
		}
	}
	return all
}

// acceptsAtAllAddresses reports whether a listener accepts TCP connections at a wildcard address.
func (c *Config) acceptsAtAllAddresses(listener string) bool {
	return slices.ContainsFunc(c.Proxies, func(p Proxy) bool {
		return p.Name == listener && !p.UDP && p.Listen.Addr().IsUnspecified()
	})
}

// withPorts returns a new sorted set.
func withPorts(set []uint16, more ...uint16) []uint16 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(set, more))))
}
