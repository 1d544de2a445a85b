package forward

import (
	"context"
	"slices"
	"time"
)

// This file tests upstreams. Without clients, nothing else shows that one is dead, or responds again.

// While no client asks for anything, an upstream gets a query so often, to find out whether it responds.
const (
	idleInterval = 20 * time.Second
	downInterval = 5 * time.Second // while it is not up
)

// watchInterval is the time between two searches for tests that are due.
const watchInterval = 2500 * time.Millisecond

// Watch sends the tests that are due, until ctx is done.
func (f *Forwarder) Watch(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(watchInterval): // unlike two ticks, two pauses are never shorter than downInterval
			f.sendDueTests()
		}
	}
}

func (f *Forwarder) sendDueTests() {
	o := f.outboxes.Get().(*outbox)
	defer f.flush(o)
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	for _, u := range f.upstreams {
		proved, interval := max(u.health.lastResponse, u.lastKnownQuery), idleInterval
		if u.doubts.rejected || u.doubts.failedSince != 0 { // errors prove nothing
			proved, interval = u.lastKnownQuery, downInterval
		} else if !u.stats(now).Up {
			interval = downInterval
		}
		if now-proved >= int64(interval) {
			f.test(u, now, o)
		}
	}
	for _, g := range f.groups {
		f.testSamples(g, now, o)
	}
	f.former = slices.DeleteFunc(f.former, func(s *formerSuffix) bool { return now-s.removed > int64(rememberFormer) })
}

// Test queries all upstreams, and returns when they have responded, or the time for that is over.
func (f *Forwarder) Test(ctx context.Context) {
	begin := f.now()
	o := f.outboxes.Get().(*outbox)
	f.mu.Lock()
	for _, u := range f.upstreams {
		f.test(u, begin, o)
	}
	f.mu.Unlock()
	f.flush(o)
	for ctx.Err() == nil && f.now()-begin < int64(totalTime) && f.waitsSince(begin-int64(minKnownQueryInterval)) {
		time.Sleep(10 * time.Millisecond)
	}
}

// waitsSince reports whether an upstream has not responded since then, or a test is under way.
func (f *Forwarder) waitsSince(begin int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, u := range f.upstreams {
		if f.running && u.health.lastResponse < begin {
			return true
		}
	}
	for fl := f.oldest; fl != nil; fl = fl.newer {
		if fl.isTest {
			return true
		}
	}
	return false
}

// test sends an upstream the last query that it answered, otherwise one for its zone, to see whether it responds.
func (f *Forwarder) test(u *upstream, now int64, o *outbox) {
	if !f.running || u.health.loopUntil > now {
		return
	}
	if u.answered.n == 0 {
		u.answered = u.home.zoneQuery()
	}
	f.probeKnownQuery(u, u.home, now, o)
}

// confirmingTests is how many queries at once test an upstream that has only failed to answer tests.
const confirmingTests = 5

// testCopies returns how many queries make one test. Without clients, nothing else tells a lost packet from a dead upstream.
func (g *group) testCopies(u *upstream, now int64) int {
	fellSilent := u.health.down && u.health.failure == nil && u.udp != nil && u.health.silence(now) < outcomeWindow
	lastClient := max(g.outcomes.lastSuccess, g.outcomes.lastFailure)
	if fellSilent && !isRecent(lastClient, now, outcomeWindow/2) {
		return confirmingTests
	}
	return 1
}
