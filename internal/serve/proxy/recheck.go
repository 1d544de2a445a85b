package proxy

import (
	"math"
	"time"

	"murakumo/internal/lib/wake"
)

// This file checks unhealthy backends at once when a client has no other one. Otherwise a backend
// that is back would wait for two regular checks, while clients are reset.

const (
	// recheckPause is how long a result for which clients have waited counts for all others. So their number adds no checks.
	recheckPause = 250 * time.Millisecond
	// recheckWait is how long a client waits for those checks, and how long a check may take to be awaited.
	recheckWait = time.Second
)

// checkRun is what a backend's checker does. The pool's mutex guards it.
type checkRun struct {
	urge         wake.Signal // starts the next check; nil: the backend has no checker
	runningSince time.Time   // zero between two checks
	hasResult    bool        // of the present check
	answeredAt   time.Time   // when a check last ended for which clients waited
	wantedAt     time.Time   // when a client last waited for it
}

// Recheck is for a client that has found no backend. It starts the checks of unhealthy backends,
// and reports whether one is worth waiting for. A backup has its turn only after the backends
// before it have failed again, so that it gets no write which one of those could take.
func (p *Pool) Recheck(now time.Time) (isPending bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	turn := math.MaxInt
	for _, b := range p.backends {
		if b.works() || b.mayReturn(now) {
			turn = min(turn, b.backup)
		}
	}
	for _, b := range p.backends {
		if b.backup != turn || !b.mayReturn(now) {
			continue
		}
		isPending, b.run.wantedAt = isPending || !b.run.hangs(now), now
		if b.run.runningSince.IsZero() {
			b.run.urge.Set()
		}
	}
	return isPending
}

// mayReturn reports whether b lacks only a good check to get clients, and has not just failed one.
func (b *Backend) mayReturn(now time.Time) bool {
	lacksOnlyCheck := b.unhealthy && b.run.urge != nil && b.weight > 0 && !b.self && !b.drained
	hasJustEnded := now.Sub(b.run.answeredAt) < recheckPause
	return lacksOnlyCheck && !hasJustEnded
}

// hangs reports whether the present check takes too long for clients to wait for it. It can still pass.
func (r checkRun) hangs(now time.Time) bool {
	return !r.runningSince.IsZero() && now.Sub(r.runningSince) >= recheckWait
}

// beginCheck notes that a check of b runs. urge starts the one after it.
func (p *Pool) beginCheck(b *Backend, now time.Time, urge wake.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b.run.urge, b.run.runningSince = urge, now
}

// isWanted reports whether clients wait for the check of b.
func (p *Pool) isWanted(b *Backend) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return b.run.isWanted()
}

func (r checkRun) isWanted() bool { return time.Since(r.wantedAt) < recheckWait }

// endCheck notes that the pool has the result of b's check.
func (p *Pool) endCheck(b *Backend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b.run.runningSince, b.run.hasResult = time.Time{}, true
	if b.run.isWanted() {
		b.run.answeredAt = time.Now()
	}
}
