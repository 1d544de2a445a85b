package failover

import (
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/cloud"
)

// This file is about what follows the duty: an address in a cloud, or what verify looks for. Package
// cloud has the rules.
//
// When verify and on-activate both fail on the active node, the fault can be its own, or that of a
// cloud which still delivers its packets. Only the on-activate of a standby shows which. So with
// [DutyRule.Relief], the node publishes that it has failed, and stays active. A standby relieves it:
// that one takes the duty beside it, and the first node leaves only when the standby is active.

type (
	// Verified reports that verify has succeeded.
	Verified struct{}
	// Undelivered reports that the cloud does not move the address here, and that a standby is ready.
	Undelivered struct{}
)

// resourceEvent takes the events of this file.
func (d *dutyStep) resourceEvent(ev DutyEvent) {
	switch ev.(type) {
	case Verified:
		if d.rule.Relief && d.Phase == Active && !d.RetryAt.IsZero() { // nothing is left to repair
			d.RetryAt = time.Time{}
			d.do(HoldVIPs, cause.Cause{})
		}
	case Undelivered:
		if next, exists := d.successor(good); exists && d.Phase == Active {
			d.becomeReleasing(ReasonFailover, cause.Undelivered.By(next.Owner))
			d.Failed, d.FailedAt, d.Refused = true, d.now, false // afterwards, so that on-inactivate is awaited
		}
	}
}

// describeResource sets what package cloud has to know.
func (d *dutyStep) describeResource() {
	at := cloud.Situation{Active: d.Phase == Active, Held: d.isRunning() || d.at.Deaf || d.rule.Exclusive && d.at.Token == 0}
	if d.Resource = at; !at.Active {
		return
	}
	_, at.Successor = d.successor(good)
	if !d.rule.Exclusive { // otherwise the lease proves that no other node is active
		at.Unheard = d.at.Missing || d.at.Offline || d.now.Sub(d.Listening) < d.rule.TakeoverAfter
		for _, c := range d.at.Others {
			switch {
			case c.Left || !c.Single:
			case !d.isLate(c):
				at.Held = at.Held || c.claims() || c.Stale
			case !c.claims() && c.Heartbeat.After(at.Lost):
				at.Unheard, at.Lost = true, c.Heartbeat
			default:
				at.Unheard = true
			}
		}
	}
	d.Resource = at
}

// isRelievable reports whether a candidate is active and waits for a standby to do better.
func (d *dutyStep) isRelievable(c Candidate) bool {
	return d.rule.Relief && !d.Failed && c.Failed && c.Duty == catalog.DutyActive && !c.Stale && d.beats(c)
}

// isTaking reports whether a candidate runs its on-activate, and is not active yet.
func (d *dutyStep) isTaking(c Candidate) bool {
	return c.claims() && c.Duty != catalog.DutyActive && d.hears(c)
}

// yieldsInRelief decides between an active node and one that takes the duty: the active one stays
// until the other one has succeeded. decided is false for all other pairs.
func (d *dutyStep) yieldsInRelief(c Candidate) (why cause.Cause, yields, decided bool) {
	switch active := c.Duty == catalog.DutyActive; {
	case !d.rule.Relief:
	case d.Phase == Taking && active:
		return cause.NoBetter.By(c.Owner), !d.isRelievable(c), true
	case d.Phase == Active && !active:
		return why, false, true
	case d.Phase == Active && d.Failed && !c.Failed:
		return cause.Failing.By(c.Owner), true, true
	}
	return why, false, false
}

// noteRelief notes since when a standby could relieve this node, and does not.
func (d *dutyStep) noteRelief() {
	_, willing := d.find(func(c Candidate) bool { return d.couldFollow(c) && !c.Failed })
	_, taking := d.find(d.isTaking)
	switch {
	case !d.rule.Relief || d.Phase != Active || !d.Failed || !willing:
		d.Offered = time.Time{}
	case d.Offered.IsZero() || taking:
		d.Offered = d.now
	}
}

// awaitsRelief reports whether this node stays active although it has failed. A standby that
// does not relieve it gets the duty after takeover-after.
func (d *dutyStep) awaitsRelief() bool {
	serves := d.at.Healthy && d.at.Unreachable == "" && !d.at.Drained
	return serves && !d.Offered.IsZero() && d.now.Sub(d.Offered) < d.rule.TakeoverAfter
}
