package cloud

import (
	"cmp"
	"time"
)

const (
	// readEvery is the time between two readings of the active host. Without results it grows up to
	// readRarely.
	readEvery, readRarely = 10 * time.Second, time.Minute
	// testEvery is the time between two tests of a standby. After a failure it is testAgain, and
	// grows up to testRarely.
	testEvery, testAgain, testRarely = 5 * time.Minute, 15 * time.Second, 2 * time.Minute
	// takeRarely is the longest time between two takes that fail.
	takeRarely = 30 * time.Second
	// maxFailures is how often a take fails until a standby gets the duty.
	maxFailures = 3
	// maxPause bounds what a program can ask for by mistake.
	maxPause = 10 * time.Minute
)

// backoff returns the pause after some failures in a row: first, twice that, and so on.
func backoff(first, longest time.Duration, failures int) time.Duration {
	return min(longest, first<<min(failures-1, 8))
}

// Step takes the time, the situation and what happened, and returns the next state and what to do.
// The next step is due at [State.Due], when the situation changes, or when a call ends.
func Step(rule Rule, s State, now time.Time, at Situation, ev Event) (State, []Do) {
	d := step{State: s, rule: rule, now: now, at: at}
	d.event(ev)
	d.follow()
	if _, is := ev.(Claim); is {
		d.claim()
	}
	d.start()
	return d.State, d.effects
}

// step is one step under way.
type step struct {
	State
	rule    Rule
	now     time.Time
	at      Situation
	effects []Do
}

// plan sets the next call. It begins after the pause that the cloud has asked for.
func (d *step) plan(next Do, after time.Duration) {
	d.Next, d.Due = next, d.now.Add(after)
	if d.Due.Before(d.pause) {
		d.Due = d.pause
	}
}

func (d *step) cancel() {
	if d.Running != 0 {
		d.Running, d.effects = 0, append(d.effects, Cancel)
	}
}

func (d *step) ended(pause time.Duration) { d.Running, d.pause = 0, d.now.Add(min(pause, maxPause)) }

func (d *step) event(ev Event) {
	switch ev := ev.(type) {
	case Look:
		if d.Next == Ready || d.Next == Where && !d.rule.ByHook {
			d.plan(d.Next, 0)
		}
	case Read:
		d.ended(ev.Pause)
		d.note(ev)
		d.decide(ev.Place != Unknown)
	case Taken:
		d.ended(ev.Pause)
		if ev.Done {
			d.Unready, d.Owed, d.unproven = "", false, false
			d.note(Read{Place: Here})
			d.plan(Where, readEvery)
			return
		}
		d.Failed.add(d.now, ev.Detail)
		if d.plan(Where, backoff(time.Second, takeRarely, d.Failed.Count)); d.better {
			d.plan(Where, time.Second) // while the standby's proof is new
		}
	case Polled:
		d.Running, d.better = 0, ev.Ready
		d.plan(Take, 0)
	case Tested:
		d.ended(ev.Pause)
		d.tested(ev)
	}
}

// follow begins or ends the tenure, and reads again when the other hosts are back.
func (d *step) follow() {
	switch {
	case !d.begun || d.Active != d.at.Active:
		d.cancel() // a take of a former active host would undo that of the next one
		d.tenure = tenure{Active: d.at.Active, Inherited: d.at.Active && !d.begun}
		if d.Active && d.begun && d.at.Unheard {
			d.tookOver = d.now
		}
		d.begun, d.Next, d.Due = true, 0, time.Time{}
		switch {
		case d.Active && d.rule.ByHook:
			d.plan(Where, readEvery)
		case d.Active:
			d.plan(Where, 0)
		case d.rule.ByHook:
			d.Blind = Series{}
		default:
			d.plan(Ready, 0)
		}
	case d.rule.ByHook && d.at.Held && d.Running == Where: // its result would be older than the hook
		d.cancel()
		d.plan(Where, readEvery)
	case d.Left && d.Next == Where && d.at.isSole() && !d.sole:
		d.plan(Where, 0)
	}
	d.sole = d.at.isSole()
	if !d.at.Unheard {
		d.Repairs = Repairs{}
	}
	d.Repairs.noteHook(d.now, d.at.Held)
}

// claim makes this host take the resource. Clients wait for that, so no earlier pause counts.
func (d *step) claim() {
	d.Repairs = Repairs{}
	if !d.Active || d.rule.ByHook {
		return
	}
	d.Owed, d.Inherited, d.Left, d.Failed, d.better = true, false, false, Series{}, false
	if d.Gone.Since.IsZero() {
		d.Gone.Since = d.now
	}
	if d.Running != Take {
		d.cancel()
		d.pause = time.Time{}
		d.plan(Take, 0)
	}
}

