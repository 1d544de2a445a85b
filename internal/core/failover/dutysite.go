package failover

import (
	"cmp"

	"murakumo/internal/core/catalog"
)

// This file lets a takeover prefer the site of the last active node, where the clients and the virtual IPs are.
//
// Nodes can disagree about that site: one has started later, or has missed a takeover. So each node judges only itself, and
// publishes the result. All of them then find the same order, and no two wait for each other.

// noteHome remembers the site of the active node. The record of a dead node counts only if this one knows of no other.
func (d *dutyStep) noteHome() {
	var last Candidate
	for _, c := range d.at.Others {
		if c.Duty == catalog.DutyActive && (c.Alive || d.Home == "") && c.Activated > last.Activated {
			last = c
		}
	}
	switch {
	case d.Phase == Active:
		d.Home = d.at.Site
	case last.Owner.IsValid():
		d.Home = last.Site
	}
}

// away returns how far back this node goes for its site. Sites count only while each candidate has one: a node without
// one would find another order. With preempt, merit counts first, because the duty would move to the better node anyway.
func (d *dutyStep) away() catalog.Away {
	if d.at.Site == "" || d.Home == "" || d.Home == d.at.Site || d.hasDuty() {
		return catalog.AtHome
	}
	if _, lacksSite := d.find(func(c Candidate) bool { return c.Site == "" && !c.Left }); lacksSite {
		return catalog.AtHome
	}
	if d.rule.Preempt > 0 {
		return catalog.AfterEquals
	}
	return catalog.AfterAll
}

// compareSiteAndMerit orders candidates that are equally able.
func (c Candidate) compareSiteAndMerit(d Candidate) int {
	return cmp.Or(compareBool(c.Away != catalog.AfterAll, d.Away != catalog.AfterAll), c.compareMerit(d), cmp.Compare(c.Away, d.Away))
}
