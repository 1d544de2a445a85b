package why

import (
	"net/netip"
	"slices"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file finds when an active host sent heartbeats, and received none. No other host takes over
// from it, and its own journal has it in service. Its clients are lost, unless only gossip was blocked.

// deafRecords returns those times as degraded. Two hosts have to agree, or the only other one.
func (s *story) deafRecords() (all []*record) {
	isDeaf := func(e *Event) bool { return e.Entry.Cause.Code == string(problem.Deaf.Code) }
	reports := troublesOf(selected(s.events, isDeaf))
	for _, t := range s.tenures {
		about := selected(reports, func(p *trouble) bool { return slices.Contains(p.Peers, t.node) && p.touches(t.span) })
		slices.SortStableFunc(about, func(a, b *trouble) int { return a.from.Compare(b.from) })
		for len(about) > 0 {
			first, when, witnesses := about[0], about[0].span, map[netip.Addr]bool{}
			for len(about) > 0 && about[0].touches(first.span) {
				when.to, witnesses[about[0].hosts[0]] = earliest(when.to, about[0].to), true
				about = about[1:]
			}
			if len(witnesses) >= min(2, len(s.nodes)-1) {
				all = append(all, s.deafRecord(t, when.within(t.span), *first.events[0]))
			}
		}
	}
	return all
}

// deafRecord returns the record that the active host would have, from the event of a witness.
func (s *story) deafRecord(t *tenure, when span, e Event) *record {
	e.Node, e.Name = t.node, s.name(t.node)
	e.Entry = journal.Entry{Event: journal.State, Cause: e.Entry.Cause, Why: "packets from other hosts did not arrive at " + e.Name}
	return &record{span: when, subject: availability.OfService(s.alias), state: availability.Degraded, event: &e}
}
