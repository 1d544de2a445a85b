package doctor

import (
	"cmp"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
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

// withHedges returns a standing with what is uncertain about it. Only a service has candidates.
func (x *search) withHedges(s availability.Standing, candidates []roster.Candidate) availability.Standing {
	if !s.State.IsHarm() {
		return s
	}
	r := x.reported[s.Subject]
	_, isRecorded := r.first(s.State)
	isTooNew := !isRecorded && x.Now.Sub(s.Since) < datedWithin // no host has compared it with the time before
	s.OrEarlier = s.OrEarlier || isTooNew || r.isRelapse || r.hadHarmUntil(s.Since) || x.countsFromLateNews(s, candidates)
	if r.isRelapse {
		s.Unnoticed = max(s.Unnoticed, shortPause)
	}
	return s
}

// hadHarmUntil reports whether any host has recorded an older harm that reaches a time. Perhaps no client was served in between.
func (r reported) hadHarmUntil(at time.Time) bool {
	return slices.ContainsFunc(slices.Concat(r.ended, r.lasting), func(p hostPeriod) bool {
		hasJustEnded := p.To.IsZero() || at.Sub(p.To) <= shortPause
		return p.State.IsHarm() && at.Sub(p.From) > availability.HandOver && hasJustEnded
	})
}

// countsFromLateNews reports whether an outage counts from the news of a release, which can be late: that host
// does not respond, or the network has made it release, and clients may have been cut off for some seconds by then.
func (x *search) countsFromLateNews(s availability.Standing, candidates []roster.Candidate) bool {
	if !s.Vacant || s.Unnoticed > 0 || s.Since.IsZero() {
		return false
	}
	last := slices.MaxFunc(candidates, func(a, b roster.Candidate) int { return cmp.Compare(a.Activation, b.Activation) })
	h := x.hosts[last.Address]
	return last.Activation > 0 && !last.IsGone() && h != nil && (h.Untold != nil || h.Unanswered || x.noticedLossLate(h, s))
}

// noticedLossLate reports whether a host has lost a service since about the beginning of its state, for a fault that no check has dated.
func (x *search) noticedLossLate(h *Host, s availability.Standing) bool {
	return slices.ContainsFunc(h.Facts.Lost, func(l Loss) bool {
		return l.Alias == s.Name && l.Fault == "" && l.Ago <= (x.Now.Sub(s.Since)+availability.HandOver).Seconds()
	})
}
