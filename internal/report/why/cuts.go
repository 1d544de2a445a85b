package why

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/cause"
)

// This file finds out which host was cut off. A host that hears nobody cannot tell, so it takes two that agree.
//
// The journals of two witnesses prove it: see cuts, which also has the silence of a host that has crashed. After a
// takeover, the silent host and the new one each blame the other, and a third host decides: by its journal
// (missedByThird), or, if that is missing, by which of the two has missed it (onlyNewMissedThird, wasIsolatedAlone).
// Without a third host, or with two on each side, it can stay open: see disputes.go.

// silencesOf returns the times in which others got no heartbeats from a host, as far as they touch a span.
func (t *timeline) silencesOf(host netip.Addr, when span) []*miss {
	return selected(t.silences[host], func(m *miss) bool { return m.touches(when) })
}

// silencesAround returns those of a host at a time. Hosts without the service know them only from gossip, which dates
// them late. A loss that ends at once is hearsay. Unless all hosts have it, it has to last until the other
// side of a split would have noticed its own.
func (s *story) silencesAround(host netip.Addr, at time.Time) []*miss {
	all, needed := s.silencesOf(host, span{at, at.Add(estimateLags)}), estimateLags
	if len(all) >= len(s.nodes)-1 {
		needed = heardLately
	}
	return selected(all, func(m *miss) bool {
		if m.isShort || s.involves(m.by) {
			return m.touches(span{at, at})
		}
		return m.to.Sub(m.noted) > needed
	})
}

// estimateLags is by how much gossip can date a silence too late: it probes the hosts in turn.
const estimateLags = 6 * time.Second

// missedByThird returns the silences of a host at others that heard its rival then. Only a candidate would
// have noticed a short silence of both.
func (s *story) missedByThird(host, rival netip.Addr, at time.Time) []*miss {
	ofHost := s.silencesAround(host, at)
	if ofHost == nil { // as for nearly all of the hundreds that can have missed the rival
		return nil
	}
	ofRival := s.silencesAround(rival, at)
	return selected(ofHost, func(m *miss) bool {
		missesBoth := slices.ContainsFunc(ofRival, func(o *miss) bool { return o.by == m.by }) || s.replacedDuring(m, rival)
		heardNobody := s.wentDeaf(m.by, m.from) && !s.heardAnyAgain(m.by, span{m.from, at}) // gossip can find the rival dead much later
		return m.by != rival && (!m.isShort || s.involves(m.by)) && !missesBoth && !heardNobody
	})
}

// heardAnyAgain reports whether a silence has ended for a host in a span.
func (t *timeline) heardAnyAgain(host netip.Addr, when span) bool {
	for other := range t.nodes {
		if slices.ContainsFunc(t.paths[path{host, other}], func(m *miss) bool { return when.has(m.to) }) {
			return true
		}
	}
	return false
}

// replacedDuring reports whether the witness of a miss lost the silent host at the same time, and took over from it.
// After a quick reboot of the silent host, that takeover is the only record of its silence.
func (s *story) replacedDuring(m *miss, silent netip.Addr) bool {
	return slices.ContainsFunc(s.tenures, func(t *tenure) bool {
		return t.node == m.by && t.followsSilence() && t.took.Entry.Cause.Node == silent && t.took.began().Sub(m.from).Abs() < heardLately
	})
}

// silentSince returns the last heartbeat of a host from which another one took over. If that one was cut
// off first, it has missed later ones, which a third candidate got.
func (s *story) silentSince(host netip.Addr, next *tenure) time.Time {
	since := next.took.began()
	for _, m := range s.silencesOf(host, span{next.took.Time, next.took.Time}) {
		bySame := func(o *miss) bool { return o.by == m.by }
		missedNextFirst := slices.ContainsFunc(s.missedByThird(next.node, host, m.from.Add(-heardLately)), bySame)
		if missedNextFirst && s.involves(m.by) {
			since = latest(since, m.from)
		}
	}
	return since
}

