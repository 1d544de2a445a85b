package why

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file finds the cuts of which no journal says on which side the clients were.

// blamesPath reports whether a reason says only that Other did not hear Node, which has outlasted that silence.
func (r Reason) blamesPath() bool { return r.Code == Unheard || r.Code == Silence && r.Other.IsValid() }

// isDisputed reports whether a host that was replaced as unheard may have served all clients. With a lease, it has not.
func (s *story) isDisputed(r Reason) bool {
	if !r.blamesPath() || s.service.IsExclusive() {
		return false
	}
	silent, soon := s.unheardTime(r), r.Time.Add(heardLately)
	if s.knewOfCut(r.Node, silent) {
		return false
	}
	if s.isOneSideOfSplit(r.Node, silent) || s.isMissedOnlyByDeaf(r, silent) {
		return true
	}
	yieldedMeanwhile := func(t *tenure) bool {
		return t.node == r.Node && t.end.Code == Yielded && silent.has(t.to) && silent.has(t.to.Add(heardLately))
	}
	isThird := func(c roster.Candidate) bool {
		return c.Address != r.Node && c.Address != r.Other && !s.wasOff(c.Address, r.Other, silent) && !s.wasAway(c.Address, r.Time)
	}
	isOneWay := s.silenceAt(path{r.Node, r.Other}, soon) == nil && slices.ContainsFunc(s.tenures, yieldedMeanwhile)
	hasWitness := slices.ContainsFunc(s.silencesAround(r.Node, soon), func(m *miss) bool { return !s.involves(m.by) })
	wereTwo := len(s.service.Candidates) == 2 || len(s.service.Candidates) > 2 && !slices.ContainsFunc(s.service.Candidates, isThird)
	return wereTwo && !isOneWay && !hasWitness
}

// isMissedOnlyByDeaf reports whether each host that has missed the one of a reason got no packet at all.
func (t *timeline) isMissedOnlyByDeaf(r Reason, silent span) bool {
	couldHear := func(m *miss) bool { return !t.wentDeaf(m.by, m.from) }
	return t.wentDeaf(r.Other, silent.from) && !slices.ContainsFunc(t.silencesOf(r.Node, silent), couldHear)
}

// undecidedCuts returns when a host has missed the only other one, which came back, and whose journal is missing now.
// Either host can have been cut off.
func (s *story) undecidedCuts(host netip.Addr) (all []*miss) {
	for other := range s.nodes {
		if len(s.nodes) == 2 && s.runs[other] == nil {
			all = append(all, selected(s.paths[path{host, other}], s.mayBeCut)...)
		}
	}
	return all
}

// mayBeCut reports whether a silence has ended with the return of its host, and no record says that it has a new daemon.
func (t *timeline) mayBeCut(m *miss) bool {
	isReturn := func(e *Event) bool {
		return e.Node == m.by && e.is(journal.Joined) && e.Entry.Peer == m.node && e.run.from.Before(m.from)
	}
	hasReturned := m.isShort || slices.ContainsFunc(during(t.events[""], span{m.to, m.to}), isReturn)
	return hasReturned && !slices.ContainsFunc(t.changeovers[m.node], m.isMostlyIn)
}

// isInUndecidedCut reports whether the outage of a name lies within such a time.
func (s *story) isInUndecidedCut(o *outage) bool {
	return s.anyUndecidedCut(func(m *miss) bool { return m.widened(moment).has(o.from) && m.widened(moment).has(o.to) })
}

// hasUndecidedCut reports whether a part of the outage of a name lies in such a time. The other host may have served then.
func (s *story) hasUndecidedCut(o *outage) bool {
	return s.anyUndecidedCut(func(m *miss) bool { return m.within(o.span).length(s.now) > moment })
}

func (s *story) anyUndecidedCut(is func(*miss) bool) bool {
	for host := range s.runs {
		if s.dutiless && slices.ContainsFunc(s.undecidedCuts(host), is) {
			return true
		}
	}
	return false
}

// unheardTime returns for how long the host of a reason was not heard, as far as that is recorded.
func (t *timeline) unheardTime(r Reason) span {
	if m := t.silenceAt(path{r.Other, r.Node}, r.Time.Add(heardLately)); m != nil {
		return m.span
	}
	return span{r.Time, r.Time.Add(unnoticed)}
}

