package why

import (
	"net/netip"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file has what client checks have found at hosts whose journals are missing, as their testers have recorded it.

// testedRecords returns those records. Each ends with its tenure at the latest.
func (s *story) testedRecords() (all []*record) {
	latestOf := map[netip.Addr]*record{} // by tester
	for _, e := range selected(s.events, func(e *Event) bool { return e.is(journal.Tested) }) {
		if before := latestOf[e.Node]; before != nil {
			before.to = earliest(before.to, latest(before.from, e.began()))
		}
		t := last(s.tenures, func(t *tenure) bool { return t.seen && t.node == e.Entry.Peer && t.has(e.Time) })
		if t == nil || e.Entry.Status == "" {
			continue
		}
		r := &record{
			span:    span{e.began(), earliest(t.to, latest(e.Time, e.run.to))},
			subject: availability.OfService(s.alias),
			state:   availability.ParseState(e.Entry.Status),
			event:   s.asEventOfActive(e),
		}
		latestOf[e.Node], all = r, append(all, r)
	}
	return all
}

// asEventOfActive returns the event of a tester as the active host would have recorded it.
func (s *story) asEventOfActive(tested *Event) *Event {
	row := problem.PartlyUnreached
	if availability.ParseState(tested.Entry.Status) == availability.Down {
		row = problem.Unreached
	}
	active := tested.Entry.Peer
	words := row.With(problem.Tests{Alias: s.alias, Detail: tested.Entry.Error}).Words(s.name(active), s.name(tested.Node))
	e := *tested
	e.Node, e.Name = active, s.name(active)
	e.Entry.Cause, e.Entry.Why = cause.Cause{Code: string(row.Code)}, words.Text()
	e.Entry.Peers = []netip.Addr{tested.Node}
	return &e
}
