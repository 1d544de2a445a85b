package why

import (
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// This file finds the listeners behind a failed client check. The state of a service records only what its testers saw.

// listenersBehind returns the harms of the listeners that the client check tested at the host of a reason, in its time.
func (s *story) listenersBehind(r Reason, o *outage) (all []*record) {
	if !slices.Contains(problem.OfClientChecks, problem.Code(r.problem)) {
		return nil
	}
	for _, harm := range s.testedHarms[s.alias] {
		if harm.event.Node == r.Node && harm.isHarm() && harm.touches(r.extent().within(o.span)) {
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
		for _, harm := range s.listenersBehind(r, o) {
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

// noteTested keeps the record of a listener for each service that tests it.
func (t *timeline) noteTested(r *record) {
	if r.subject.Kind != availability.Listener {
		return
	}
	for _, alias := range r.event.Entry.TestedBy {
		t.testedHarms[alias] = append(t.testedHarms[alias], r)
	}
}