// disputedParts returns when the host of a disputed reason served in a span, by its own records.
func (s *story) disputedParts(r Reason, when span) (all []*lapse) {
	for _, t := range selected(s.tenures, func(t *tenure) bool { return t.node == r.Node }) {
		own := selected(t.lapses, func(l *lapse) bool { return !l.why.blamesPath() })
		for _, served := range t.services(own) {
			if part := served.within(when); part.to.After(part.from) {
				all = append(all, &lapse{part, r})
			}
		}
	}
	return all
}

// withDisputes adds to the unseen parts of an outage those of other hosts than the one that served last.
// In a split, several can be active, and any of them may have had the clients.
func (s *story) withDisputes(o *outage, parts []*lapse) []*lapse {
	for _, t := range s.tenures {
		for _, l := range selected(t.lapses, func(l *lapse) bool { return l.touches(o.span) }) {
			why := l.why
			if why.Time = l.from; !s.dutiless && s.isDisputed(why) {
				parts = withLapses(parts, s.disputedParts(why, l.within(o.span)))
			}
		}
	}
	return parts
}

// withLapses adds to some lapses what they lack of further ones. They stay in order, and do not overlap.
func withLapses(all, further []*lapse) []*lapse {
	for _, l := range further {
		from := l.from
		for _, known := range slices.Concat(all, []*lapse{{span: span{forever, forever}}}) {
			if gap := (span{from, earliest(known.from, l.to)}); gap.to.After(gap.from) {
				all = append(all, &lapse{gap, l.why})
			}
			from = latest(from, known.to)
		}
		slices.SortFunc(all, func(a, b *lapse) int { return a.from.Compare(b.from) })
	}
	return all
}

// disputeText says why such parts do not count as an outage.
func (s *story) disputeText(r Reason, length time.Duration) string {
	known := "No journal says on which side the clients were"
	if s.knewOfCut(r.Other, s.unheardTime(r)) {
		known = "No packet arrived at " + s.name(r.Other) + ", so probably no client noticed anything"
	}
	return fmt.Sprintf("%s. Any that were cut off from %s failed for %s or longer", known, s.name(r.Node), exactly(length))
}

// silenceAt returns the silence on a path at a time, or nil.
func (t *timeline) silenceAt(p path, at time.Time) *miss {
	return last(t.paths[p], func(m *miss) bool { return m.touches(span{at, at}) })
}

// knewOfCut reports whether a host has recorded in a span that it got no packet, or had no link.
func (t *timeline) knewOfCut(host netip.Addr, when span) bool {
	return len(during(t.provedDeaf[host], when))+len(during(t.linkReturns[host], when)) > 0
}

// wentDeaf reports whether a host has recorded that it got no packet when it began to miss another one. Then it is no witness of that silence.
func (t *timeline) wentDeaf(host netip.Addr, silentSince time.Time) bool {
	return len(during(t.provedDeaf[host], span{silentSince.Add(-estimateLags), silentSince.Add(cutShows)})) > 0
}

// wasOnlyDeafHost reports whether a host that was not heard has recorded that no packet arrived there either, while its
// witness had a network, and lost no other host with it. Otherwise the fault can be a whole switch.
func (t *timeline) wasOnlyDeafHost(r Reason) bool {
	when := t.unheardTime(r)
	isOfThird := func(m *miss) bool {
		return m.by == r.Other && m.node != r.Node && !m.heard && m.touches(when) && m.from.Sub(when.from).Abs() < calm
	}
	return len(during(t.provedDeaf[r.Node], when)) > 0 && !t.knewOfCut(r.Other, when) && !slices.ContainsFunc(t.misses, isOfThird)
}

// isOneSideOfSplit reports whether a host that others missed in a span had company.
func (t *timeline) isOneSideOfSplit(host netip.Addr, when span) bool {
	cuts := t.cuts(host, when)
	return slices.ContainsFunc(cuts[:min(len(cuts), maxWitnesses)], t.hadCompany)
}

// hadCompany reports whether the host of a cut still heard another one, and neither had contact with the witness.
func (t *timeline) hadCompany(cut *miss) bool {
	middle := cut.from.Add(cut.length(t.now) / 2)
	missed := func(by, node netip.Addr) bool { return t.silenceAt(path{by, node}, middle) != nil }
	if !missed(cut.node, cut.by) {
		return false
	}
	for mate := range t.nodes {
		if mate != cut.node && missed(mate, cut.by) && missed(cut.by, mate) && !missed(mate, cut.node) && !missed(cut.node, mate) {
			return true
		}
	}
	return false
}
