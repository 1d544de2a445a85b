package forward

import (
	"cmp"
	"context"
	"slices"
	"time"

	"murakumo/internal/lib/histogram"
)

// While no client asks for anything, an upstream gets a query so often, to find out whether it responds.
const (
	idleInterval = 20 * time.Second
	downInterval = 5 * time.Second // while it is not up
)

// Stats are the counters of a forwarder since its start.
type Stats struct {
	Upstreams []UpstreamStats
	// Waiting is how many queries wait for an upstream now, Durations how long clients waited.
	Waiting   int
	Durations histogram.Totals
	// The cache: entries, bytes, and how often a query found a response that had not expired.
	Entries, Bytes int
	Hits, Misses   uint64
}

// UpstreamStats are the counters of one upstream.
type UpstreamStats struct {
	Upstream string
	// Up is false while it does not respond, does so after more than a second on average, sends our queries back, resolves no name,
	// or has given no useful response since it failed.
	Up                           bool
	Queries, Responses, Failures uint64
	// Mean is the mean response time lately, 0 before the first response.
	Mean time.Duration

	// Why it is not up.
	loops     bool
	isLate    bool
	rejects   string // see doubts.verdict
	failure   error  // see health.failure
	onlyError string // what it responds since it has failed; see doubts.failedSince

	failsSince int64 // the first of the queries that have failed in a row; 0: it is up, late or loops
}

func (u *upstream) stats(now int64) UpstreamStats {
	h := &u.health
	s := UpstreamStats{Upstream: u.String(), Queries: h.queries, Responses: h.responses, Failures: h.failures, Mean: h.mean, failure: h.failure}
	if c := h.condition(maxExpected, now); c == looping {
		s.loops = true
	} else if s.isLate = c < failed && h.isLate(); c < failed && !s.isLate {
		s.loops, s.rejects = u.doubts.looped, u.doubts.verdict
		s.Up = !s.loops && s.rejects == "" && u.doubts.failedSince == 0 && (h.responses > 0 || !u.mustRespond)
		if s.onlyError = u.doubts.response; s.onlyError == "" && s.failure == nil { // only a control query has got a response
			s.failure = u.doubts.failure
		}
	}
	switch {
	case s.loops:
	case u.doubts.failedSince != 0:
		s.failsSince = u.doubts.failedSince
	case u.doubts.verdict != "":
		s.failsSince = u.doubts.since
	case h.hasFailed(now):
		s.failsSince = h.silentSince
	}
	return s
}

// isDown reports whether no upstream of a suffix is up.
func (g *group) isDown(now int64) bool {
	return !slices.ContainsFunc(g.upstreams, func(u *upstream) bool { return u.stats(now).Up })
}

// Stats returns the present counters. r are the present routes. It also queries upstreams that have been silent: without clients, nothing
// else shows that one is dead, or responds again.
func (f *Forwarder) Stats(r *Routes) Stats {
	s := Stats{Durations: histogram.Sum(&f.durations)}
	now := f.now()
	o := f.outboxes.Get().(*outbox)
	defer f.flush(o)
	f.mu.Lock()
	s.Waiting = f.waiting
	for _, u := range f.upstreams {
		one := u.stats(now)
		s.Upstreams = append(s.Upstreams, one)
		proved, interval := max(u.health.lastResponse, u.lastKnownQuery), idleInterval
		if u.doubts.rejected || u.doubts.failedSince != 0 { // errors prove nothing
			proved, interval = u.lastKnownQuery, downInterval
		} else if !one.Up {
			interval = downInterval
		}
		if now-proved >= int64(interval) {
			f.test(u, now, o)
		}
	}
	f.mu.Unlock()
	slices.SortFunc(s.Upstreams, func(a, b UpstreamStats) int { return cmp.Compare(a.Upstream, b.Upstream) })
	if r == nil || r.cache == nil {
		return s
	}
	for i := range r.cache.shards {
		shard := &r.cache.shards[i]
		shard.mu.Lock()
		s.Entries += shard.lru.Len()
		s.Bytes += shard.size
		shard.mu.Unlock()
		s.Hits += shard.hits.Load()
		s.Misses += shard.misses.Load()
	}
	return s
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
	if fellSilent && g.outcomes.recent(now).forwarded == 0 {
		return confirmingTests
	}
	return 1
}