// note keeps the result of a reading.
func (d *step) note(r Read) {
	if d.IsBlind() && d.mayHaveDelayed(d.Blind) || d.Failed.Count > 0 && d.mayHaveDelayed(d.Failed) {
		d.troubled = d.now
	}
	switch r.Place {
	case Unknown:
		d.Blind.add(d.now, r.Detail)
		d.freeAgain = false
	case Here:
		unproven := d.Owed || d.unproven && d.Place != Here
		d.Repairs.noteIntact()
		d.tenure, d.Blind = tenure{Active: d.Active, Place: Here, Repairs: d.Repairs, unproven: unproven}, Series{}
	default:
		d.Repairs.noteGone(d.now)
		d.Owed = d.Owed || d.unproven && d.isLostLongAgo()
		if r.Place == Free && d.Place != Free && d.suspectsLateMove() {
			d.lateMoveEnds = d.now.Add(d.rule.Takeover)
		}
		d.freeAgain = r.Place == Free && d.Place == Free && d.Blind.Count == 0
		d.Place, d.Blind = r.Place, Series{}
		d.Gone.add(d.now, r.Detail)
	}
}

// decide plans what follows a reading.
func (d *step) decide(known bool) {
	// A host that has begun a move goes on without a result, or a fault of its own way to the cloud
	// would keep the duty here.
	wanted := d.Owed || d.Gone.Count > 0 && (known || d.Failed.Count > 0)
	allowed := d.mayTake() && !d.pausesRepairs()
	if known {
		d.Left = wanted && !allowed
	}
	pause := readEvery
	if !known && !d.rule.ByHook {
		pause = backoff(readEvery, readRarely, d.Blind.Count)
	}
	switch {
	case !wanted || !allowed:
		d.plan(Where, pause)
	case d.rule.ByHook:
		d.Repairs.begin(d.now)
		d.effects = append(d.effects, Repair)
		d.plan(Where, pause)
	case d.Failed.Count >= maxFailures && d.better:
		d.better, d.effects = false, append(d.effects, HandOver)
		d.plan(Where, pause)
	case d.Failed.Count >= maxFailures-1 && d.at.Successor:
		d.plan(Poll, 0)
	default:
		d.plan(Take, 0)
	}
}

// mayTake reports whether a take by this host would undo none of another active host.
func (d *step) mayTake() bool {
	switch {
	case d.Owed, d.at.isSole():
		return true
	case d.at.Held:
		return false
	case d.Place == Free: // it is free in the middle of another host's move, too
		return d.freeAgain && d.isLostLongAgo() && !d.now.Before(d.lateMoveEnds)
	case d.Place == Down:
		return true
	case d.Place == Missing:
		return !d.Inherited && !d.isTakenOver()
	}
	return false
}

// mayHaveDelayed reports whether errors began while a silent host could still be moving the resource:
// soon after it fell silent, or soon after other errors that have delayed it.
func (d *step) mayHaveDelayed(errors Series) bool {
	isSoonAfter := func(t time.Time) bool { return errors.Since.Sub(t) < d.rule.Takeover }
	return isSoonAfter(d.at.Lost) || isSoonAfter(d.tookOver) || isSoonAfter(d.troubled)
}

// suspectsLateMove reports whether a resource that has become free may be in a delayed move of a silent
// host. After a take that has failed, this host has probably freed it itself.
func (d *step) suspectsLateMove() bool {
	return d.Failed.Count == 0 && d.now.Sub(d.troubled) < d.rule.Takeover
}

// isLostLongAgo reports whether every silent standby has had the time to move the resource.
func (d *step) isLostLongAgo() bool { return d.now.Sub(d.at.Lost) >= d.rule.Takeover }

// isTakenOver reports whether verify began to fail just when a silent standby would have taken over.
// At any other time the fault is this host's own, such as a service that has died.
func (d *step) isTakenOver() bool {
	return !d.Gone.Since.Before(d.at.Lost) && d.Gone.Since.Sub(d.at.Lost) < d.rule.Takeover
}

// tested keeps the result of a test, and plans the next one.
func (d *step) tested(t Tested) {
	switch {
	case !t.Known:
		d.Blind.add(d.now, t.Detail)
	case t.Ready:
		d.Unready, d.Blind, d.failures = "", Series{}, 0
		d.plan(Ready, testEvery-d.rule.Spread)
		return
	default:
		d.Unready, d.Blind = cmp.Or(t.Detail, "its program gives no reason"), Series{}
	}
	d.failures++
	d.plan(Ready, backoff(testAgain, testRarely, d.failures))
}

// start begins the next call if it is due.
func (d *step) start() {
	switch {
	case d.Running != 0, d.Next == 0, d.now.Before(d.Due):
	case d.Next == Take && !d.mayTake():
		d.plan(Where, readEvery)
	case d.at.Held && (d.Next == Take || d.rule.ByHook): // it begins when the situation changes
	default:
		d.effects = append(d.effects, d.Next)
		d.Running, d.Next, d.Due = d.Next, 0, time.Time{}
	}
}
