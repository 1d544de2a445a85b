package proxy

import "time"

// This file finds a backend that keeps clients waiting. They can give up long before connect-timeout
// proves that it has failed, and a shorter cut leaves no other trace. No decision uses this.

// overdueAfter is when a connection to a backend is overdue. The kernel repeats a lost SYN after a second, so one loss stays below it.
const overdueAfter = 1250 * time.Millisecond

// overdue counts the overdue connections to a backend.
type overdue struct {
	count int
	// first is when the connection began that has started the present wait. youngest is when the latest one began.
	first, youngest time.Time
}

// awaitedSince returns since when clients wait for b. It is zero if none does, or if the youngest overdue attempt or a later one has ended.
func (b *Backend) awaitedSince() time.Time {
	if b.overdue.count == 0 || !b.overdue.youngest.After(b.latest) {
		return time.Time{}
	}
	return b.overdue.first
}

// addOverdue counts a connection to b that began at a time.
func (p *Pool) addOverdue(b *Backend, began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if b.awaitedSince().IsZero() {
		b.overdue.first = began
		p.arranged.Set()
	}
	b.overdue.count++
	if began.After(b.overdue.youngest) { // each loop has its own order
		b.overdue.youngest = began
	}
}

// removeOverdue follows the end of such a wait, whatever has ended it.
func (p *Pool) removeOverdue(b *Backend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if b.overdue.count--; b.overdue.count == 0 {
		p.arranged.Set()
	}
}

// keepsWaiting reports whether a backend still counts as working, and keeps clients waiting.
func (s State) keepsWaiting() bool { return s.Status == "up" && !s.OnTrial && !s.awaitedSince.IsZero() }
