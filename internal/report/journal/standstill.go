package journal

import (
	"cmp"
	"context"
	"time"
)

// This file notes when the daemon stood still. One that wakes is often killed at once, by the watchdog of
// systemd. So whatever shows that it is alive again, an entry or the time of the file, comes after that note.
// All times are those of [clock.steady]: a suspension is a standstill, and a step of the wall clock is not.

const (
	// pulseEvery is how often the daemon tests that it runs.
	pulseEvery = 5 * time.Second
	// standstill is by how much that is late if the daemon has stood still. No shorter one is noted.
	standstill = 2 * time.Second
	// timerSlack is by how much a timer may be late on a busy machine.
	timerSlack = time.Second
	// starvedStep replaces pulseEvery after a standstill. A daemon that starves gets a
	// moment now and then, which is enough for a punctual test, and not for its clients.
	starvedStep, maxStarving = 125 * time.Millisecond, time.Minute
)

// pulse is what the journal knows about the running of its daemon.
type pulse struct {
	last        time.Time // zero: nobody watches
	due         time.Time // when the timer of [Journal.Expect] ends; zero: there is none
	resumed     time.Time // the end of the last long standstill; zero: the daemon has run steadily since
	standstills int       // how many were noted
}

// isOverdue reports whether the daemon has stood still, if it has given no sign of life for a while until now.
func (p pulse) isOverdue(now time.Time) bool {
	missesTimer := !p.due.IsZero() && now.Sub(p.due) > timerSlack && now.Sub(p.last) > standstill
	return !p.last.IsZero() && (missesTimer || now.Sub(p.last) > pulseEvery+standstill)
}

// Expect notes that the daemon runs, and that a timer will wake it at a time; zero: none will. A part that
// wakes often anyway thereby shows standstills that are too short for the pulse, at no cost for an idle host.
func (j *Journal) Expect(due time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := j.clock.steady()
	if !due.IsZero() {
		due = now.Add(time.Until(due))
	}
	if j.noteStandstill(now); !j.pulse.last.IsZero() {
		j.pulse.last, j.pulse.due = now, due
	}
}

// watch notes standstills until ctx is done. It waits for nothing but time, so only a standstill delays it.
func (j *Journal) watch(ctx context.Context) {
	defer func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.pulse.last = time.Time{}
	}()
	wait := func(d time.Duration) (goesOn bool) {
		select {
		case <-time.After(d):
			return true
		case <-ctx.Done():
			return false
		}
	}
	for {
		if resumed := j.beat(j.clock.steady()); resumed {
			j.noteStarving(j.starvesUntil(wait))
		}
		if !wait(pulseEvery) {
			return
		}
	}
}

// beat notes that the daemon runs, and reports whether it has just stood still.
func (j *Journal) beat(now time.Time) (resumed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.noteStandstill(now)
	j.noteStep()
	j.pulse.last = now
	return !j.pulse.resumed.IsZero()
}

// standstills returns how many there were until now.
func (j *Journal) standstills() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.noteStandstill(j.clock.steady())
	return j.pulse.standstills
}

// noteStandstill adds an entry if the pulse is overdue. Callers hold mu.
func (j *Journal) noteStandstill(now time.Time) {
	p := &j.pulse
	if !p.isOverdue(now) {
		return
	}
	j.add(Entry{Time: time.Now(), Event: Unseen, Seconds: now.Sub(cmp.Or(p.resumed, p.last)).Seconds()})
	isLong := !p.resumed.IsZero() || now.Sub(p.last) > pulseEvery // then watch wakes now, too
	if *p = (pulse{last: now, standstills: p.standstills + 1}); isLong {
		p.resumed = now
	}
}

// starvesUntil waits until the daemon has run without a break for a second, or maxStarving at most. It
// returns when it was last late; zero: it never was.
func (j *Journal) starvesUntil(wait func(time.Duration) (goesOn bool)) (lastLate time.Time) {
	began := j.clock.steady()
	for woke := began; woke.Sub(cmp.Or(lastLate, began)) < time.Second && woke.Sub(began) < maxStarving; {
		if !wait(starvedStep) {
			break
		}
		now := j.clock.steady()
		if j.beat(now); now.Sub(woke) > 2*starvedStep {
			lastLate = now
		}
		woke = now
	}
	return lastLate
}

// noteStarving adds an entry if the daemon has starved after its last standstill.
func (j *Journal) noteStarving(until time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if until.After(j.pulse.resumed) {
		j.add(Entry{Time: time.Now().Add(until.Sub(j.clock.steady())), Event: Unseen, Seconds: until.Sub(j.pulse.resumed).Seconds()})
	}
	j.pulse.resumed = time.Time{}
}
