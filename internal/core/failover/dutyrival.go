package failover

import (
	"cmp"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
)

// This file decides between two nodes that both have the duty. The one stays that probably has the clients.
// No node yields to a rival without a round trip: that one may be deaf, or dead.

// yieldsTo reports whether this node leaves the duty to another one that has taken it, too, and why.
func (d *dutyStep) yieldsTo(c Candidate) (why cause.Cause, yields bool) {
	switch {
	case !c.claims() || !d.hears(c):
		return why, false
	case !c.Single: // it decides by priorities alone, so a worse one yields by itself
		return cause.OlderForm.By(c.Owner), c.Priority <= d.at.Priority
	case d.now.Sub(c.Heartbeat) >= d.patience(c): // only the table shows it
		return why, false
	}
	if why, yields, decided := d.yieldsInRelief(c); decided {
		return why, yields
	}
	switch {
	case d.rule.Exclusive && c.Owner == d.at.Holder:
		return cause.HasLease.By(c.Owner), true
	case d.Returning && c.Activated > d.Activated:
		return cause.Stalled.By(c.Owner), d.outlasts(c)
	}
	return cause.Second.By(c.Owner), d.outlasts(c)
}

// outlasts reports whether a rival stays active, and not this node.
func (d *dutyStep) outlasts(c Candidate) bool {
	self := d.self()
	switch {
	case d.rule.Follows && c.Follows: // the later one was promoted later: the other one has not heard of that yet
		return cmp.Or(compareBool(c.isChosen(), d.at.Healthy), compareBool(!c.Alone, !self.Alone),
			cmp.Compare(d.Activated, c.Activated), c.compare(self)) < 0
	case d.rule.Exclusive:
		return c.before(self)
	}
	return c.compareHolders(self) < 0
}

// compareHolders orders nodes with the duty: fully active, healthy and not alone, better chance, not drained, more company,
// earlier takeover, and then as for a free duty.
func (c Candidate) compareHolders(d Candidate) int {
	return cmp.Or(compareBool(c.Duty == catalog.DutyActive, d.Duty == catalog.DutyActive),
		compareBool(c.Healthy && !c.Alone, d.Healthy && !d.Alone), cmp.Compare(c.chance(), d.chance()),
		compareBool(d.Drained, c.Drained), cmp.Compare(d.Company, c.Company), cmp.Compare(c.Activated, d.Activated), c.compare(d))
}

// overruled returns the latest takeover of a rival without round trips, if it came after ours, or else 0.
// Names and listeners lead to the latest takeover, so this node has to call its clients back.
func (d *dutyStep) overruled() (number uint64) {
	if d.Phase != Active || !d.self().Healthy || d.rule.Exclusive || d.rule.Follows {
		return 0
	}
	for _, c := range d.at.Others {
		if c.Alive && c.claims() && c.Activated >= d.Activated && d.isLate(c) {
			number = max(number, c.Activated)
		}
	}
	return number
}
