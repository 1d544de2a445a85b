package why

import (
	"fmt"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file finds the listeners behind a failed client check. The state of a service records only what its testers saw.

// listenersBehind returns the harms of the listeners that the client check of an alias tested at the host of a reason, in a span.
func (t *timeline) listenersBehind(alias string, r Reason, when span) (all []*record) {
	if !slices.Contains(problem.OfClientChecks, problem.Code(r.problem)) {
		return nil
	}
	for _, harm := range t.testedHarms[alias] {
		if harm.event.Node == r.Node && harm.isHarm() && harm.touches(when) {
			all = append(all, harm)
		}
	}
	return all
}

// listenerLags is by how much a listener can date a fault later than a client check: the default of check-interval, and a look.
const listenerLags = 5*time.Second + lookDelay

// withListeners puts before each reason of an outage what was wrong with the listeners behind it, and after it
// what went wrong with them only later. It also returns their records.
func (s *story) withListeners(o *outage, reasons []Reason) (all []Reason, harms []*record) {
	for _, r := range reasons {
		var later []Reason
		for _, harm := range s.listenersBehind(s.alias, r, r.extent().within(o.span)) {
			why, noticed := harm.reason(), harm.widened(firstTest+lookDelay).within(o.span)
			why.Code, why.Time, why.until = Unserved, noticed.from, noticed.to
			harm.told, harms = true, append(harms, harm)
			if harm.from.Sub(r.Time) > listenerLags {
				later = append(later, why)
			} else {
				all = append(all, why)
			}
		}
		all = append(append(all, r), later...)
	}
	return all, harms
}

// withListenersOf returns the reason of a degraded service with the harms of the listeners behind it. Those that began with it go first.
func (t *timeline) withListenersOf(r *record, why Reason) []Reason {
	var first, others []Reason
	for _, harm := range t.listenersBehind(r.subject.Name, why, r.span) {
		behind := harm.reason()
		behind.again = "" // the listener has an incident of its own, which can last longer
		if harm.from.Sub(r.from).Abs() <= listenerLags {
			first = append(first, behind)
		} else {
			others = append(others, behind)
		}
	}
	return slices.Concat(first, []Reason{why}, others)
}

// mentionDeparture adds to the incident of a listener the last host that has left just before it lost its backends.
// No journal says whether that host was one of them.
func (t *timeline) mentionDeparture(in *Incident, harm *record) {
	departs := func(e *Event) bool {
		isDrain := e.is(journal.Commanded) && e.Entry.Error == "" && e.Entry.CommandKind() == cause.DrainOrder
		return isDrain || e.Node == harm.event.Node && e.is(journal.Left, journal.Lost)
	}
	e := last(during(t.events[""], span{harm.from.Add(-unnoticed), harm.from.Add(lookDelay)}), departs)
	if e == nil || !harm.hasCause(problem.NoBackend.Code) {
		return
	}
	why := Reason{Code: Drained, Node: e.Node, User: e.Entry.User}
	if e.is(journal.Left) {
		why = Reason{Code: Stopped, Node: e.Entry.Peer}
	} else if e.is(journal.Lost) {
		why = Reason{Code: Silence, Node: e.Entry.Peer}
	}
	in.Again = append(in.Again, fmt.Sprintf("At %s, %s. Nothing proves that it is the cause", t.clock(e.Time), t.short(why)))
}

// noteTested keeps the record of a listener for each service that tests it.
func (t *timeline) noteTested(r *record) {
	if r.subject.Kind != availability.Listener {
		return
	}
	for _, alias := range r.event.Entry.TestedBy {
		t.testedHarms[alias] = append(t.testedHarms[alias], r)
	}
}
