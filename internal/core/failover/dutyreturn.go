package failover

import "murakumo/internal/core/cause"

// This file has the rule of [DutyRule.TakesBack]. The last node stays active although it is unhealthy,
// because only the check may be wrong. But such a check fails on all nodes at once, so the active one
// can release the duty for a successor whose own failure is just on its way.

// failedSuccessor returns the node for which this unhealthy one has released the duty, if that has
// said that it cannot take over, and no node has done so. A silent one may be active.
func (d *dutyStep) failedSuccessor() (Candidate, bool) {
	if !d.rule.TakesBack || d.at.Healthy || !d.Why.Is(cause.Unhealthy) || d.latest().Activated >= d.Activated {
		return Candidate{}, false
	}
	return d.find(func(c Candidate) bool {
		return c.Owner == d.Why.Node && !c.Healthy && !c.Left && d.showsItself(c, 2)
	})
}
