package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file finds when hosts gave up an alias, by a reload, a restart with another file, or a command, and when they
// were not in the cluster.

// withdrawals returns the times in which a host did not have the alias, after it had it.
func (s *story) withdrawals(node netip.Addr) (all []*lapse) {
	why := Reason{Code: AliasRemoved, Node: node}
	own := s.recordsOn(node)
	for i, r := range own {
		back := forever
		if i+1 < len(own) {
			back = own[i+1].from
		}
		if r.withdrawn {
			all = append(all, &lapse{span{r.from, back}, why})
		} else if s.startedWithout(r, back) {
			all = append(all, &lapse{span{r.event.run.back, back}, why})
		}
	}
	return all
}

// drains returns the times in which a drain had taken a host out of a name. Without an active host, no release records that.
func (s *story) drains(node netip.Addr) (all []*lapse) {
	open := map[string]*lapse{} // by the alias of the command: a host can be drained as a whole, and for one name
	for _, e := range selected(s.events, func(e *Event) bool { return e.Node == node && e.isCommand(cause.DrainOrder) }) {
		endsAll := e.Entry.Alias == "" && e.Entry.CommandKind() != cause.DrainOrder
		for alias, before := range open {
			if endsAll || alias == e.Entry.Alias {
				before.to = earliest(before.to, e.Time)
			}
		}
		if !slices.Contains(e.Entry.Names, s.alias) {
			continue
		}
		l := &lapse{span{e.Time, e.expiry()}, e.asDrain()}
		open[e.Entry.Alias], all = l, append(all, l)
	}
	return all
}

// asDrain returns the command of an event as a reason.
func (e *Event) asDrain() Reason {
	return Reason{Code: Drained, Node: e.Node, User: e.Entry.User, Detail: e.Entry.Note}
}

// exclusions returns the times in which a host knew that it was not in the cluster, and others had given it up. Its
// check may have passed, but only its own DNS led there.
func (s *story) exclusions(node netip.Addr) (all []*lapse) {
	isOwn := func(e *Event) bool { return e.Node == node }
	for _, p := range troublesOf(selected(s.timeline.events[""], isOwn)) {
		if p.Kind != problem.KindOutside || p.Effect != problem.Stops {
			continue
		}
		outside := span{latest(p.events[0].run.from, p.from.Add(-calm)), p.to} // it needs some seconds to notice
		for _, away := range s.givenUp(node, outside.from) {
			if both := away.within(outside); away.touches(p.span) && both.to.After(both.from) {
				all = append(all, &lapse{both, Reason{Code: Excluded, Node: node, Detail: p.Arguments["detail"]}})
			}
		}
	}
	return all
}

// givenUp returns the times in which others had a host as dead or stopped. A host that is cut off
// loses all others, so its losses count only from a time on.
func (s *story) givenUp(node netip.Addr, countsFrom time.Time) (all []span) {
	provesNothing := func(e *Event) bool {
		return e.is(journal.Lost) && e.Time.Before(countsFrom) && s.cuts(e.Node, span{e.Time, e.Time}) != nil
	}
	for _, e := range s.timeline.events[""] {
		switch isAway := all != nil && all[len(all)-1].lasts(); {
		case e.Entry.Peer != node, provesNothing(e):
		case !isAway && e.is(journal.Lost, journal.Left):
			all = append(all, span{e.Time, forever})
		case isAway && e.is(journal.Joined):
			all[len(all)-1].to = e.Time
		}
	}
	return all
}

// wasAway reports whether others had a host as dead or stopped at a time.
func (s *story) wasAway(node netip.Addr, at time.Time) bool {
	return slices.ContainsFunc(s.givenUp(node, time.Time{}), func(away span) bool { return away.has(at) })
}

// startedWithout reports whether the daemon after that of a record lacked the alias, of which the
// host has its next record at a later time.
func (s *story) startedWithout(r *record, later time.Time) bool {
	next := last(s.runs[r.event.Node], func(next *run) bool { return next.previous == r.event.run })
	if next == nil {
		return false
	}
	if _, publishes := s.service.Candidate(r.event.Node); later.Equal(forever) {
		return s.known && !publishes
	}
	return next.listsServices() && next.firstServices.Before(later.Add(-lookDelay))
}

// removedFromLast returns how the last host gave up an alias that no host has now; nil: it is still
// there, or no journal says how it went.
func (s *story) removedFromLast() *Reason {
	if !s.isGone() {
		return nil
	}
	var all []Reason
	for _, t := range s.tenures {
		if t.end.Code == AliasRemoved {
			all = append(all, t.end.at(t.to))
		}
	}
	for _, node := range s.narrators() {
		if l := last(s.withdrawals(node), (*lapse).lasts); l != nil {
			all = append(all, l.why.at(l.from))
		}
	}
	if all == nil {
		return nil
	}
	return new(slices.MaxFunc(all, func(a, b Reason) int { return a.Time.Compare(b.Time) }))
}

// isGone reports whether no host publishes the alias any more.
func (s *story) isGone() bool {
	return s.known && len(s.service.Candidates)+len(s.service.Ignored) == 0
}

// removalIncident returns the end of an alias. Nobody knows whether clients still ask for it, so that is no outage.
func (s *story) removalIncident(why Reason) *Incident {
	in := s.newIncident(span{why.Time, why.Time}, why)
	in.Removed, in.headline = true, "the last host, "+s.name(why.Node)+", no longer publishes"
	in.Events = s.lines(in.widened(calm))
	return in
}

// at returns the reason with its time.
func (r Reason) at(t time.Time) Reason {
	r.Time = t
	return r
}
