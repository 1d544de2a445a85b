package duty

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/traffic"
)

// This file finds out who serves the virtual IPs while the hosts do not hear each other.

const (
	// longestRound is how long a round of SYNs waits for answers at most.
	longestRound = 200 * time.Millisecond
	// roundsPerTakeover keeps a round short enough: the first result can take two rounds, and has to
	// come within half of takeover-after.
	roundsPerTakeover = 5
	sshPort           = 22
)

// describeVIPs adds what other machines and the clients show about the virtual IPs.
func (x *Duty) describeVIPs(at *failover.Situation) {
	cfg := x.cfg.Load()
	if cfg.IgnoreNeighbours {
		return
	}
	if asksNeighbours(cfg) {
		at.Probe = x.VIPs.Neighbours(x.name, cfg.VIPs)
	}
	if at.Probe.Asked {
		at.Clients = x.VIPs.Clients(x.name)
	}
	isRouted := at.Probe.Routed || cfg.Cloud.IsSet()
	at.Probe.Routed = isRouted && len(x.trialTargets()) > 0
	if at.Probe.Routed {
		at.Probe = at.Probe.With(x.VIPs.Tried(x.name))
	}
}

// Try is part of [failover.DutyShell].
func (x *Duty) Try(wanted bool) {
	var targets []netip.AddrPort
	if wanted {
		targets = x.trialTargets()
	}
	x.VIPs.Try(x.name, targets, min(longestRound, x.cfg.Load().TakeoverAfter/roundsPerTakeover))
}

// trialTargets returns each virtual IP with each port of the service.
func (x *Duty) trialTargets() (targets []netip.AddrPort) {
	cfg := x.cfg.Load()
	ports := servicePorts(x.Config(), cfg)
	for _, v := range cfg.VIPs {
		for _, port := range ports {
			targets = append(targets, netip.AddrPortFrom(v.Prefix.Addr(), port))
		}
	}
	return targets
}

// WatchClients is part of [failover.DutyShell].
func (x *Duty) WatchClients(wanted bool) {
	var service traffic.Service
	if wanted {
		service = x.watchedService()
	}
	x.VIPs.WatchClients(x.name, service)
}

// watchedService returns the packets that show whether clients get through. The SYNs of candidates
// show nothing: a firewall may keep only those hosts out.
func (x *Duty) watchedService() traffic.Service {
	file, cfg := x.Config(), x.cfg.Load()
	service := traffic.Service{
		Ports: servicePorts(file, cfg), OnlyConnections: true,
		Unrelated: []uint16{sshPort, file.Gossip.Port, file.HTTP.Port()},
	}
	for _, v := range cfg.VIPs {
		service.Addresses = append(service.Addresses, v.Prefix.Addr())
	}
	for _, c := range roster.ServiceOf(x.Catalog.View(), x.name, nil).Candidates {
		service.Testers = append(append(service.Testers, c.Address), c.OwnAddresses...)
	}
	return service
}

// servicePorts returns the ports that the file names for a service: those of its check, of its
// client check, and of the TCP listeners at its virtual IPs.
func servicePorts(file *config.Config, cfg *config.Duty) (ports []uint16) {
	for _, h := range file.HealthChecks {
		if h.Name == cfg.Name && h.Script != nil {
			ports = append(ports, h.Script.Ports()...)
		}
	}
	if cfg.ClientCheck != nil {
		ports = append(ports, cfg.ClientCheck.Ports()...)
	}
	for _, p := range file.Proxies {
		at := p.Listen.Addr()
		isAtVIP := slices.ContainsFunc(cfg.VIPs, func(v config.VIP) bool { return v.Prefix.Addr() == at })
		if !p.UDP && (isAtVIP || at.IsUnspecified()) {
			ports = append(ports, p.Listen.Port())
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
