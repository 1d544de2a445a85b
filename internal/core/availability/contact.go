package availability

import (
	"maps"
	"net/netip"
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file finds the hosts that have lost contact with the others. That alone does not tell what their clients get.

// isIsolated reports whether the host that looks hears no other one, and is probably to blame: the
// others are several, or it has a problem that explains their silence.
func (s Sight) isIsolated() bool {
	var own netip.Addr
	silent := 0
	for _, h := range s.Hosts {
		switch {
		case h.Own:
			own = h.Address
		case h.IsSilent(), s.Unanswered[h.Address]:
			silent++
		case !h.IsGone():
			return false
		}
	}
	explains := func(p problem.Problem) bool { return p.Host == own && slices.Contains(p.Explains, problem.Alone.Code) }
	return silent > 1 || slices.ContainsFunc(s.Problems, explains)
}

// mayBeOnUnmetHost reports whether a host can be active that this daemon has not met since its start. Those that it hears
// may not have met that host either. But if it hears any, the absent one is taken to lack the quorum for a lease.
func (s Sight) mayBeOnUnmetHost(service roster.Service) bool {
	isHeard := func(h roster.Host) bool { return !h.Own && h.IsAlive() }
	isAwaited := func(h roster.Host) bool { return h.Unmet && !h.IsGone() }
	lacksLease := service.IsExclusive() && slices.ContainsFunc(s.Hosts, isHeard)
	return !lacksLease && slices.ContainsFunc(s.Hosts, isAwaited)
}

// unheardHosts returns the hosts that know that no other host gets their packets, with the indexes of the problems that say so.
func (s Sight) unheardHosts() map[netip.Addr][]int {
	all := s.muteHosts()
	maps.Copy(all, s.unroutedHosts())
	return all
}

// muteHosts returns the hosts that hear others, and get a reply from none. The heartbeats of two hosts
// have to say that they do not hear it: the fault of a single one can be its own.
func (s Sight) muteHosts() map[netip.Addr][]int {
	all := s.problemsByHost(problem.Deaf.Code)
	maps.DeleteFunc(all, func(host netip.Addr, paths []int) bool {
		replies := func(h roster.Host) bool { return h.Address != host && h.IsAlive() && !s.Untold[h.Address] }
		return len(paths) < 2 || slices.ContainsFunc(s.Hosts, replies)
	})
	return all
}

// problemsByHost returns the indexes of the problems with a code.
func (s Sight) problemsByHost(code problem.Code) map[netip.Addr][]int {
	all := map[netip.Addr][]int{}
	for i, p := range s.Problems {
		if p.Code == code {
			all[p.Host] = append(all[p.Host], i)
		}
	}
	return all
}

// unroutedHosts returns the hosts whose kernel has no route to any other host, with the indexes of these
// problems. Nobody can test such a host, and it may lack the routes to its clients, too. A host that is off takes no route away.
func (s Sight) unroutedHosts() map[netip.Addr][]int {
	all := s.problemsByHost(problem.NoRoute.Code)
	maps.DeleteFunc(all, func(host netip.Addr, lacking []int) bool {
		return slices.ContainsFunc(s.Hosts, func(other roster.Host) bool {
			leadsThere := func(i int) bool { return slices.Contains(s.Problems[i].Peers, other.Address) }
			return other.Address != host && other.Status != catalog.Removed && !slices.ContainsFunc(lacking, leadsThere)
		})
	})
	return all
}

// deafHosts returns the hosts that are heard, and that no request reaches, with the indexes of the problems that say so.
// Nobody takes over from such a host or tests it. Its clients are lost, unless only gossip is blocked.
// Two hosts have to agree, or the only other one: the fault of a single one can be its own.
func (s Sight) deafHosts() map[netip.Addr][]int {
	all := map[netip.Addr][]int{}
	for i, p := range s.Problems {
		for _, peer := range p.Peers {
			if p.Code == problem.Deaf.Code && s.Untold[peer] {
				all[peer] = append(all[peer], i)
			}
		}
	}
	maps.DeleteFunc(all, func(deaf netip.Addr, reports []int) bool {
		isThird := func(h roster.Host) bool {
			return h.IsAlive() && h.Address != deaf && h.Address != s.Problems[reports[0]].Host
		}
		return len(reports) == 1 && slices.ContainsFunc(s.Hosts, isThird)
	})
	return all
}
