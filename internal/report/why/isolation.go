package why

import (
	"fmt"
	"net/netip"
	"slices"

	"murakumo/internal/report/journal"
)

// This file finds when a host heard none of the others, although they ran: as behind a switch that has failed.
// Such a host serves, and nobody sees whether clients arrive. No two hosts can agree that it was cut off.

// isolations returns those of a host that touch a span.
func (t *timeline) isolations(host netip.Addr, when span) []*miss {
	if _, isKnown := t.isolated[host]; !isKnown {
		t.isolated[host] = t.findIsolations(host)
	}
	return selected(t.isolated[host], func(m *miss) bool { return m.touches(when) })
}

func (t *timeline) findIsolations(host netip.Addr) (all []*miss) {
	var own []*miss
	byNode := t.stopsSeenBy(host)
	for node, silences := range t.silences {
		ofNode := selected(silences, func(m *miss) bool { return m.by == host })
		own, byNode[node] = append(own, ofNode...), append(byNode[node], ofNode...)
	}
	slices.SortFunc(own, func(a, b *miss) int { return a.from.Compare(b.from) })
	for _, m := range slices.Backward(own) { // an isolation begins with the last of its silences
		if n := len(all); n > 0 && all[n-1].from.Sub(m.from) < heardLately || !t.wasAtWork(m.node, m.span) {
			continue
		}
		if when := t.missedAll(m, byNode); when.to.After(when.from) {
			all = append(all, &miss{span: when, by: host, node: host})
		}
	}
	return all
}

// stopsSeenBy returns for each other host when this one knew it to be stopped.
func (t *timeline) stopsSeenBy(host netip.Addr) map[netip.Addr][]*miss {
	all := map[netip.Addr][]*miss{}
	for _, e := range selected(t.events[""], func(e *Event) bool { return e.Node == host }) {
		switch peer, n := e.Entry.Peer, len(all[e.Entry.Peer]); {
		case e.is(journal.Left):
			all[peer] = append(all[peer], &miss{span: span{e.Time, forever}, by: host, node: peer})
		case e.is(journal.Joined) && n > 0:
			all[peer][n-1].to = earliest(all[peer][n-1].to, e.Time)
		}
	}
	return all
}

// missedAll returns the part of a silence in which its host heard no other one either. byNode has when it missed each.
func (t *timeline) missedAll(m *miss, byNode map[netip.Addr][]*miss) span {
	when := m.span
	for other := range t.nodes {
		if other == m.by || other == m.node || t.wasOff(other, m.by, when) {
			continue
		}
		too := last(byNode[other], func(o *miss) bool { return o.touches(when) })
		if too == nil {
			return span{}
		}
		when = when.within(too.span)
	}
	return when
}

// wasOff reports whether the journal of a host has no daemon in a span. If it begins later, the host
// may have been reinstalled, so a witness must not have met it before.
func (t *timeline) wasOff(host, witness netip.Addr, when span) bool {
	runs := t.runs[host]
	if runs == nil || !t.isWhole(host, when.from) || slices.ContainsFunc(runs, func(r *run) bool { return r.touches(when) }) {
		return false
	}
	isMeeting := func(e *Event) bool { return e.Node == witness && e.Entry.Peer == host }
	return runs[0].from.Before(when.from) || !slices.ContainsFunc(during(t.events[""], span{to: when.to}), isMeeting)
}

// wasAtWork reports whether nothing in the journal of a host explains its silence: the same daemon is
// heard again, and has had its link well before that.
func (t *timeline) wasAtWork(host netip.Addr, silent span) bool {
	stoodStill := slices.ContainsFunc(t.standstills[host], func(still standstill) bool { return still.touches(silent) })
	lackedLink := during(t.linkReturns[host], span{silent.to.Add(-unnoticed), silent.to.Add(moment)})
	return !silent.lasts() && t.ran(host, silent) && !stoodStill && len(lackedLink) == 0
}

func isLinkReturn(e *Event) bool { return e.is(journal.Reachable) }

// isolationAfter returns for how long the host that ended an outage still heard nobody, unless a tester got the service then.
func (s *story) isolationAfter(o *outage) (when span, found bool) {
	if o.next == nil {
		return span{}, false
	}
	soon := o.to.Add(moment)
	all := s.isolations(o.next.node, span{soon, soon})
	if all == nil {
		return span{}, false
	}
	when = span{o.to, all[0].to}
	return when, s.timesOfResults(o.next.node, when, results.anyPasses) == nil
}

// isolationText says that an outage may have gone on in that time.
func (s *story) isolationText(o *outage, when span) string {
	return fmt.Sprintf("It may have lasted %s longer: %s heard no other host in that time, so nobody saw whether clients arrived",
		exactly(when.length(s.now)), s.name(o.next.node))
}

// mayEndInCut reports whether the host that ended the outage of a name was missed right after that. Without heartbeats,
// such a silence is dated seconds late, so no client may have reached that host.
func (s *story) mayEndInCut(o *outage) bool {
	if !s.dutiless || o.next == nil {
		return false
	}
	soon := o.to.Add(estimateLags)
	return s.silencesOf(o.next.node, span{soon, soon}) != nil
}

// endsInIsolation reports whether the host that ended an outage heard none of several others then. Clients may not have reached it either.
// That only takes the upper limit from a length, so it needs no proof that the others ran.
func (s *story) endsInIsolation(o *outage) bool {
	if o.next == nil {
		return false
	}
	missed := map[netip.Addr]bool{}
	for _, m := range selected(s.misses, func(m *miss) bool { return m.by == o.next.node && !m.heard && m.has(o.to) }) {
		missed[m.node] = true
	}
	return len(missed) > 1 && len(missed) >= len(s.nodes)-1
}
