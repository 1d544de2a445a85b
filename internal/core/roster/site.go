package roster

import (
	"net/netip"
	"slices"

	"murakumo/internal/core/catalog"
)

// NeedsSite reports whether the voters outside of a site are too few, even if all of them vote.
func (q Quorum) NeedsSite(site string) bool {
	outside := 0
	for _, v := range q {
		if v.Site != site {
			outside++
		}
	}
	return len(q) > 0 && 2*outside <= len(q)
}

// IsFarFrom reports whether two hosts are known to be in different sites.
func (h Host) IsFarFrom(other Host) bool {
	return h.Site != "" && other.Site != "" && h.Site != other.Site
}

// ActiveIn returns the site for which the host would be active, "" for the whole cluster.
func (c Candidate) ActiveIn() string {
	if c.PerSite {
		return c.Site
	}
	return ""
}

// in returns the service without the hosts that would be active only for other sites, as [catalog.Name.In] does.
func (s Service) in(site string) Service {
	if site == "" {
		return s
	}
	isRival := func(c Candidate) bool { return catalog.AreRivals(site, c.ActiveIn()) }
	isActiveElsewhere := slices.ContainsFunc(s.Candidates, func(c Candidate) bool { return !isRival(c) && c.HasDuty() })
	s.Candidates = s.Select(isRival)
	for i, c := range s.Candidates {
		if isActiveElsewhere && !c.PerSite && !c.HasDuty() {
			s.Candidates[i].Readiness = Unable
		}
	}
	s.Blocked = s.Stuck || s.Blocked && slices.ContainsFunc(s.Candidates, func(c Candidate) bool { return c.HoldsUp })
	return s
}

// RivalsOf returns the service with a host and those that may not be active beside it. These are all, unless the service is
// active once in each site.
func (s Service) RivalsOf(host netip.Addr) Service {
	c, _ := s.Candidate(host)
	return s.in(c.ActiveIn())
}

// Sites returns those in each of which the service has its own active host, sorted. Most services have none.
func (s Service) Sites() (all []string) {
	for _, c := range s.Candidates {
		if site := c.ActiveIn(); site != "" && !slices.Contains(all, site) {
			all = append(all, site)
		}
	}
	slices.Sort(all)
	return all
}

// Parts returns the service once for each of its [Service.Sites], with the rivals there. Without any, it is its only part.
func (s Service) Parts() (all []Service) {
	for _, site := range s.Sites() {
		all = append(all, s.in(site))
	}
	if all == nil {
		return []Service{s}
	}
	return all
}
