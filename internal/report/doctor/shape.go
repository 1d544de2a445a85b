package doctor

import (
	"fmt"
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
)

// This file finds the hosts and voters because of which a database cannot keep its key sites.

// shapes adds the problems of all databases whose primary has a shape.
func (x *search) shapes() {
	for _, s := range x.Services {
		primary, found := x.shapedPrimary(s)
		if !found {
			continue
		}
		for _, c := range s.Select(func(c roster.Candidate) bool { return c.IsAlive() && c.Site == "" }) {
			x.add(problem.WithoutSite.With(problem.OfAlias{Alias: s.Name}).At(c.Address))
		}
		if why := whyQuorumNeedsSite(x.quorum); why != "" && primary.HasShape(catalog.Zones) {
			x.add(problem.ZonesLackQuorum.With(problem.AliasDetail{Alias: s.Name, Detail: why}))
		}
	}
}

// shapedPrimary returns what the primary of a database has told, if it has a shape.
func (x *search) shapedPrimary(s roster.Service) (dbreport.Summary, bool) {
	for _, c := range s.Select(roster.Candidate.HasDuty) {
		if h := x.hosts[c.Address]; h != nil && h.Facts.Standings[s.Name].Shape != "" {
			return h.Facts.Standings[s.Name], true
		}
	}
	return dbreport.Summary{}, false
}

// whyQuorumNeedsSite returns which site has half of the voters, or "". A voter without a site can be in any.
func whyQuorumNeedsSite(voters roster.Quorum) string {
	count := func(site string) int {
		return len(slices.DeleteFunc(slices.Clone(voters), func(v roster.Voter) bool { return v.Site != site }))
	}
	for _, v := range voters {
		if v.Site != "" && 2*count(v.Site) >= len(voters) {
			return fmt.Sprintf("the site %s has %d of the %d voters", v.Site, count(v.Site), len(voters))
		}
	}
	unplaced := slices.IndexFunc(voters, func(v roster.Voter) bool { return v.Site == "" })
	mayHaveHalf := func(v roster.Voter) bool { return v.Site != "" && 2*(count(v.Site)+count("")) >= len(voters) }
	if unplaced >= 0 && (2*count("") >= len(voters) || slices.ContainsFunc(voters, mayHaveHalf)) {
		return "the site of the voter " + voters[unplaced].Label() + " is not known"
	}
	return ""
}
