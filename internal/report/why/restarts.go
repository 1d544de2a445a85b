package why

import (
	"slices"

	"murakumo/internal/core/availability"
)

// This file joins the records of a fault that has outlasted a restart of the daemon. The outage
// of a service has its own rule: see [story.addHarms].

// bridgeRestart notes that a record resumes the last harm of the daemon before. An outage goes on meanwhile, since
// no daemon serves a listener or DNS then. Within a degraded time, that gap stays unknown.
func (r *record) bridgeRestart(earlier []*record) {
	if !r.isHarm() || r.subject.Kind == availability.Service && r.state == availability.Down {
		return
	}
	var untried *record // a new daemon calls a subject up until its first tries have failed
	for _, before := range slices.Backward(earlier) {
		if before.event.run != r.event.run {
			r.resume(before, untried)
			return
		}
		if untried != nil || before.state != availability.Up || r.from.Sub(before.from) > lookDelay {
			return
		}
		untried = before
	}
}

// resume joins a record to one of the daemon before, if both have the same harm. untried may be nil.
func (r *record) resume(before, untried *record) {
	isSame := before.isHarm() && before.state == r.state && before.event.Entry.Cause == r.event.Entry.Cause
	if !isSame || r.from.Sub(before.to) > restartKeeps {
		return
	}
	r.resumes = before.event
	if untried != nil {
		untried.from = untried.to
	}
	if r.state == availability.Down {
		before.to, before.followed = r.from, true
	}
}
