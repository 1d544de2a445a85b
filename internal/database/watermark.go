package database

import (
	"fmt"
	"net/netip"
	"slices"
)

// This file keeps the mark of this host up to date. Replicas tell the primary how far they are, and it answers what is confirmed.

// learn keeps what a note says about promotions and data hosts.
func (t *step) learn(n Topology) {
	if n.SystemID == "" {
		return
	}
	if t.Mark.SystemID != "" && t.Mark.SystemID != n.SystemID {
		t.Mark = Watermark{}
	}
	t.Mark.Lineage = t.Mark.Lineage.and(n.lineage()).trimmed(t.Shown)
	if len(n.DataHosts) > 0 {
		t.Mark.DataHosts = n.DataHosts
	}
}

// accept notes that a promotion is one of the database.
func (t *step) accept(h History) {
	if h.Timeline != 0 && !t.Mark.Lineage.has(h) {
		t.Mark.Lineage = t.Mark.Lineage.with(h.promotion()).trimmed(t.Shown)
	}
}

// approve notes that the data of this host are complete: they have all that a primary had, or are its own.
func (t *step) approve() {
	t.accept(t.Shown)
	t.Mark.SystemID, t.Mark.RunID, t.Goal = t.System, t.Server.RunID, History{}
	if !t.Shown.Contains(t.Mark.Confirmed) { // the primary lacks it, and nothing of it is left to protect
		t.Mark.Confirmed = History{}
	}
}

// advance moves the mark after a look.
func (t *step) advance() {
	s := t.Server
	switch {
	case t.Phase == Primary && s.Writable && s.Timeline == t.Note.Timeline:
		if !s.Contains(t.Mark.Confirmed) { // somebody has reset its log, and it counts anew: no mark can be compared with it
			t.Mark.Lineage.Loss = s.Timeline + 1
		}
		t.approve()
		t.count()
	case t.Phase != Replica || !s.Streaming || !t.isOurs():
	case t.judge().Verdict != Complete:
		t.arrive()
	case s.Volatile && t.Mark.RunID != s.RunID: // an earlier release had no mark, or nothing is promised
		t.approve()
	case t.rule.Synchronous > 0 && s.Source == t.Seen.Primary && s.Timeline == t.Seen.Timeline && !t.Mark.Confirmed.Contains(s.whole()):
		t.do(Tell{s.Source, s.whole()})
	}
}

// arrive lets incomplete data count if they have reached their goal.
func (t *step) arrive() {
	if t.Goal.Timeline != 0 && t.GoalRun == t.Server.RunID && t.judge().Verdict == Incomplete && t.Server.whole().Contains(t.Goal) {
		t.approve()
	}
}

// wantsGoal reports whether a replica that follows has to find out how far it must come to count.
func (t *step) wantsGoal() bool {
	return t.judge().Verdict == Incomplete && !t.Server.Filtered && (t.Goal.Timeline != t.Seen.Timeline || t.GoalRun != t.Server.RunID)
}

// told notes how far a replica of this primary is.
func (t *step) told(ev ProgressReceived) {
	if t.Phase == Primary && ev.Timeline == t.Note.Timeline {
		t.Followers = append(slices.DeleteFunc(slices.Clone(t.Followers), func(f ProgressReceived) bool { return f.Host == ev.Host }), ev)
		t.count()
	}
}

// count confirms what the primary and enough replicas of its group have, as a commit does.
func (t *step) count() {
	g := t.Note.newest()
	t.Followers = slices.DeleteFunc(slices.Clone(t.Followers), func(f ProgressReceived) bool { return !g.has(f.Host) })
	if len(t.Note.SyncGroups) == 0 || !t.Group.confirmsAs(g) || t.Server.Timeline != t.Note.Timeline {
		return
	}
	if g.Acks == 0 {
		t.confirm(t.Server.whole())
	}
	for _, f := range t.Followers {
		have := 0
		for _, o := range t.Followers {
			if o.Contains(f.History) {
				have++
			}
		}
		if have >= g.Acks {
			t.confirm(f.History)
		}
	}
}

// confirm raises the mark to what is confirmed, as far as this host has that.
func (t *step) confirm(h History) {
	if own := t.Server.whole(); !own.Contains(h) {
		if !h.Contains(own) {
			return
		}
		h = own
	}
	if h.Timeline != 0 && h.Contains(t.Mark.Confirmed) {
		h.Forks = h.Forks[max(0, len(h.Forks)-maxPromotions):]
		t.Mark.Confirmed = h
	}
}

// protects reports whether a primary lacks confirmed transactions of this host, which nobody has given up. No rule lets that happen,
// so a rule has failed (rule 23).
func (t *step) protects(from History) bool {
	c := t.Mark.Confirmed
	isForgotten := len(from.Forks) > 0 && c.Timeline < from.Forks[0].Timeline
	return c.Timeline >= t.Mark.Lineage.Loss && !isForgotten && !from.Contains(c)
}

// keep leaves the data as they are, because a primary lacks confirmed ones.
func (t *step) keep(primary netip.Addr) {
	t.Phase, t.Keeps = Out, true
	t.Why = fmt.Sprintf("it has CONFIRMED transactions that the primary %s lacks, and keeps them. Save what you need from this host. To give them up, %s", primary, t.rebuild())
}
