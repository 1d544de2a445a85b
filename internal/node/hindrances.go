package node

import (
	"net/netip"
	"slices"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// This file finds the services whose clients would meet a fault of a listener or of the resolver of this host.
// See [problem.Problem.Fails].

// failedByListener returns the services that a problem of a listener fails. backends are those of that listener.
func failedByListener(cfg *config.Config, p problem.Problem, backends []netip.Addr, isLocal func(netip.Addr) bool) (aliases []string) {
	i := slices.IndexFunc(cfg.Proxies, func(l config.Proxy) bool { return l.Name == p.Arguments["listener"] })
	lacksBackend := p.Code == problem.NoBackend.Code
	if i < 0 || !lacksBackend && p.Harm() != problem.AllClients {
		return nil
	}
	listener := cfg.Proxies[i]
	for _, d := range cfg.Duties {
		if !cfg.NeedsListener(d, listener.Name) {
			continue
		}
		if !lacksBackend || len(backends) > 0 && !mayBringBackend(d, listener, backends, isLocal) {
			aliases = append(aliases, d.Name)
		}
	}
	return aliases
}

// mayBringBackend reports whether the takeover of a service by this host can give a listener a backend.
func mayBringBackend(d config.Duty, listener config.Proxy, backends []netip.Addr, isLocal func(netip.Addr) bool) bool {
	to := listener.To.Name
	leadsToService := to == d.Name || to != "" && d.Database != nil && to == d.Database.Read
	isAtVIP := slices.ContainsFunc(d.VIPs, func(v config.VIP) bool { return slices.Contains(backends, v.Prefix.Addr()) })
	return leadsToService || isAtVIP || d.StartsSomething() && slices.ContainsFunc(backends, isLocal)
}

// failedByResolver returns the services that a problem of the DNS server fails.
func failedByResolver(cfg *config.Config, p problem.Problem) []string {
	ofUpstreams := []problem.Code{problem.NoNames.Code, problem.UpstreamRejects.Code, problem.UpstreamLoop.Code, problem.UpstreamTLS.Code}
	lacksUpstream := slices.Contains(ofUpstreams, p.Code) && p.Harm() != problem.Harmless
	if p.Code != problem.NoDNS.Code && !lacksUpstream {
		return nil
	}
	return cfg.DNSAliases(true)
}
