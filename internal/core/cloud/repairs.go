package cloud

import "time"

// This file ends a fight. Two active hosts that do not hear each other can share what on-activate sets
// up, and each takes it back when its verify fails. No host can tell that from a fault of its own,
// except that its repair does not last.

const (
	// firstPause follows the first repair that was undone. Each further one doubles it, up to longestPause.
	firstPause, longestPause = 2 * time.Minute, 30 * time.Minute
	// lastsAfter is how many good readings show that a repair lasts: another host reads as often as this one.
	lastsAfter = 2
)

// Repairs is what has become of the repairs of this host. The zero value allows the next one.
type Repairs struct {
	// PauseEnds is when the next one may begin; zero: the last one was not undone.
	PauseEnds time.Time

	undone int // in a row
	// began is the start of the last one, until it is known whether it lasts.
	began time.Time
	// hook is how long on-activate has run for it, and intact counts the good readings since then.
	hook   time.Duration
	inHook bool
	intact int
}

func (r *Repairs) begin(now time.Time) { *r = Repairs{undone: r.undone, began: now} }

func (r *Repairs) noteHook(now time.Time, runs bool) {
	if r.inHook && r.intact == 0 && !r.began.IsZero() {
		r.hook = now.Sub(r.began)
	}
	r.inHook = runs
}

// noteIntact takes a good reading. A slow hook needs more of them, since it is slow on the other host, too.
func (r *Repairs) noteIntact() {
	if r.intact++; r.began.IsZero() || r.intact >= lastsAfter+int(2*r.hook/readEvery) {
		*r = Repairs{}
	}
}

// noteGone takes a reading that has not found the resource here.
func (r *Repairs) noteGone(now time.Time) {
	if !r.began.IsZero() {
		undone := r.undone + 1
		*r = Repairs{undone: undone, PauseEnds: now.Add(backoff(firstPause, longestPause, undone))}
	}
}

// pausesRepairs reports whether a repair has to wait. It never delays the hand-over to a standby that is heard.
func (d *step) pausesRepairs() bool {
	return d.now.Before(d.Repairs.PauseEnds) && !(d.rule.HandsOver && d.at.Successor)
}