// wasIsolatedAlone reports whether a host took over while it heard no other one, and no other takeover shows that the
// silent host was missed, too, or that the whole network had failed. It needs no journal of a third candidate.
func (s *story) wasIsolatedAlone(took *Event) bool {
	if !took.Entry.Isolated {
		return false
	}
	missedAnother := func(e *Event) bool {
		c := e.Entry.Cause
		isOfOthers := e.Node != took.Node && c.Is(cause.Silent) && c.Node != took.Node
		return isOfOthers && (e.Entry.Isolated || c.Node == took.Entry.Cause.Node) && !s.wasCutOffAlone(e.Node, span{e.Time, e.Time})
	}
	for _, events := range s.timeline.events {
		if slices.ContainsFunc(during(events, span{took.began(), took.Time.Add(together)}), missedAnother) {
			return false
		}
	}
	return true
}

// onlyNewMissedThird reports whether the new host missed a third one without a journal, from the
// beginning of the silence, while the silent host ran on and did not miss it.
func (s *story) onlyNewMissedThird(t, silent *tenure) bool {
	return slices.ContainsFunc(s.misses, func(m *miss) bool {
		ofThird := m.by == t.node && !m.heard && m.node != silent.node && !s.hasJournal(m.node, m.from)
		if !ofThird || !m.has(t.took.Time) || m.from.Sub(t.took.began()).Abs() > calm {
			return false
		}
		noticing := span{m.from, m.from.Add(calm)}
		bySilent := func(o *miss) bool { return o.by == silent.node }
		return s.ran(silent.node, noticing) && !slices.ContainsFunc(s.missesOf(m.node, noticing), bySilent)
	})
}

// heardAgainBeside returns when a witness heard a host again that was silent at a time, while all that went on missing
// that host were silent for this witness themselves. How long they missed it then says nothing about it.
func (t *timeline) heardAgainBeside(host netip.Addr, at time.Time) (back time.Time, isProved bool) {
	all := t.silencesOf(host, span{at, at})
	slices.SortFunc(all, func(a, b *miss) int { return a.to.Compare(b.to) })
	for _, m := range all[:min(len(all), maxWitnesses)] {
		later := m.to.Add(heardLately)
		rest := selected(all, func(o *miss) bool { return o.to.After(later) })
		isHeard := func(o *miss) bool { return t.silenceAt(path{m.by, o.by}, later) == nil }
		if rest != nil && t.ran(m.by, span{m.to, later}) && !slices.ContainsFunc(rest, isHeard) {
			return m.to, true
		}
	}
	return back, false
}

// cuts returns the silences of a host at two others that heard each other, as far as they touch a span.
func (t *timeline) cuts(host netip.Addr, when span) []*miss {
	return selected(t.agreed[host], func(m *miss) bool { return m.touches(when) })
}

// wasCutOffAlone reports whether witnesses prove that of a host. What it has missed then says nothing about others.
func (t *timeline) wasCutOffAlone(host netip.Addr, when span) bool {
	cuts := t.cuts(host, when)
	return cuts != nil && t.isMissedByAll(cuts[0]) && !t.isOneSideOfSplit(host, when)
}

// isMissedByAll reports whether each other daemon that ran has missed the host of a cut. After a short split,
// gossip has recorded too few silences to show who had company.
func (t *timeline) isMissedByAll(cut *miss) bool {
	isThen := func(m *miss) bool { return m.touches(cut.span) && m.from.Sub(cut.from) < estimateLags }
	for host := range t.runs {
		if host != cut.node && t.ran(host, cut.span) && !slices.ContainsFunc(t.paths[path{host, cut.node}], isThen) {
			return false
		}
	}
	return !t.hadCompany(cut)
}

// findCuts notes those of all hosts.
func (t *timeline) findCuts() {
	t.paths = map[path][]*miss{}
	for _, all := range t.silences {
		for _, m := range all {
			t.paths[path{m.by, m.node}] = append(t.paths[path{m.by, m.node}], m)
		}
	}
	for host, all := range t.silences {
		t.agreed[host] = agreedOf(all, t.paths)
	}
}

