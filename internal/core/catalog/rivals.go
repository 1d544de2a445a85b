package catalog

import "slices"

// This file has the aliases that are active once in each site. Of rivals, only one may be active. Two candidates are rivals
// unless both publish [Candidate.PerSite] and their sites differ. So a node that lacks the key is
// the rival of all: a mistake can leave a site without an active node, and never gives it two.

// ActiveIn returns the site for which the owner would be active, "" for the whole cluster.
func (r Record) ActiveIn() string {
	if e := r.extras(); e.candidate.Single && e.candidate.PerSite {
		return e.site
	}
	return ""
}

// AreRivals reports whether two candidates with these results of [Record.ActiveIn] exclude each other.
func AreRivals(one, other string) bool { return one == "" || other == "" || one == other }

// In returns the name without the entries that would be active only for other sites. For "", and for most names, that is n itself.
// A standby that is the rival of all waits for the active nodes of those sites, so it does not count as healthy while there is one.
func (n *Name) In(site string) *Name {
	isForeign := func(e Entry) bool { return !AreRivals(site, e.ActiveIn()) }
	if site == "" || !slices.ContainsFunc(n.Entries(), isForeign) && !slices.ContainsFunc(n.Hidden(), isForeign) {
		return n
	}
	var g nameGroup
	if whole := n.group(); whole != nil {
		g = *whole
	}
	g.entries = slices.DeleteFunc(slices.Clone(n.Entries()), isForeign)
	g.hidden = slices.DeleteFunc(slices.Clone(n.Hidden()), isForeign)
	isActiveElsewhere := slices.ContainsFunc(n.Entries(), func(e Entry) bool { return isForeign(e) && e.Duty == DutyActive })
	for i, e := range g.entries {
		if c := e.Candidate(); isActiveElsewhere && !isPerSite(e) && e.Duty != DutyActive {
			c.Healthy = false
			g.entries[i].Record = e.WithCandidate(c)
		}
	}
	g.answers = g.answersOf()
	return &Name{entry: [1]Entry{{Record: Record{Name: n.Name()}}}, groups: &groups{name: &g}}
}

// Rivals returns a name with the entries of this node and of its rivals. All decisions about its duty read that.
func (v *View) Rivals(name string) *Name {
	n := v.Name(name)
	if own := n.Of(v.self); len(own) > 0 {
		return n.In(own[0].ActiveIn())
	}
	return n
}

func isPerSite(e Entry) bool { return e.ActiveIn() != "" }

// answersPerSite returns the answers of a name with an active node in each site. Priorities only choose that node, so all
// answers have the same. A site is left out if its active node is missing or unhealthy, and another site is better off.
func answersPerSite(entries []Entry) *[]Entry {
	const vacant, unhealthy, healthy = 0, 1, 2
	type site struct {
		holder Owner
		grade  int
	}
	sites, best := map[string]site{}, vacant
	for _, e := range entries {
		in := e.ActiveIn()
		if _, isKnown := sites[in]; isKnown {
			continue
		}
		var s site
		rivals := slices.DeleteFunc(slices.Clone(entries), func(other Entry) bool { return !AreRivals(in, other.ActiveIn()) })
		if holder, found := activeNode(rivals); found {
			s = site{holder, unhealthy}
		}
		serves := func(e Entry) bool { return e.Owner == s.holder && (e.Candidate().Healthy || e.Candidate().Serving) }
		if slices.ContainsFunc(rivals, serves) {
			s.grade = healthy
		}
		sites[in], best = s, max(best, s.grade)
	}
	answers := slices.Clone(entries)
	for i, e := range entries {
		s := sites[e.ActiveIn()]
		isHeld := slices.ContainsFunc(entries, func(held Entry) bool { return held.Owner == s.holder && held.Addr == e.Addr })
		answers[i].Priority, answers[i].Active = Master, e.Active && (best == vacant || s.grade == best && isHeld)
	}
	return &answers
}
