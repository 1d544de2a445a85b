package failover

import "time"

// This file keeps the standbys in order when a freeze ends. During a freeze, each publishes that it cannot take over. It ends for
// all at once, so for a moment each of them knows that it can, and reads that the others cannot.

// noteThaw notes when a freeze ends.
func (d *dutyStep) noteThaw() {
	if d.WasFrozen && !d.at.Frozen {
		d.Thawed = d.now
	}
	d.WasFrozen = d.at.Frozen
}

// thawEnds returns when the other candidates have published what they can do after the last freeze.
func (d *dutyStep) thawEnds() time.Time { return d.Thawed.Add(d.rule.TakeoverAfter / 2) }

// mayThawFirst reports whether a candidate would go before this node if only the freeze had barred it. A lease needs no such order.
func (d *dutyStep) mayThawFirst(c Candidate) bool {
	c.Healthy = true
	return !d.rule.Exclusive && d.now.Before(d.thawEnds()) && c.before(d.self())
}
