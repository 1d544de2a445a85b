package doctor

import (
	"net/netip"
	"slices"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file decides which remedies advise a move.

// adviseMoves takes that advice out of the remedies of services that cannot move. It adds it to
// the listeners at a virtual IP that have no backend, if the standbys have one.
func (x *search) adviseMoves(services []Service) {
	byName := map[string]roster.Service{}
	for _, s := range services {
		byName[s.Name] = s.Service
	}
	for _, f := range x.found {
		standbys := moveTargets(byName[f.Alias], f.Host)
		lacksBackend := func(c roster.Candidate) bool { return !x.hosts[c.Address].hasBackend(f.Arguments["listener"]) }
		switch {
		case len(standbys) == 0:
			f.Problem = f.WithoutMove()
		case f.Code == problem.NoBackend.Code && !slices.ContainsFunc(standbys, lacksBackend):
			const offer = "The standbys have a backend. To let one serve: mrkmctl move {alias}"
			f.Remedy, f.Besides, f.endsOutage = offer+". "+f.Remedy, offer, true
		}
	}
}

// moveTargets returns the standbys to which an operator could move a service away from a host.
func moveTargets(s roster.Service, from netip.Addr) []roster.Candidate {
	if active, _ := s.Candidate(from); !active.HasDuty() || s.Blocked || s.Follows() {
		return nil
	}
	return s.Select(func(c roster.Candidate) bool { return c.Role == roster.Standby && c.Readiness == roster.Ready })
}
