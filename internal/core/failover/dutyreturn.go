package failover

import (
	"slices"
	"time"

	"murakumo/internal/core/cause"
)

// This file has the rule of [DutyRule.TakesBack]. The last node stays active although it is unhealthy,
// because only the check may be wrong. But such a check fails on all nodes at once, so the active one
// can release the duty for a successor whose own failure is just on its way.

// takeBackWithin is how long after a release that news may come.
const takeBackWithin = 10 * time.Second

// handing is the last release of this node, if that was for a healthier one.
type handing struct {
	HandedAt time.Time
	// LastTakeover is the highest number of any takeover until then. After a partition, it need not be ours.
	LastTakeover uint64
}

// hand notes why this node releases the duty.
func (d *dutyStep) hand(why cause.Cause) {
	d.handing = handing{}
	if why.Is(cause.Unhealthy) {
		d.handing = handing{HandedAt: d.now, LastTakeover: max(d.Activated, d.latest().Activated)}
	}
}

// takesBack reports whether this unhealthy node has just released the duty, and no other one will take it.
func (d *dutyStep) takesBack() bool {
	isRecent := d.now.Sub(d.HandedAt) < takeBackWithin
	wasTaken := d.latest().Activated > d.LastTakeover
	return d.rule.TakesBack && !d.at.Healthy && isRecent && !wasTaken && !slices.ContainsFunc(d.at.Others, d.maySucceed)
}

// maySucceed reports whether a candidate can take the released duty, or can have done so and fallen silent.
func (d *dutyStep) maySucceed(c Candidate) bool {
	wasGone := d.isGone(c) && d.HandedAt.Sub(c.Heartbeat) >= d.patience(c)
	return c.Healthy && !c.Left && !wasGone
}
