package why

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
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

// completes reports whether an entry only adds a remark to the first error of a check, such as how
// its server has ended. A failover does not wait for that. Much later, it can be about another fault.
func (e *Event) completes(first *Event) bool {
	hasRemark := strings.HasPrefix(e.Entry.Error, withoutStop(first.Entry.Error)+" (")
	return hasRemark && e.Time.Sub(first.Time) <= 2*lookInterval
}

// checkErrors are the errors that a failed check had in a span.
type checkErrors struct {
	// first is that at the beginning, and other the one that lasted longest among the rest; "": there is none.
	first, other string
	// isMostlyFirst reports that first has lasted longer than other.
	isMostlyFirst bool
}

// text returns them in words.
func (c checkErrors) text() string {
	switch {
	case c.other == "":
		return c.first
	case c.isMostlyFirst:
		return withoutStop(c.first) + "; at times: " + c.other
	}
	return "at first: " + withoutStop(c.first) + "; later: " + c.other
}

// longest returns the error that has lasted longest.
func (c checkErrors) longest() string {
	if c.isMostlyFirst {
		return c.first
	}
	return cmp.Or(c.other, c.first)
}

// errorKey returns what is equal for reasons that mostly had the same error.
func (r Reason) errorKey() string { return journal.ErrorKey(cmp.Or(r.errors.longest(), r.Detail)) }

// errorsDuring returns the errors that a failed check had in a span.
func (s *story) errorsDuring(failed *Event, when span) (c checkErrors) {
	errs := s.errorsOf(failed)
	if len(errs) > 1 && errs[1].completes(failed) {
		completed := *failed
		completed.Entry.Error = errs[1].Entry.Error
		errs[0] = &completed
	}
	lengths, longest := map[string]time.Duration{}, time.Duration(0)
	for i, e := range errs {
		found, key := span{e.Time, forever}, journal.ErrorKey(e.Entry.Error)
		if i+1 < len(errs) {
			found.to = errs[i+1].Time
		}
		lengths[key] += max(0, found.within(when).length(s.now))
		if i == 0 || !e.Time.After(when.from) {
			c.first = e.Entry.Error
		} else if key != journal.ErrorKey(c.first) && lengths[key] > longest {
			c.other, longest = e.Entry.Error, lengths[key]
		}
	}
	c.isMostlyFirst = lengths[journal.ErrorKey(c.first)] > longest
	return c
}

// withLaterErrors returns the reasons of an outage with what their failed checks found later in it.
func (s *story) withLaterErrors(o *outage) []Reason {
	reasons := slices.Clone(o.reasons)
	for i, r := range reasons {
		if failed := s.failureBehind(r, o); failed != nil {
			reasons[i].errors = s.errorsDuring(failed, span{failed.Time, o.to})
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
		for i, e := range s.errorsOf(failed)[1:] {
			if i > 0 || !e.completes(failed) {
				return e
			}
		}
	}
	return nil
}

// maxErrors is how many errors of a client check at one host an outage has. Each can have another identifier.
const maxErrors = 3

func (r Reason) isClientError() bool { return r.problem == string(problem.Unreached.Code) }

// withFewErrors keeps of the errors of a client check at each host the first one, and those that have lasted longest.
func withFewErrors(reasons []Reason) []Reason {
	reasons = withErrorsOnce(reasons)
	kept := map[netip.Addr][]Reason{}
	for _, r := range selected(reasons, Reason.isClientError) {
		errs := append(kept[r.Node], r)
		slices.SortStableFunc(errs[1:], func(a, b Reason) int { return cmp.Compare(b.lapsed(), a.lapsed()) })
		kept[r.Node] = errs[:min(len(errs), maxErrors)]
	}
	return selected(reasons, func(r Reason) bool { return !r.isClientError() || slices.ContainsFunc(kept[r.Node], r.isLike) })
}

// withErrorsOnce makes one reason of an error of a client check that has returned.
func withErrorsOnce(reasons []Reason) (all []Reason) {
	for _, r := range reasons {
		switch i := slices.IndexFunc(all, r.isLike); {
		case i < 0 || !r.isClientError():
			all = append(all, r)
		case r.Time.Equal(all[i].until):
			all[i].until = r.until
		default:
			all[i].returnedFor += r.lapsed()
		}
	}
	return all
}
