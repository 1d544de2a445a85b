package doctor

import (
	"net/netip"
	"slices"

	"murakumo/internal/core/roster"
)

// This file finds the reasons of an outage.

// causeOfOutage returns the fault of the host that was active last, else a fault of another host
// if each has one; nil: the cause is not known.
func causeOfOutage(s roster.Service, impacts []impact) *fault {
	on := func(hosts ...netip.Addr) *fault {
		return worstFault(impacts, func(e effect) bool { return slices.Contains(hosts, e.host) })
	}
	active := s.Select(func(c roster.Candidate) bool { return c.Role == roster.Active })
	if f := on(addresses(active)...); f != nil {
		return f
	}
	if slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool { return on(c.Address) == nil }) {
		return nil
	}
	return on(addresses(s.Candidates)...)
}
