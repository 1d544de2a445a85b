package why

import (
	"slices"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file judges the silence of an active host that no takeover has recorded, as during a freeze.
// By the journal of that host, it has served.

// addDeafCuts notes that a host served nobody while others missed it, and no packet arrived there. Its silence alone can be a firewall against gossip.
func (s *story) addDeafCuts(t *tenure) {
	for _, cut := range s.cuts(t.node, t.span) {
		if deafness := s.deafnessIn(cut); deafness != nil && !s.dutiless && !t.explains(cut) {
			why := Reason{Code: Unheard, Node: t.node, Other: cut.by, endsLate: !deafness.isShort}
			t.lapses = append(t.lapses, &lapse{cut.within(deafness.span), why})
		}
	}
}

// deafnessIn returns for how long the host of a cut heard nobody, if it has recorded that no packet arrived; else nil.
func (t *timeline) deafnessIn(cut *miss) (deafness *miss) {
	deaf := during(t.provedDeaf[cut.node], cut.span)
	if len(deaf) == 0 {
		return nil
	}
	for other := range t.nodes {
		switch m := t.silenceAt(path{cut.node, other}, deaf[0].Time); {
		case m == nil:
		case deafness == nil:
			deafness = &miss{span: m.span, isShort: m.isShort}
		default:
			deafness = &miss{span: deafness.within(m.span), isShort: deafness.isShort || m.isShort}
		}
	}
	return deafness
}

// addFailedTests notes that a host served nobody while it was cut off alone, and all of two or more testers failed.
func (s *story) addFailedTests(t *tenure) {
	for _, cut := range s.cuts(t.node, t.span) {
		if hasEnded := t.to.Before(cut.from.Add(unnoticed)); hasEnded || t.explains(cut) {
			continue
		}
		for _, failed := range s.timesOfResults(t.node, cut.span, results.allFail) {
			if !s.hadCompany(cut) {
				t.lapses = append(t.lapses, &lapse{failed, s.whyTestsFailed(t, cut, failed)})
			}
		}
	}
}

// addCutsOfName notes that a host of a name served nobody while it was cut off alone: the DNS of the others drops it.
func (s *story) addCutsOfName() {
	for _, t := range selected(s.tenures, func(t *tenure) bool { return s.dutiless && !t.seen }) {
		for _, cut := range s.cuts(t.node, t.span) {
			if t.to.Before(cut.from.Add(unnoticedByGossip)) || s.hasCutAt(t.node, cut.from.Add(cutShows)) || !s.isMissedByAll(cut) {
				continue
			}
			why := Reason{Code: Unheard, Node: t.node, Other: cut.by}
			if s.stoodStill(t, cut.span) {
				why = Reason{Code: Stalled, Node: t.node}
			}
			t.lapses = append(t.lapses, &lapse{cut.span, why})
		}
	}
}

// whyTestsFailed returns the reason of such a lapse. If tests have passed in that silence, it does not explain their failure.
func (s *story) whyTestsFailed(t *tenure, cut *miss, failed span) Reason {
	isFailure := func(e *Event) bool { return e.result() == availability.Down && !e.began().After(failed.from) }
	failure := last(s.testsOfSilent(t.node, cut.span), isFailure)
	switch {
	case s.stoodStill(t, cut.span):
		return Reason{Code: Stalled, Node: t.node}
	case !s.ran(t.node, span{cut.from, failed.from.Add(unnoticed)}):
		return Reason{Code: Silence, Node: t.node}
	case failed.from.Equal(cut.from) || failure == nil:
		return Reason{Code: Unheard, Node: t.node, Other: cut.by}
	}
	p := problem.Unreached.With(problem.Tests{Alias: s.alias, Detail: failure.Entry.Error})
	return Reason{Code: Unserved, Node: t.node, Detail: p.Words(s.name(t.node), "").Text(), problem: string(p.Code)}
}

// addLastingSilence notes that a host is silent now, if only a standby that may not take over has recorded
// that. Gossip takes some seconds more. A host that hears none of several others is probably cut off itself.
func (s *story) addLastingSilence(t *tenure) {
	if isIsolated := len(s.runs) == 1 && len(s.nodes) > 2; isIsolated || !s.lastsUnanswered(t) {
		return
	}
	recent := span{latest(t.from, s.now.Add(-calm)), forever}
	for _, ended := range s.silencesOf(t.node, recent) {
		recent.from = latest(recent.from, ended.to)
	}
	for _, l := range t.lapses {
		recent.from = latest(recent.from, l.to)
	}
	waits := selected(during(s.timeline.events[s.alias], recent), func(e *Event) bool { return e.Entry.Cause.Is(cause.Hindered) })
	if waits == nil {
		return
	}
	since := latest(recent.from, waits[0].Time.Add(-unnoticed))
	if tests := s.testsOfSilent(t.node, recent); tests != nil {
		since = tests[0].began()
	}
	t.lapses = append(t.lapses, &lapse{span{since, forever}, Reason{Code: Silence, Node: t.node}})
}

// explains reports whether the host is known to have served nobody during all of a silence.
func (t *tenure) explains(silence *miss) bool {
	return slices.ContainsFunc(t.lapses, func(l *lapse) bool {
		around := l.widened(heardLately)
		return around.has(silence.from) && around.has(earliest(silence.to, t.to))
	})
}

// disputedSilences returns the silences of an active host during which a standby waited to take over, while no
// third host of the service could tell which of the two was cut off.
func (s *story) disputedSilences(t *tenure) []*miss {
	return selected(s.silencesOf(t.node, t.span), func(m *miss) bool {
		isWait := func(e *Event) bool { return e.Node == m.by && e.is(journal.Waited) && e.lasted().touches(m.span) }
		isThird := func(c roster.Candidate) bool {
			return c.Address != m.by && c.Address != m.node && s.ran(c.Address, m.span)
		}
		hasWaited := slices.ContainsFunc(during(s.timeline.events[s.alias], m.widened(calm)), isWait)
		if !hasWaited || t.explains(m) || slices.ContainsFunc(s.service.Candidates, isThird) {
			return false
		}
		return s.cuts(m.by, m.span) == nil || s.isOneSideOfSplit(m.by, m.span)
	})
}

// shortDisputedSilences returns those of all stories that gossip has not recorded, each once.
func shortDisputedSilences(stories []*story) (all []*miss) {
	known := map[*miss]bool{}
	for _, s := range stories {
		for _, t := range s.tenures {
			for _, m := range selected(s.disputedSilences(t), func(m *miss) bool { return m.isShort && !known[m] }) {
				known[m] = true
				all = append(all, m)
			}
		}
	}
	return all
}
