package roster

import (
	"net/netip"
	"slices"
)

// LostVIP is a virtual IP that one host has for a service, and the host after it lacks.
type LostVIP struct {
	Address netip.Addr
	Next    Candidate
}

// LostVIPs returns the virtual IPs that clients would lose if a host went.
func (s Service) LostVIPs(host netip.Addr) (all []LostVIP) {
	own, _ := s.Candidate(host)
	if !s.hasServedLast(own) {
		return nil
	}
	heirs := s.Select(func(c Candidate) bool { return c.IsAlive() && c.Role == Active })
	if next, found := s.Standby(); found && own.HasDuty() {
		heirs = append(heirs, next)
	}
	for _, next := range heirs {
		has := func(vip netip.Addr) bool { return slices.Contains(next.Addresses, vip) }
		if next.IsFarFrom(own.Host) && !slices.ContainsFunc(own.Addresses, has) {
			continue // that site has its own
		}
		for _, vip := range own.Addresses {
			if !has(vip) {
				all = append(all, LostVIP{vip, next})
			}
		}
	}
	return all
}

// hasServedLast reports whether a host is active, or was before the present one. An address of any other standby has been out of use for longer.
func (s Service) hasServedLast(host Candidate) bool {
	later := s.Select(func(c Candidate) bool { return c.Activation > host.Activation })
	return host.Activation > 0 && len(later) <= 1
}
