package node

import (
	"net/netip"
	"slices"
	"sync"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/netio"
	"murakumo/internal/lib/ports"
)

// This file stands in for a client check: it finds a checked port at which nothing listens at a virtual IP.

// closedAtVIPs returns such ports of the healthy services that are active here. The server of a standby may bind only at a takeover.
func (c *Core) closedAtVIPs() (all []problem.Problem) {
	cfg := c.config()
	listening := sync.OnceValues(netio.Listening)
	for _, h := range cfg.HealthChecks {
		d := cfg.Duty(h.Name)
		if d == nil || d.ClientCheck != nil || d.Follows || h.Script == nil || !c.duties.HoldsVIPs(d.Name) || !c.health.IsHealthy(d.Name) {
			continue
		}
		sockets, err := listening()
		if err != nil { // nothing proves a fault
			return nil
		}
		for _, at := range closedPorts(cfg, *d, h.Script.Addresses(), sockets) {
			covers := func(socket netip.Addr) bool { return ports.Covers(socket, at.Addr()) }
			if !slices.ContainsFunc(ports.Addresses(at.Port()), covers) { // this slower look has UDP, too
				all = append(all, problem.ClosedAtVIP.With(problem.LocalPort{Alias: d.Name, Port: at.Port(), Address: at.Addr()}))
			}
		}
	}
	return all
}

// closedPorts returns each virtual IP with each checked port of this host that no socket has there. It leaves out an address that
// a program or a listener serves at another port: the check then tests a backend or an agent.
func closedPorts(cfg *config.Config, d config.Duty, checked, sockets []netip.AddrPort) (closed []netip.AddrPort) {
	for _, v := range d.VIPs {
		vip := v.Prefix.Addr()
		hasListener := slices.ContainsFunc(cfg.Proxies, func(p config.Proxy) bool { return ports.Covers(p.Listen.Addr(), vip) })
		hasServer := slices.ContainsFunc(sockets, func(s netip.AddrPort) bool { return s.Addr() == vip && s.Port() != cfg.Port })
		if hasListener || hasServer {
			continue
		}
		for _, target := range checked {
			at := netip.AddrPortFrom(vip, target.Port())
			isHere := target.Addr().IsLoopback() || slices.Contains(cfg.Host.Addrs, target.Addr())
			serves := func(s netip.AddrPort) bool { return s.Port() == at.Port() && ports.Covers(s.Addr(), vip) }
			if isHere && !slices.ContainsFunc(sockets, serves) && !slices.Contains(closed, at) {
				closed = append(closed, at)
			}
		}
	}
	return closed
}
