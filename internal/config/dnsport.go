package config

import (
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/check/expr"
	"murakumo/internal/config/tree"
)

// This file finds the checks of a service that has the DNS port, such as dnsmasq.

// PortCheck is the check of an alias, and an address of this host to which it connects.
type PortCheck struct {
	Alias string
	At    netip.AddrPort
}

// DNSPortChecks returns the checks that connect to the DNS port on this host. isLocal reports whether this machine has an address
// that the file does not name; it may be nil.
func (c *Config) DNSPortChecks(isLocal func(netip.Addr) bool) (all []PortCheck) {
	for _, h := range c.HealthChecks {
		if h.Script == nil || c.Port == 0 {
			continue
		}
		for _, a := range addressesAt(h.Script, c.Port) {
			if c.isOwn(a) || isLocal != nil && isLocal(a) {
				all = append(all, PortCheck{h.Name, netip.AddrPortFrom(a, c.Port)})
			}
			if c.HasVIP(a) { // a standby asks its own service instead
				all = append(all, PortCheck{h.Name, netip.AddrPortFrom(loopbackFor(a), c.Port)})
			}
		}
	}
	return all
}

// DNSAliases returns the aliases at whose virtual IPs clients use the DNS server of the daemon, as far as the file shows that: address
// names the virtual IP, or the checks of the alias test the DNS port. Checks count only if the daemon hasPort: they can mean another server.
func (c *Config) DNSAliases(hasPort bool) (all []string) {
	for _, d := range c.Duties {
		isUsed := func(v VIP) bool {
			at := v.Prefix.Addr()
			return slices.Contains(c.Bind, at) || hasPort && c.bindsWildcardOf(at) && c.testsDNS(d)
		}
		if c.Port != 0 && slices.ContainsFunc(d.VIPs, isUsed) {
			all = append(all, d.Name)
		}
	}
	return all
}

func (c *Config) bindsWildcardOf(a netip.Addr) bool {
	return slices.Contains(c.Bind, netip.IPv6Unspecified()) || a.Is4() && slices.Contains(c.Bind, netip.IPv4Unspecified())
}

// testsDNS reports whether the client check of an alias tests the DNS port, or its health check tests nothing else.
// With other parts in that check, DNS can be what the service needs, and not what it offers.
func (c *Config) testsDNS(d Duty) bool {
	connects := func(s *expr.Script) bool { return s != nil && slices.ContainsFunc(addressesAt(s, c.Port), c.isOwn) }
	return connects(d.ClientCheck) || slices.ContainsFunc(c.HealthChecks, func(h HealthCheck) bool {
		return h.Name == d.Name && connects(h.Script) && h.Script.OnlyConnectsTo(int(c.Port))
	})
}

// ChecksPort reports whether the text of a check connects to a port at a loopback address, or at one of these.
func ChecksPort(check string, port uint16, own ...netip.Addr) bool {
	script, err := expr.Parse(check)
	return err == nil && slices.ContainsFunc(addressesAt(script, port), func(a netip.Addr) bool { return a.IsLoopback() || slices.Contains(own, a) })
}

// addressesAt returns the addresses at which a script connects to a port. No resolver is asked, so localhost is the only name that counts.
func addressesAt(script *expr.Script, port uint16) (all []netip.Addr) {
	for _, host := range script.HostsAt(int(port)) {
		if strings.EqualFold(host, "localhost") {
			host = "127.0.0.1"
		}
		if a, err := netip.ParseAddr(host); err == nil {
			if a = a.Unmap(); a.IsUnspecified() {
				a = loopbackFor(a)
			}
			all = append(all, a)
		}
	}
	return all
}

func loopbackFor(a netip.Addr) netip.Addr {
	if a.Is4() {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.IPv6Loopback()
}

// isOwn reports whether the file shows that an address is on this host, or can come here.
func (c *Config) isOwn(a netip.Addr) bool {
	return a.IsLoopback() || slices.Contains(c.Host.Addrs, a) || slices.Contains(c.Bind, a) || c.HasVIP(a)
}

// SelfChecked returns an alias whose check leads to the DNS server of the daemon, although the file has no port. It
// returns "" if there is none.
func (c *Config) SelfChecked() string { return c.selfChecked }

// checkDNSPort warns of such a check. On a host where the other DNS server has not run yet, nothing but the file can tell which one is meant.
func (l *loader) checkDNSPort(c *Config, file tree.Place) {
	if _, given := l.given["port"]; given {
		return
	}
	for _, check := range c.DNSPortChecks(nil) {
		reaches := func(a netip.Addr) bool {
			return a.Is4() == check.At.Addr().Is4() && ReachesListener(check.At, netip.AddrPortFrom(a, c.Port), c.isOwn)
		}
		if slices.ContainsFunc(c.Bind, reaches) {
			c.selfChecked = check.Alias
			l.Warning(file, "port", "is %[1]d by default, and the check of %[2]s connects to that port: write port: 0 if it tests another DNS server, or port: %[1]d if it tests this daemon",
				c.Port, check.Alias)
			return
		}
	}
}

// UnboundDNSTarget returns the virtual IP and DNS port that the client check of an alias tests, if address leaves that IP out.
func (c *Config) UnboundDNSTarget(d Duty) (at netip.AddrPort, found bool) {
	at, found = d.ClientCheckTarget(c.Port)
	return at, found && c.Port != 0 && !slices.Contains(c.Bind, at.Addr()) && !c.bindsWildcardOf(at.Addr())
}
