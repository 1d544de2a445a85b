package failover

import (
	"fmt"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
)

// This file finds out what a story needs to know later: which takeover a takeover follows, and
// what it waits for. It decides nothing.

// Witness records facts about an alias that no effect has. Its methods must not block.
type Witness interface {
	// Awaits takes what a takeover by this node waits for after a step; zero: nothing.
	Awaits(cause.Cause)
	// Reach takes why no client reaches the active node, and since when; "": they do.
	Reach(why string, since time.Time)
	// Stalled reports that the daemon of the active node stood still until now.
	Stalled(time.Duration)
	// Began reports that this node is active from the start, without a transition.
	Began(number uint64)
}

// testify tells the witness about a step.
func (d *DutyDriver) testify(rule DutyRule, before, next DutyState, at Situation) {
	if d.Witness == nil {
		return
	}
	d.Witness.Awaits(next.Awaits)
	if before.Phase != Active {
		if at.Unreachable == "" {
			d.Witness.Reach("", time.Time{})
		}
		return
	}
	d.Witness.Reach(at.Unreachable, at.UnreachableSince)
	// A step of the wall clock is no stall. The journal notes a suspension, by the clock of the boot.
	if late := time.Since(before.Wake); !before.Wake.IsZero() && late > rule.TakeoverAfter/2 {
		d.Witness.Stalled(late)
	}
}

// longSilence is a takeover-after that is a reason of its own for the length of an outage.
const longSilence = 10 * time.Second

// awaited returns what a takeover by this node waits for. That is nothing while another node
// serves the alias or takes it over, and in the silence that a short takeover-after allows.
func (d *dutyStep) awaited() cause.Cause {
	_, served := d.find(d.serves)
	switch {
	case served, d.hasDuty(), d.Stopped, !d.at.Present:
		return cause.Cause{}
	case d.at.Unadmitted && d.at.Unreachable == "":
		return cause.WaitHosts
	case d.at.Offline && d.Awaits.Is(cause.WaitObstacle) && d.Awaits.Detail == d.at.Obstacle:
		return d.Awaits // the obstacle can be what has taken it offline
	case d.at.Offline:
		return cause.Cause{}
	}
	releasing, releases := d.find(func(c Candidate) bool { return c.busy() && !c.claims() && !c.Stale && d.hears(c) })
	switch {
	case releases:
		return cause.WaitRelease.By(releasing.Owner).After(releasing.Number)
	case d.Phase == Releasing && d.isRunning():
		return cause.WaitRelease.By(d.at.Self).After(d.Number)
	case d.at.Obstacle != "" && (d.at.Frozen || d.at.Drained || d.at.Paused):
		return cause.WaitOrder.With(d.at.Obstacle)
	case d.isPassedOver():
		return cause.WaitChoice
	case d.at.Failing:
		return cause.WaitHealth
	case d.at.Obstacle != "":
		return cause.WaitObstacle.With(d.at.Obstacle)
	case d.awaitsWatchdog():
		return cause.WaitWatchdog.By(d.at.Holder)
	case d.Wanted:
		return cause.WaitLease
	case !d.OccupiedSince.IsZero():
		return cause.WaitNeighbours
	case d.KernelWait.Node.IsValid():
		return cause.WaitKernel.By(d.KernelWait.Node)
	}
	if silent, found := d.silentOne(); found && d.isLate(silent) && !d.isGone(silent) && d.patience(silent) >= longSilence {
		return cause.WaitSilence.By(silent.Owner).With(fmt.Sprintf("%g s", max(d.rule.TakeoverAfter, silent.TakeoverAfter).Seconds()))
	}
	return cause.Cause{}
}

// serves reports whether a candidate is heard, and serves the alias or takes it over.
func (d *dutyStep) serves(c Candidate) bool {
	return c.claims() && c.Healthy && !c.Left && !d.isLate(c)
}

// Takeover names the takeover of a node by its transition number.
type Takeover struct {
	Node   catalog.Owner
	Number uint64
}

// predecessor returns the takeover of the node that was heard active last, if this one has not had the
// duty since. The table forgets that when the alias is removed there.
func (d *dutyStep) predecessor() Takeover {
	if d.hasDuty() {
		return Takeover{}
	}
	if c, found := d.find(func(c Candidate) bool { return c.Duty == catalog.DutyActive && !c.Stale && d.hears(c) }); found {
		return Takeover{c.Owner, c.Activated}
	}
	return d.Predecessor
}

// testifyInitial tells the witness about a first duty, for which no hook runs.
func (d *RoundDriver) testifyInitial(s RoundState) {
	if d.Witness != nil && s.Duty == catalog.DutyActive {
		d.Witness.Began(s.Activated)
	}
}

// awaited returns what a takeover by this node waits for, with activity-check.
func (s RoundState) awaited(f Facts) cause.Cause {
	if s.Duty == catalog.DutyActive || !f.ShouldBeActive() {
		return cause.Cause{}
	}
	if owner, found := f.first(func(m Member) bool { return m.Alive && m.releasing() }); found && f.Releasing {
		return cause.WaitRelease.By(owner).After(f.Members[owner].Number)
	}
	return cause.WaitRounds
}

// first returns the member with the lowest address of which something is true.
func (f Facts) first(is func(Member) bool) (owner catalog.Owner, found bool) {
	var all []catalog.Owner
	for o, m := range f.Members {
		if is(m) {
			all = append(all, o)
		}
	}
	if all == nil {
		return owner, false
	}
	return slices.MinFunc(all, catalog.Owner.Compare), true
}

// notePredecessor remembers the node that is active. Of two, it keeps the earlier one while that lasts.
func (r *roundStep) notePredecessor() {
	isActive := func(m Member) bool { return m.Alive && m.Duty == catalog.DutyActive }
	if isActive(r.facts.Members[r.Predecessor]) {
		return
	}
	if owner, found := r.facts.first(isActive); found || r.Duty == catalog.DutyActive {
		r.Predecessor = owner
	}
}

// causeOf returns why this node changes its duty.
func (r *roundStep) causeOf(to catalog.Duty, reason Reason) cause.Cause {
	f := r.facts
	switch {
	case reason == ReasonReassert:
		return cause.Cause{}
	case to == catalog.DutyActive:
		return r.succession()
	case reason == ReasonShutdown:
		return cause.Stopping
	case reason == ReasonManual:
		return cause.Removed
	case f.Excluded != "":
		return cause.Excluded.With(f.Excluded)
	case !f.Active:
		return cause.Ailing
	}
	return cause.Outranked.By(f.Rival)
}

// succession returns which takeover the one of this node follows.
func (r *roundStep) succession() cause.Cause {
	if !r.Predecessor.IsValid() {
		return cause.Free
	}
	why := cause.Released
	if m := r.facts.Members[r.Predecessor]; m.Duty == catalog.DutyActive && m.Alive {
		why = cause.Outranks
	} else if m.Duty == catalog.DutyActive && !m.Removed {
		why = cause.Silent
	}
	return why.By(r.Predecessor).After(r.Others[r.Predecessor].Activation)
}
