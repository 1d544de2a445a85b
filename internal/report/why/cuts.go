package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/cause"
)

// This file finds out which host was cut off. A host that hears nobody cannot tell, so it takes two that agree.

// silencesOf returns the times in which others got no heartbeats from a host, as far as they touch a span.
func (t *timeline) silencesOf(host netip.Addr, when span) []*miss {
	return selected(slices.Concat(t.misses, t.shortSilences), func(m *miss) bool { return m.node == host && !m.heard && m.touches(when) })
}

// missedByThird returns the silences of a host at other candidates, if these heard its rival then.
func (s *story) missedByThird(host, rival netip.Addr, at time.Time) []*miss {
	ofRival := s.silencesOf(rival, span{at, at})
	return selected(s.silencesOf(host, span{at, at}), func(m *miss) bool {
		missesBoth := slices.ContainsFunc(ofRival, func(o *miss) bool { return o.by == m.by })
		return m.by != rival && s.involves(m.by) && !missesBoth
	})
}

// agreedSilence returns the longest silence of a host at two others that heard each other, if it touches a span; else nil.
func (t *timeline) agreedSilence(host netip.Addr, when span) (longest *miss) {
	all := t.silencesOf(host, when)
	for i, a := range all {
		for _, b := range all[:i] {
			both := a.within(b.span)
			if a.by == b.by || t.missedThroughout(a.by, b.by, both) || t.missedThroughout(b.by, a.by, both) {
				continue
			}
			if longest == nil || both.from.Before(longest.from) {
				longest = &miss{span: both, by: a.by, node: host}
			}
		}
	}
	return longest
}

// missedThroughout reports whether one host got no heartbeat from another in a span. Both of its ends are right to a heartbeat.
func (t *timeline) missedThroughout(by, host netip.Addr, when span) bool {
	return slices.ContainsFunc(t.silencesOf(host, when), func(m *miss) bool {
		around := m.widened(heardLately)
		return m.by == by && around.has(when.from) && around.has(when.to)
	})
}

// addCutBeforeEnd notes that a host which lost its lease, or had to yield, served nobody since others heard it last.
// It notices only that end, and no takeover may have the time: one can come too late, or from a host that heard nobody.
func (s *story) addCutBeforeEnd(t *tenure) {
	isExplained := slices.ContainsFunc(t.lapses, func(l *lapse) bool { return l.widened(heardLately).has(t.to) })
	if t.end.Code != LeaseLost && t.end.Code != Yielded || isExplained {
		return
	}
	from, why := t.to, t.end
	if t.end.Code == LeaseLost {
		from = s.silentBeforeOtherTakeover(t)
	}
	if cut := s.agreedSilence(t.node, span{t.to.Add(-heardLately), t.to}); cut != nil {
		from = earliest(from, cut.from)
		if t.end.Code == Yielded {
			why = Reason{Code: Unheard, Node: t.node, Other: cut.by}
		}
	}
	if from.Before(t.to) {
		t.lapses = append(t.lapses, &lapse{span{from, forever}, why})
	}
}

// silentBeforeOtherTakeover returns the last heartbeat of a host, if another service was taken from it soon
// after a tenure; else the end of that tenure.
func (s *story) silentBeforeOtherTakeover(t *tenure) time.Time {
	from := t.to
	for _, events := range s.timeline.events {
		for _, e := range during(events, span{t.to, t.to.Add(calm)}) {
			if e.isTakeover() && e.Entry.Cause.Is(cause.Silent) && e.Entry.Cause.Node == t.node && !e.Entry.Isolated {
				from = earliest(from, e.began())
			}
		}
	}
	return from
}
