package doctor

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
)

// This file finds the outages whose beginning is uncertain, so that the headline says so. Causes do not depend on that.

// shortPause is the longest pause before a relapse, and by how much its beginning can be wrong: tests that hang
// overlap with those that succeed, so nobody knows just when the pause was.
const shortPause = 5 * time.Second

// hedges has the subjects whose outages have an uncertain length.
type hedges struct {
	relapsed   map[availability.Subject]bool // "for about"
	mayBeOlder map[availability.Subject]bool // "for at least"
}

// withHedges returns a standing with what is uncertain about it.
func (h hedges) withHedges(s availability.Standing) availability.Standing {
	s.OrEarlier = s.OrEarlier || h.mayBeOlder[s.Subject]
	if h.relapsed[s.Subject] {
		s.OrEarlier, s.Unnoticed = true, max(s.Unnoticed, shortPause)
	}
	return s
}

// relapses returns the subjects that are down because of a host at which an outage had ended shortly before.
func (x *search) relapses() map[availability.Subject]bool {
	type ending struct {
		host netip.Addr
		at   time.Time
	}
	latest := map[availability.Subject]ending{}
	for _, h := range x.telling() {
		for _, p := range h.Facts.Ended {
			if p.State == availability.Down && p.To.After(latest[p.Subject].at) {
				latest[p.Subject] = ending{h.Address, p.To}
			}
		}
	}
	all := map[availability.Subject]bool{}
	for subject, end := range latest {
		s := x.standings[subject]
		isSameHost := slices.ContainsFunc(s.Causes, func(i int) bool { return x.found[i].Host == end.host })
		if isSameHost && s.State == availability.Down && !s.Vacant && s.Since.Sub(end.at).Abs() <= shortPause {
			all[subject] = true
		}
	}
	return all
}

// hedgeSequels marks the outages that follow another harm on any host. Perhaps no client was served in between.
func (x *search) hedgeSequels() {
	for _, h := range x.telling() {
		for _, p := range slices.Concat(h.Facts.Ended, h.Facts.Lasting) {
			s := x.standings[p.Subject]
			isHarm := p.State == availability.Down || p.State == availability.Degraded
			beganEarlier := s.Since.Sub(p.From) > availability.HandOver
			hasJustEnded := p.To.IsZero() || s.Since.Sub(p.To) <= shortPause
			if s.State == availability.Down && isHarm && beganEarlier && hasJustEnded {
				x.mayBeOlder[p.Subject] = true
			}
		}
	}
}

// hedgeLateNews marks the outages that count from the news of a release. If that host does not respond, its news can have come late, too.
// If the network has made it release, clients may have been cut off for some seconds by then.
func (x *search) hedgeLateNews() {
	for _, service := range x.Services {
		s := x.standings[availability.OfService(service.Name)]
		if !s.Vacant || s.Unnoticed > 0 || s.Since.IsZero() {
			continue
		}
		last := slices.MaxFunc(service.Candidates, func(a, b roster.Candidate) int { return cmp.Compare(a.Activation, b.Activation) })
		if h := x.hosts[last.Address]; last.Activation > 0 && !last.IsGone() && h != nil && (h.Untold != nil || h.Unanswered || x.noticedLossLate(h, s)) {
			x.mayBeOlder[s.Subject] = true
		}
	}
}

// noticedLossLate reports whether a host has lost a service since about the beginning of its state, for a fault that no check has dated.
func (x *search) noticedLossLate(h *Host, s availability.Standing) bool {
	return slices.ContainsFunc(h.Facts.Lost, func(l Loss) bool {
		return l.Alias == s.Name && l.Fault == "" && l.Ago <= (x.Now.Sub(s.Since)+availability.HandOver).Seconds()
	})
}

// datedWithin is how soon a host records a state at the latest: it notices the fault, and looks every 5 s.
const datedWithin = 10 * time.Second

// hedgeUndated marks the states that are so new that no host has compared them with the time before.
func (x *search) hedgeUndated(dated map[availability.Subject]bool) {
	for subject, s := range x.standings {
		isHarm := s.State == availability.Down || s.State == availability.Degraded
		if isHarm && !dated[subject] && x.Now.Sub(s.Since) < datedWithin {
			x.mayBeOlder[subject] = true
		}
	}
}
