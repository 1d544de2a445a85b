package failover

// This file keeps a standby that stood still from acting on old records. It reads the messages that waited in any order: a release
// can come before the takeover that has followed it.

// waitsForAnswers reports whether a takeover waits for candidates that have not answered since this node stood still. Earlier
// releases and dead hosts never do, so the wait ends after takeover-after without a gap, and after recordsWithin in any case.
func (d *dutyStep) waitsForAnswers() bool {
	_, unsure := d.find(func(c Candidate) bool { return !c.Current && !c.Left && !c.Far && (c.Alive || d.hears(c)) })
	if !unsure || d.rule.Exclusive || d.Resumed.IsZero() || d.now.Sub(d.Resumed) >= d.rule.TakeoverAfter {
		return false
	}
	if d.UnsureSince.IsZero() {
		d.UnsureSince = d.now
	}
	return d.now.Sub(d.UnsureSince) < recordsWithin
}

// hasStoodStill reports whether this step comes much too late.
func (d *dutyStep) hasStoodStill() bool {
	return !d.Wake.IsZero() && lateBy(d.now, d.Wake) > d.rule.TakeoverAfter/4
}
