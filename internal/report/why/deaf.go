package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file finds when an active host sent heartbeats, and received none. No other host takes over
// from it, and its own journal has it in service. Its clients are lost, unless only gossip was blocked.

// deafRecords returns those times as degraded. Two hosts have to agree, or the only other one that ran.
func (s *story) deafRecords() (all []*record) {
	isDeaf := func(e *Event) bool { return e.Entry.Cause.Code == string(problem.Deaf.Code) }
	couldSend := func(p *trouble) bool { return s.cuts(p.hosts[0], span{p.from, p.from}) == nil }
	reports := selected(troublesOf(selected(s.events, isDeaf)), couldSend)
	for _, t := range s.tenures {
		about := selected(reports, func(p *trouble) bool { return slices.Contains(p.Peers, t.node) && p.touches(t.span) })
		slices.SortStableFunc(about, func(a, b *trouble) int { return a.from.Compare(b.from) })
		var open []*trouble // those that last, the one that ends last first
		var told *record
		for _, p := range about {
			open = append(selected(open, func(o *trouble) bool { return o.to.After(p.from) }), p)
			slices.SortStableFunc(open, func(a, b *trouble) int { return b.to.Compare(a.to) })
			needed := s.witnessesNeeded(t.node, p.from)
			if len(open) < needed {
				continue
			}
			when := span{p.from, open[needed-1].to}
			if own := s.silenceAt(path{t.node, p.hosts[0]}, p.from); own != nil && when.from.Sub(own.from) < calm { // the witnesses are late
				when = span{own.from, earliest(own.to, when.to)}
			}
			when = when.within(t.span)
			if told != nil && told.touches(when) {
				told.span = told.join(when)
			} else if when.to.After(when.from) {
				told = s.deafRecord(t, when, *p.events[0])
				all = append(all, told)
			}
		}
	}
	return append(all, s.unreportedDeafRecords(all)...)
}

// unreportedDeafRecords returns the times that the witnesses have not reported. They need 8 to 13 s for that.
func (s *story) unreportedDeafRecords(reported []*record) (all []*record) {
	for _, t := range s.tenures {
		for _, deaf := range s.deaf[t.node] {
			when := deaf.within(t.span)
			if when.to.After(when.from) && !slices.ContainsFunc(reported, func(r *record) bool { return r.touches(when) }) {
				e := Event{Time: when.from, Entry: journal.Entry{Cause: cause.Cause{Code: string(problem.Deaf.Code)}}}
				all = append(all, s.deafRecord(t, when, e))
			}
		}
	}
	return all
}

// noticedStandstill is the shortest one that a daemon always records.
const noticedStandstill = 7 * time.Second

// findDeaf notes when a host missed two others that ran, and that nobody else missed, while nobody missed that host.
func (t *timeline) findDeaf() {
	t.deaf = map[netip.Addr][]span{}
	unshared := map[netip.Addr][]*miss{} // by the host that missed
	for _, all := range t.silences {
		for _, m := range all {
			if m.isShort && m.length(t.now) > noticedStandstill && t.isUnshared(m) {
				unshared[m.by] = append(unshared[m.by], m)
			}
		}
	}
	for host, all := range unshared {
		slices.SortFunc(all, func(a, b *miss) int { return a.from.Compare(b.from) })
		for i := 1; i < len(all); i++ {
			both, known := all[i].within(all[i-1].span), t.deaf[host]
			if both.to.After(both.from) && (known == nil || !known[len(known)-1].touches(both)) {
				t.deaf[host] = append(known, both)
			}
		}
	}
}

// isUnshared reports whether only one host has noticed a silence, and whether the silent one ran on, and heard it.
func (t *timeline) isUnshared(m *miss) bool {
	isOfOther := func(o *miss) bool { return o.by != m.by }
	stoodStill := slices.ContainsFunc(t.standstills[m.node], func(still standstill) bool { return still.touches(m.span) })
	return t.ran(m.node, m.span) && !stoodStill && t.silencesOf(m.by, m.span) == nil && !slices.ContainsFunc(t.silencesOf(m.node, m.span), isOfOther)
}

// witnessesNeeded returns how many hosts have to report that one is deaf at a time.
func (s *story) witnessesNeeded(deaf netip.Addr, at time.Time) int {
	others := 0
	for host := range s.nodes {
		mayHaveRun := s.ran(host, span{at, at}) || !s.isWhole(host, at) || s.goesMissingIn(host, span{at, at.Add(together)})
		if host != deaf && mayHaveRun {
			others++
		}
	}
	return min(2, max(others, 1))
}

// deafRecord returns the record that the active host would have, from the event of a witness.
func (s *story) deafRecord(t *tenure, when span, e Event) *record {
	e.Node, e.Name = t.node, s.name(t.node)
	e.Entry = journal.Entry{Event: journal.State, Cause: e.Entry.Cause, Why: "packets from other hosts did not arrive at " + e.Name}
	return &record{span: when, subject: availability.OfService(s.alias), state: availability.Degraded, event: &e}
}
