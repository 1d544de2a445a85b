package doctor

import (
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// This file finds the states whose beginning is uncertain, so that the headline says so. Causes do not depend on that.

// smallDoubt is by how much a length can be too long without saying so. Checks of each second stay below it.
const smallDoubt = 3 * time.Second

// datedWithin is how soon a host records a state at the latest: it notices the fault, and looks every 5 s.
const datedWithin = 10 * time.Second

// beginsAfter reports whether the state may have begun after a time: by more than smallDoubt, and by
// more than a tenth of the length since then.
func (s Standing) beginsAfter(since, now time.Time) bool {
	return !since.IsZero() && s.Since.Add(s.unnoticed).Sub(since) > max(smallDoubt, now.Sub(since)/10)
}

// withHedges returns a standing with what is uncertain about it.
func (x *search) withHedges(s availability.Standing) availability.Standing {
	if !s.State.IsHarm() {
		return s
	}
	r := x.records[s.Subject]
	_, isRecorded := r.earliestLasting(s.State)
	isTooNew := !isRecorded && x.Now.Sub(s.Since) < datedWithin // no host has compared it with the time before
	isOnlyWitnessed := !isRecorded && slices.ContainsFunc(r.witnessed, func(w availability.Witnessed) bool { return w.OrEarlier && w.From.Equal(s.Since) })
	s.OrEarlier = s.OrEarlier || isTooNew || isOnlyWitnessed || r.isRelapse || r.hadHarmUntil(s.Since) || x.isUnconfirmed(s, r)
	if r.isRelapse {
		s.Unnoticed = max(s.Unnoticed, shortPause)
	}
	return s
}

// hadHarmUntil reports whether any host has recorded or witnessed an older harm that reaches a time. Perhaps no client was served in between.
func (r subjectRecord) hadHarmUntil(at time.Time) bool {
	all := slices.Concat(r.ended, r.lasting)
	for _, w := range r.witnessed {
		all = append(all, hostPeriod{w.Period, w.BeganAt})
	}
	return slices.ContainsFunc(all, func(p hostPeriod) bool {
		hasJustEnded := p.To.IsZero() || at.Sub(p.To) <= shortPause
		return p.State.IsHarm() && at.Sub(p.From) > availability.HandOver && hasJustEnded
	})
}

// isUnconfirmed reports whether an outage counts from a release, and no host says that it has served clients until then.
// Other hosts see only the release. They miss a harm before it, and a host that was away without being replaced.
func (x *search) isUnconfirmed(s availability.Standing, r subjectRecord) bool {
	confirms := func(p hostPeriod) bool {
		return p.AfterService && p.From.Sub(s.Since).Abs() <= availability.HandOver && !x.noticedLossLate(x.hosts[p.host], s)
	}
	return s.Vacant && s.Unnoticed == 0 && !slices.ContainsFunc(r.lasting, confirms)
}

// noticedLossLate reports whether a host has lost a service since about the beginning of its state, for a fault that no check has dated.
// Clients may have been cut off for some seconds by then.
func (x *search) noticedLossLate(h *Host, s availability.Standing) bool {
	return slices.ContainsFunc(h.Facts.Lost, func(l Loss) bool {
		return l.Alias == s.Name && l.Fault == "" && l.Ago <= (x.Now.Sub(s.Since)+availability.HandOver).Seconds()
	})
}
