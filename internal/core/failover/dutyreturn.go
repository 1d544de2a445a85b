package failover

import (
	"slices"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
)

// This file has the rule of [DutyRule.TakesBack]. The last node stays active although it is unhealthy,
// because only the check may be wrong. But such a check fails on all nodes at once, so the active one
// can release the duty for a successor whose own failure is just on its way.

// takeBackWithin returns how long after a release that news may come: some seconds, and two heartbeats.
func (r DutyRule) takeBackWithin() time.Duration { return 10*time.Second + 2*r.TakeoverAfter/10 }

// takeBackLook is the time between two steps meanwhile. A heartbeat without news causes none.
const takeBackLook = 100 * time.Millisecond

// unhealthyRelease is the last release of this node, if its failed check was the reason.
type unhealthyRelease struct {
	At time.Time
	// LastTakeover is the highest number of any takeover until then. After a partition, it need not be ours.
	LastTakeover uint64
	// Gone are the candidates that were already gone then.
	Gone []catalog.Owner
}

// noteRelease remembers what takesBack needs to know about a release.
func (d *dutyStep) noteRelease(why cause.Cause) {
	d.LastRelease = unhealthyRelease{}
	if !why.Is(cause.Unhealthy) {
		return
	}
	d.LastRelease = unhealthyRelease{At: d.now, LastTakeover: max(d.Activated, d.latest().Activated)}
	for _, c := range d.at.Others {
		if d.isGone(c) {
			d.LastRelease.Gone = append(d.LastRelease.Gone, c.Owner)
		}
	}
}

// awaitsSuccessor reports whether this unhealthy node has just released the duty, and no node has taken it.
func (d *dutyStep) awaitsSuccessor() bool {
	isRecent := d.now.Sub(d.LastRelease.At) < d.rule.takeBackWithin()
	wasTaken := d.latest().Activated > d.LastRelease.LastTakeover
	return d.rule.TakesBack && !d.at.Healthy && !d.hasDuty() && isRecent && !wasTaken
}

// takesBack reports whether this node waits for a successor in vain.
func (d *dutyStep) takesBack() bool {
	return d.awaitsSuccessor() && !slices.ContainsFunc(d.at.Others, d.maySucceed)
}

// maySucceed reports whether a candidate can take the released duty, or can have done so unheard.
// Its record of a failure counts only with a fresh heartbeat from after the release.
func (d *dutyStep) maySucceed(c Candidate) bool {
	wasHeardSince := c.Heartbeat.After(d.LastRelease.At)
	wasGone := slices.Contains(d.LastRelease.Gone, c.Owner)
	staysGone := d.isGone(c) && !wasHeardSince
	isHeardNow := d.showsItself(c, 2) // within half of takeover-after
	isKnownToFail := !c.Healthy && wasHeardSince && isHeardNow
	return !c.Left && !(wasGone && staysGone) && !isKnownToFail
}
