package proxy

import (
	"sync"
	"sync/atomic"
	"time"
)

// A listener fails a part of its clients if it has minRelapses within relapseWindow. An outage or a move has only one.
const minRelapses, relapseWindow = 5, 15 * time.Second

// relapses notes when a listener rejects a client after it has served one. Backends that accept every
// second connection are never out for long enough to be a problem.
type relapses struct {
	hasServed atomic.Bool // since the latest relapse

	mu    sync.Mutex             // guards times
	times [minRelapses]time.Time // the oldest first
}

// served notes that a backend has accepted a client. It writes only after a relapse, so that CPUs do not wait for each other.
func (r *relapses) served() {
	if !r.hasServed.Load() {
		r.hasServed.Store(true)
	}
}

// rejected notes that no backend has accepted a client, and reports whether that keeps returning. It is called once a second at most.
func (r *relapses) rejected(now time.Time) bool {
	if !r.hasServed.Swap(false) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	copy(r.times[:], r.times[1:])
	r.times[minRelapses-1] = now
	return now.Sub(r.times[0]) <= relapseWindow
}

// closeRelapses is the longest time between two relapses of a listener that goes on serving.
const closeRelapses = 2500 * time.Millisecond

// goOn reports whether the listener has just served clients between its resets, and not for the first time.
func (r *relapses) goOn(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous, latest := r.times[minRelapses-2], r.times[minRelapses-1]
	return now.Sub(latest) <= closeRelapses && latest.Sub(previous) <= closeRelapses
}
