package why

import (
	"maps"
	"net/netip"
	"slices"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file judges the silence of an active host that no other host has replaced, as during a freeze.
// No takeover records that time, and the host itself does not notice that it is cut off.

// addFailedTests notes that a host served nobody while it was cut off, and all of two or more testers failed.
func (s *story) addFailedTests(t *tenure) {
	for _, cut := range s.cuts(t.node, t.span) {
		if hasEnded := t.to.Before(cut.from.Add(unnoticed)); hasEnded || t.explains(cut) {
			continue
		}
		for _, failed := range s.timesOfResults(t.node, cut.span, results.allFail) {
			t.lapses = append(t.lapses, &lapse{failed, s.whyTestsFailed(t, cut, failed)})
		}
	}
}

// whyTestsFailed returns the reason of such a lapse. If tests have passed in that silence, it does not explain their failure.
func (s *story) whyTestsFailed(t *tenure, cut *miss, failed span) Reason {
	isFailure := func(e *Event) bool { return e.Entry.Error != "" && !e.began().After(failed.from) }
	failure := last(s.testsOfSilent(t.node, cut.span), isFailure)
	switch {
	case slices.ContainsFunc(t.stalls, cut.isMostlyIn):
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

// testsOfSilent returns what testers have recorded of a silent host in a span, in the order of the tests.
func (s *story) testsOfSilent(host netip.Addr, when span) []*Event {
	all := selected(during(s.timeline.events[s.alias], when), func(e *Event) bool {
		return e.is(journal.TestedSilent) && e.Entry.Peer == host
	})
	slices.SortStableFunc(all, func(a, b *Event) int { return a.began().Compare(b.began()) })
	return all
}

// passedTests returns the parts of a silence in which a tester got the service from its host. A takeover
// ends the tests without an entry, so a success counts only up to a later failure, or while the tests go on.
func (s *story) passedTests(host netip.Addr, silent span) []span {
	all := s.timesOfResults(host, silent, results.anyPasses)
	c, _ := s.service.Candidate(host)
	testsGoOn := func(e *Event) bool { return e.run.lasts() }
	if silent.lasts() && s.service.IsLastActive(c) && slices.ContainsFunc(s.testsOfSilent(host, silent), testsGoOn) {
		return all
	}
	return selected(all, func(passed span) bool { return passed.to.Before(silent.to) })
}

// explains reports whether the host is known to have served nobody when a silence began.
func (t *tenure) explains(silence *miss) bool {
	return slices.ContainsFunc(t.lapses, func(l *lapse) bool { return l.widened(heardLately).has(silence.from) })
}

// results has the latest entry of each tester of a silent host.
type results map[netip.Addr]*Event

func (r results) anyPasses() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r)), func(e *Event) bool { return e.Entry.Error == "" })
}

// allFail needs two testers: the failure of a single one can be its own fault.
func (r results) allFail() bool { return len(r) > 1 && !r.anyPasses() }

// timesOfResults returns the parts of a host's silence in which the results of its testers met a condition.
func (s *story) timesOfResults(host netip.Addr, silent span, meet func(results) bool) (all []span) {
	known, wasMet := results{}, false
	for _, e := range s.testsOfSilent(host, silent) {
		maps.DeleteFunc(known, func(_ netip.Addr, before *Event) bool { return !before.run.has(e.Time) }) // that daemon has ended
		known[e.Node] = e
		at, isMet := e.began(), meet(known)
		if at.Sub(silent.from) < moment { // the last poll and the last heartbeat differ a little
			at = silent.from
		}
		switch {
		case isMet && !wasMet:
			all = append(all, span{at, silent.to})
		case wasMet && !isMet:
			all[len(all)-1].to = at
		}
		wasMet = isMet
	}
	return all
}

// loneSilences returns the silences of an active host during which a standby waited to take over, while no
// third host of the service could tell which of the two was cut off.
func (s *story) loneSilences(t *tenure) []*miss {
	return selected(s.silencesOf(t.node, t.span), func(m *miss) bool {
		isWait := func(e *Event) bool { return e.Node == m.by && e.is(journal.Waited) && e.lasted().touches(m.span) }
		isThird := func(c roster.Candidate) bool {
			return c.Address != m.by && c.Address != m.node && s.ran(c.Address, m.span)
		}
		hasWaited := slices.ContainsFunc(during(s.timeline.events[s.alias], m.widened(calm)), isWait)
		return hasWaited && !t.explains(m) && !slices.ContainsFunc(s.service.Candidates, isThird) && s.cuts(m.by, m.span) == nil
	})
}

// shortLoneSilences returns those of all stories that gossip has not recorded, each once.
func shortLoneSilences(stories []*story) (all []*miss) {
	known := map[*miss]bool{}
	for _, s := range stories {
		for _, t := range s.tenures {
			for _, m := range selected(s.loneSilences(t), func(m *miss) bool { return m.isShort && !known[m] }) {
				known[m] = true
				all = append(all, m)
			}
		}
	}
	return all
}
