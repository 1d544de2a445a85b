package duty

import (
	"time"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/hindrance"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file remembers that a service has left this host, because clients did not reach it. The state file has that, so a restart keeps it.

// triedUntil returns when [catalog.Candidate.Tried] ends.
func (x *Duty) triedUntil() time.Time {
	left := x.State.Unreached(x.name)
	if time.Until(left.At) >= availability.RoundLasts { // the clock was set back
		return time.Time{}
	}
	return left.At.Add(availability.RoundLasts)
}

// noteUnreached takes a change of the duty.
func (x *Duty) noteUnreached(t failover.Transition, why cause.Cause) {
	switch {
	case why.Is(cause.Unreached):
		x.State.NoteUnreached(x.name, state.Unreached{At: time.Now(), Error: why.Detail, GoesLast: true})
		x.driver.Wake()
	case t.Status == catalog.DutyActive.String() && x.waiver.inForce() != hindrance.NoWaiver: // a move has led here
		x.endUnreached()
	}
}

// endUnreached lets this host have its usual place again. It still counts as tried.
func (x *Duty) endUnreached() {
	if left := x.State.Unreached(x.name); left.GoesLast {
		left.GoesLast = false
		x.State.NoteUnreached(x.name, left)
		x.driver.Wake()
	}
}

// NoteReached takes that another host has got the service from this one.
func (d *Duties) NoteReached(alias string) {
	if x := d.single.Get(alias); x != nil && x.hasVIPs.Load() { // the result of a test can arrive after the release
		x.endUnreached()
	}
}

// NoteSharedFault takes that this host was not the cause of the outage in which a service has left it.
func (d *Duties) NoteSharedFault(alias string) {
	if x := d.single.Get(alias); x != nil {
		x.endUnreached()
	}
}

// NoteExplained takes that a problem of this host shows why clients have not reached it. The host goes last
// while that problem lasts, and needs no reload after the repair.
func (d *Duties) NoteExplained(alias string) {
	if x := d.single.Get(alias); x != nil {
		x.endUnreached()
	}
}

// NoteOutage takes since when clients do not reach this host. A move is often over before the journal has that state, so the release dates it.
func (d *Duties) NoteOutage(alias string, since time.Time) {
	if x := d.single.Get(alias); x != nil {
		x.unreachedSince.Store(&since)
	}
}

// NoteRoundOver records that a service stays here although clients do not reach it.
func (d *Duties) NoteRoundOver(alias string) {
	if x := d.single.Get(alias); x != nil {
		x.Log.Warn("this alias needs attention", "alias", alias, "why", cause.RoundOver.String())
		x.note(journal.Attention, failover.Transition{}, cause.RoundOver)
	}
}

func (x *Duty) unreachedProblems() []problem.Problem {
	left := x.State.Unreached(x.name)
	if !left.GoesLast || x.waiver.inForce() != hindrance.NoWaiver {
		return nil
	}
	return []problem.Problem{problem.LeftUnreached.With(problem.Tests{Alias: x.name, Detail: left.Error, Since: left.At})}
}
