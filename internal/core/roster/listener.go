package roster

import (
	"net/netip"
	"slices"
)

// This file covers a name whose other hosts pass their own checks, and fail a listener that leads to it, as behind a firewall.

// Listener is a listener that leads to a service, with the addresses of its backends. One on trial is in neither list.
type Listener struct {
	Name             string
	Host             Host
	Working, Failing []netip.Addr
}

// listenerNeeding returns a listener of another host, for which no backend would work without a candidate and the hosts that are gone.
// A drained host is no backend any more, so it is enough that the candidate is not known to fail there.
func (s Service) listenerNeeding(own Candidate, gone []netip.Addr) (Listener, bool) {
	if s.HasDuty() {
		return Listener{}, false
	}
	leaves := func(h Host) bool { return h.Address == own.Address || slices.Contains(gone, h.Address) }
	stays := func(backend netip.Addr) bool {
		return !slices.ContainsFunc(s.Candidates, func(c Candidate) bool { return leaves(c.Host) && c.hasAddress(backend) })
	}
	for _, l := range s.Impaired {
		if l.Host.Address != own.Address && !slices.ContainsFunc(l.Working, stays) && !slices.ContainsFunc(l.Failing, own.hasAddress) {
			return l, true
		}
	}
	return Listener{}, false
}

func (c Candidate) hasAddress(a netip.Addr) bool { return slices.Contains(c.Addresses, a) }
