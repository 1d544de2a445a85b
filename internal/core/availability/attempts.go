package availability

import (
	"slices"
	"time"

	"murakumo/internal/core/problem"
)

// The pause after a move that has left the service here doubles from the first to the second.
const firstRetry, lastRetry = 2 * time.Second, time.Minute

// Attempts are the moves that an active host has ordered during one outage. The zero value: there was none.
type Attempts struct {
	// Refusal is why the latest move was not made.
	Refusal error
	retryAt time.Time
	pause   time.Duration
}

// IsDue reports whether the next move may begin.
func (a Attempts) IsDue(now time.Time) bool { return !now.Before(a.retryAt) }

// Note takes the end of a move.
func (a *Attempts) Note(refusal error, now time.Time) {
	a.Refusal = refusal
	a.pause = min(max(2*a.pause, firstRetry), lastRetry)
	a.retryAt = now.Add(a.pause)
}

// Explain returns a problem of the active host with why the service stays there.
func (a Attempts) Explain(p problem.Problem, plan Move) problem.Problem {
	why := plan.Stays
	if len(plan.Targets) > 0 && a.Refusal != nil {
		why = stays(a.Refusal.Error()).Stays
	}
	if problem.NotMoved.In(why) { // a fault without a remedy shows only as a part of the reason
		p.Reason += "; {stays}"
		p.Arguments["stays"] = why[0].Reason
	}
	return p.Because(slices.Concat(p.Faults, why))
}
