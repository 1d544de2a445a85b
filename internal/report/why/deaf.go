package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file finds when an active host sent heartbeats, and received none. No other host takes over
// from it, and its own journal has it in service. Its clients are lost, unless only gossip was blocked.

// deafRecords returns those times as degraded. Two hosts have to agree, or the only other one that ran.
func (s *story) deafRecords() (all []*record) {
	isDeaf := func(e *Event) bool { return e.Entry.Cause.Code == string(problem.Deaf.Code) }
	reports := troublesOf(selected(s.events, isDeaf))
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
			when := span{p.from, open[needed-1].to}.within(t.span)
			if told != nil && told.touches(when) {
				told.span = told.join(when)
			} else if when.to.After(when.from) {
				told = s.deafRecord(t, when, *p.events[0])
				all = append(all, told)
			}
		}
	}
	return all
}

// witnessesNeeded returns how many hosts have to report that one is deaf at a time.
func (s *story) witnessesNeeded(deaf netip.Addr, at time.Time) int {
	others := 0
	for host := range s.nodes {
		mayHaveRun := s.ran(host, span{at, at}) || !s.isWhole(host, at)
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
