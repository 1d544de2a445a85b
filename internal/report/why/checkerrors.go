package why

import (
	"cmp"
	"slices"
	"time"

	"murakumo/internal/report/journal"
)

// This file finds the errors of a failed check. The first one is often of a server that is just ending, or only
// a timeout. So no error stands for a span in which the check has found another one.

// errorsOf returns the entry of a failed check, and those with the later errors of that failure.
func (s *story) errorsOf(failed *Event) []*Event {
	isEnd := func(e *Event) bool { return isHealth(e) || e.is(journal.Started) }
	failing := span{failed.Time.Add(1), s.nextOn(failed.Node, failed.Time, isEnd)}
	isLater := func(e *Event) bool { return e.Node == failed.Node && e.is(journal.StillUnhealthy) }
	return append([]*Event{failed}, selected(during(s.events, failing), isLater)...)
}

// errorsDuring returns the error that a failed check had at the beginning of a span, and the one that it
// found for the longest time among the others of that span; "": there is no other one.
func (s *story) errorsDuring(failed *Event, when span) (first, later string) {
	errs := s.errorsOf(failed)
	first = failed.Entry.Error
	lengths, longest := map[string]time.Duration{}, time.Duration(0)
	for i, e := range errs[1:] {
		found, text := span{e.Time, forever}, e.Entry.Error
		if next := i + 2; next < len(errs) {
			found.to = errs[next].Time
		}
		if !e.Time.After(when.from) {
			first = text
		} else if lengths[text] += found.within(when).length(s.now); text != first && lengths[text] > longest {
			later, longest = text, lengths[text]
		}
	}
	return first, later
}

// addErrors gives a wait for a failed check the errors of its time.
func (s *story) addErrors(wait *Reason, failed *Event) {
	wait.firstError, wait.laterError = s.errorsDuring(failed, wait.extent())
	wait.Detail = cmp.Or(wait.laterError, wait.firstError)
}

// withLaterErrors returns the reasons of an outage with what their failed checks found later in it.
func (s *story) withLaterErrors(o *outage) []Reason {
	reasons := slices.Clone(o.reasons)
	for i, r := range reasons {
		if failed := s.failureBehind(r, o); failed != nil {
			reasons[i].firstError, reasons[i].laterError = s.errorsDuring(failed, span{failed.Time, o.to})
		}
	}
	return reasons
}

// failureBehind returns the entry of the failed check that is a reason of an outage, or nil.
// A check that has never passed has no such entry.
func (s *story) failureBehind(r Reason, o *outage) *Event {
	if r.Code != CheckFailed && r.Code != CheckChanged {
		return nil
	}
	for _, e := range during(s.events, span{r.Time, o.to}) {
		if e.Node == r.Node && e.is(journal.Unhealthy) {
			return e
		}
	}
	return nil
}

// secondError returns what the failed check that has begun an outage has found after its first error, or nil.
// That can be after the outage.
func (s *story) secondError(o *outage) *Event {
	if failed := s.failureBehind(o.reasons[0], o); failed != nil {
		if errs := s.errorsOf(failed); len(errs) > 1 {
			return errs[1]
		}
	}
	return nil
}
