package disaster

import (
	"cmp"
	"net/netip"
	"slices"
)

// Seats returns which hosts should vote, ascending, so that no other site can stop a primary by its
// loss. It returns nil if nothing is to change. isAway reports that the seated hosts need
// not be the configured voters. reports are from the hosts that could vote, and from those that take leases.
func Seats(l Layout, isAway bool, reports map[netip.Addr]Report) []netip.Addr {
	eligible := slices.Clone(l.Seated) // a silent voter keeps its seat
	var primaries []netip.Addr
	for host, r := range reports {
		if !slices.Contains(eligible, host) && (l.SiteOf(host) != "" || slices.Contains(l.Voters, host)) {
			eligible = append(eligible, host)
		}
		if r.HasPrimary {
			primaries = append(primaries, host)
		}
	}
	if len(primaries) == 0 {
		return nil
	}
	site := l.SiteOf(slices.MinFunc(primaries, netip.Addr.Compare))
	near := len(l.in(site, eligible))
	follows := !slices.ContainsFunc(primaries, l.suitsVoters)
	if !isAway && (!follows || near < 2) { // with a single voter, all services would depend on that host
		return nil
	}
	seats := min(len(l.Voters), len(eligible))
	if follows {
		seats = min(seats, 2*near-1)
	}
	isNear := func(h netip.Addr) bool { return l.SiteOf(h) == site }
	isConfigured := func(h netip.Addr) bool { return slices.Contains(l.Voters, h) }
	slices.SortFunc(eligible, func(a, b netip.Addr) int {
		return cmp.Or(
			trueFirst(follows && isNear(a), follows && isNear(b)),
			trueFirst(isConfigured(a), isConfigured(b)),
			trueFirst(isNear(a), isNear(b)),
			trueFirst(slices.Contains(l.Seated, a), slices.Contains(l.Seated, b)),
			a.Compare(b))
	})
	odd := seats - 1 + seats%2 // a further voter would only be one more that can fail
	return slices.SortedFunc(slices.Values(eligible[:odd]), netip.Addr.Compare)
}

// suitsVoters reports whether the configured voters have a quorum without any one other site than that of a primary.
func (l Layout) suitsVoters(primary netip.Addr) bool {
	site := l.SiteOf(primary)
	holdsQuorum := func(voter netip.Addr) bool {
		other := l.SiteOf(voter)
		return other != "" && other != site && l.hasQuorum(other)
	}
	return site == "" || !slices.ContainsFunc(l.Voters, holdsQuorum)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
