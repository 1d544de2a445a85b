package doctor

import (
	"cmp"
	"net/netip"
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/shell"
)

// This file answers "what if this site goes?". A host without a site belongs to none, and never goes with one.

// Sites returns the names of all sites, sorted.
func (a Assessment) Sites() []string { return sitesOf(a.Hosts) }

func sitesOf(hosts []roster.Host) (all []string) {
	for _, h := range hosts {
		if h.Site != "" && !slices.Contains(all, h.Site) {
			all = append(all, h.Site)
		}
	}
	slices.Sort(all)
	return all
}

// HostsIn returns the addresses of the hosts of a site, also of those that are down.
func (a Assessment) HostsIn(site string) (all []netip.Addr) {
	for _, h := range a.Hosts {
		if h.Site == site {
			all = append(all, h.Address)
		}
	}
	return all
}

// WithoutSite returns what becomes of the services if all hosts of a site go now: first those that fail, then those that go on
// elsewhere. It leaves out the services that need nothing of the site.
func (a Assessment) WithoutSite(site string) []Outlook {
	lost := a.HostsIn(site)
	isLost := func(c roster.Candidate) bool { return c.Site == site && c.IsAlive() }
	failing, surviving := []Outlook{}, []Outlook{}
	for _, s := range a.Services {
		if at, primary, found := primaryOf(a.members, s.Service); found {
			s.Data.Awaited = awaitedReplicas(a.members, s.Name, at.Address, primary.StoredGroups, lost...)
		}
		o, own := s.Without(lost...), s.Select(isLost)
		losesQuorum := o.Outcome == roster.NoQuorum && s.Quorum.Holds()
		switch {
		case !o.Survives() && (len(own) > 0 || losesQuorum):
			failing = append(failing, newOutlook(s.Name, o))
		case slices.ContainsFunc(own, roster.Candidate.HasDuty):
			surviving = append(surviving, newOutlook(s.Name, o))
		}
	}
	byName := func(a, b Outlook) int { return cmp.Compare(a.Service, b.Service) }
	slices.SortFunc(failing, byName)
	slices.SortFunc(surviving, byName)
	return append(failing, surviving...)
}

// primaryOf returns the living host that reports the primary of a database, with that report.
func primaryOf(hosts map[netip.Addr]*Host, s roster.Service) (at roster.Candidate, primary dbreport.Summary, found bool) {
	for _, c := range s.Candidates {
		if h := hosts[c.Address]; h != nil && h.IsAlive() && h.Facts.Standings[s.Name].Role == dbreport.RolePrimary {
			return c, h.Facts.Standings[s.Name], true
		}
	}
	return at, primary, false
}

// neededSites adds the databases that other sites would lose with one site. It goes by where the voters and the data hosts
// are, not by which of them work now: a host that is down has a problem of its own.
func (x *search) neededSites() {
	var hosts []roster.Host
	for _, h := range x.Hosts {
		hosts = append(hosts, h.Host)
	}
	sites := sitesOf(hosts)
	if len(sites) < 2 {
		return
	}
	for _, site := range slices.DeleteFunc(sites, func(site string) bool { return !x.quorum.NeedsSite(site) }) {
		for _, s := range x.Services {
			if _, primary, found := primaryOf(x.hosts, s); found {
				x.addNeededSite(site, s, primary)
			}
		}
	}
}

// addNeededSite judges a database whose quorum needs a site.
func (x *search) addNeededSite(site string, s roster.Service, primary dbreport.Summary) {
	elsewhere := s.Select(func(c roster.Candidate) bool { return c.Site != site && c.Status != catalog.Removed })
	wouldTakeOver := func(c roster.Candidate) bool { return c.Site != "" && !c.Reserved }
	hasShape := primary.Shape != "" // disaster recovery is a choice, and zones have a problem of their own
	switch of := (problem.OfSite{Alias: s.Name, Site: shell.Trusted(site)}); {
	case len(elsewhere) == 0:
		x.add(problem.SiteNeeded.With(of))
	case !hasShape && slices.ContainsFunc(elsewhere, wouldTakeOver):
		x.add(problem.SiteHasQuorum.With(of))
	}
}
