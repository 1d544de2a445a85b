package why

import (
	"net/netip"
	"slices"
	"time"
)

// This file finds the cuts of which no journal says on which side the clients were.

// isDisputed reports whether a host that was replaced as unheard may have served all clients. With a lease, it has not.
func (s *story) isDisputed(r Reason) bool {
	if r.Code != Unheard || s.service.IsExclusive() {
		return false
	}
	soon := r.Time.Add(heardLately)
	silent := span{r.Time, r.Time.Add(unnoticed)}
	if m := s.silenceAt(path{r.Other, r.Node}, soon); m != nil {
		silent = m.span
	}
	if s.knewOfCut(r.Node, silent) {
		return false
	}
	if s.isOneSideOfSplit(r.Node, silent) {
		return true
	}
	yieldedMeanwhile := func(t *tenure) bool {
		return t.node == r.Node && t.end.Code == Yielded && silent.has(t.to) && silent.has(t.to.Add(heardLately))
	}
	isOneWay := s.silenceAt(path{r.Node, r.Other}, soon) == nil && slices.ContainsFunc(s.tenures, yieldedMeanwhile)
	hasWitness := slices.ContainsFunc(s.silencesAround(r.Node, soon), func(m *miss) bool { return !s.involves(m.by) })
	return len(s.service.Candidates) == 2 && !isOneWay && !hasWitness
}

// silenceAt returns the silence on a path at a time, or nil.
func (t *timeline) silenceAt(p path, at time.Time) *miss {
	return last(t.silencesOf(p.node, span{at, at}), func(m *miss) bool { return m.by == p.by })
}

// knewOfCut reports whether a host has recorded in a span that it got no packet, or had no link.
func (t *timeline) knewOfCut(host netip.Addr, when span) bool {
	return len(during(t.provedDeaf[host], when))+len(during(t.linkReturns[host], when)) > 0
}

// isOneSideOfSplit reports whether a host that others missed in a span had company: it still heard
// another one, and the two missed those others together.
func (t *timeline) isOneSideOfSplit(host netip.Addr, when span) bool {
	return slices.ContainsFunc(t.cuts(host, when), func(cut *miss) bool {
		middle := cut.from.Add(cut.length(t.now) / 2)
		if t.silenceAt(path{host, cut.by}, middle) == nil {
			return false
		}
		return slices.ContainsFunc(t.silencesOf(cut.by, span{middle, middle}), func(m *miss) bool {
			wasMissedToo := t.silenceAt(path{cut.by, m.by}, middle) != nil
			return m.by != host && wasMissedToo && t.silenceAt(path{m.by, host}, middle) == nil && t.silenceAt(path{host, m.by}, middle) == nil
		})
	})
}
