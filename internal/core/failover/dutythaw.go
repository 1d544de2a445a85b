package failover

import "time"

// This file keeps the standbys in order when a freeze ends. During a freeze, each publishes that it cannot take over. It ends for
// all at once, so for a moment each of them knows that it can, and reads that the others cannot.

// longestThaw limits the wait with a long takeover-after: news does not wait for a heartbeat.
const longestThaw = 1500 * time.Millisecond

// noteThaw notes when a freeze ends.
func (d *dutyStep) noteThaw() {
	if d.at.Frozen {
		active, _ := d.find(Candidate.claims)
		d.ActiveAtThaw = active.Owner
	} else if d.WasFrozen {
		d.Thawed = d.now
	}
	d.WasFrozen = d.at.Frozen
}

// thawEnds returns when the other candidates have published what they can do after the last freeze.
func (d *dutyStep) thawEnds() time.Time {
	return d.Thawed.Add(min(d.rule.TakeoverAfter/2, longestThaw))
}

// mayThawFirst reports whether a candidate would go before this node if only the freeze had barred it. It never bars the active one, and a
// lease needs no such order.
func (d *dutyStep) mayThawFirst(c Candidate) bool {
	c.Healthy = true
	return !d.rule.Exclusive && d.now.Before(d.thawEnds()) && c.Owner != d.ActiveAtThaw && c.before(d.self())
}