// path is a host that listens, and one that it should hear.
type path struct{ by, node netip.Addr }

// agreedOf returns the times in which two of the silences of one host agree. paths has all silences.
func agreedOf(all []*miss, paths map[path][]*miss) (agreed []*miss) {
	slices.SortStableFunc(all, func(a, b *miss) int { return a.from.Compare(b.from) })
	var open []*miss
	for _, b := range all {
		open = selected(open, func(a *miss) bool { return a.to.After(b.from) })
		agrees := func(a *miss) bool {
			both := a.within(b.span)
			return a.by != b.by && !spansAll(paths[path{a.by, b.by}], both) && !spansAll(paths[path{b.by, a.by}], both)
		}
		if a := last(open, agrees); a != nil {
			agreed = append(agreed, &miss{span: a.within(b.span), by: b.by, node: b.node})
		}
		open = append(open[max(0, len(open)-maxWitnesses):], b)
	}
	return agreed
}

// shortCuts returns the short silences of hosts that were cut off.
func (t *timeline) shortCuts() (all []*miss) {
	for _, host := range slices.SortedFunc(maps.Keys(t.silences), netip.Addr.Compare) {
		all = append(all, selected(t.silences[host], func(m *miss) bool {
			return m.isShort && slices.ContainsFunc(t.agreed[host], func(cut *miss) bool { return m.isMostlyIn(cut.span) })
		})...)
	}
	return all
}

// maxWitnesses bounds the pairs that are compared. In a large cluster, hundreds miss the same host.
const maxWitnesses = 4

// spansAll reports whether one of some silences has all of a span. Its ends are right to a few heartbeats.
func spansAll(silences []*miss, when span) bool {
	return slices.ContainsFunc(silences, func(m *miss) bool {
		around := m.widened(heardLately)
		return around.has(when.from) && around.has(when.to)
	})
}

// addCutBeforeEnd notes that a host which lost its lease, or had to yield, served nobody since others heard it last.
// It notices only that end, and no takeover may have the time: one can come too late, or from a host that heard nobody.
func (s *story) addCutBeforeEnd(t *tenure) {
	if t.end.Code != LeaseLost && t.end.Code != Yielded {
		return
	}
	from, why, lastly := t.to, t.end, span{t.to.Add(-heardLately), t.to}
	if s.isOneSideOfSplit(t.node, lastly) { // the clients may have been on its side
		return
	}
	if t.end.Code == LeaseLost {
		from = s.silentBeforeOtherTakeover(t)
	}
	if cuts := s.cuts(t.node, lastly); cuts != nil {
		from = earliest(from, cuts[0].from)
		if t.end.Code == Yielded {
			why = Reason{Code: Unheard, Node: t.node, Other: cuts[0].by}
		}
	}
	explainsAll := func(l *lapse) bool {
		around := l.widened(heardLately)
		return around.has(from) && around.has(t.to)
	}
	if from.Before(t.to) && !slices.ContainsFunc(t.lapses, explainsAll) {
		t.lapses = append(t.lapses, &lapse{span{from, forever}, why})
	}
}

// silentBeforeOtherTakeover returns the last heartbeat of a host, if another service was taken from it soon
// after a tenure; else the end of that tenure.
func (s *story) silentBeforeOtherTakeover(t *tenure) time.Time {
	from := t.to
	for _, events := range s.timeline.events {
		for _, e := range during(events, span{t.to, t.to.Add(calm)}) {
			replacesIt := e.isTakeover() && e.Entry.Cause.Is(cause.Silent) && e.Entry.Cause.Node == t.node
			if replacesIt && !e.Entry.Isolated && s.couldHear(path{e.Node, t.node}, e.began()) {
				from = earliest(from, e.began())
			}
		}
	}
	return from
}
