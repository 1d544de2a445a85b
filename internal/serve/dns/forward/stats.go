package forward

import (
	"cmp"
	"slices"
	"time"

	"murakumo/internal/lib/histogram"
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

	failsSince time.Time // the first of the queries that have failed in a row; zero: it is up, late or loops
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
	return s
}

// statsOf is [upstream.stats] with the beginning of a failure.
func (f *Forwarder) statsOf(u *upstream, now int64) UpstreamStats {
	s := u.stats(now)
	switch {
	case s.loops:
	case u.doubts.failedSince != 0:
		s.failsSince = f.timeOf(u.doubts.failedSince)
	case u.doubts.verdict != "":
		s.failsSince = f.timeOf(u.doubts.since)
	case u.health.hasFailed(now) && u.health.silentSince != 0:
		s.failsSince = f.timeOf(u.health.silentSince)
	}
	return s
}

// upstreamStats returns those of all upstreams, sorted. The caller holds mu.
func (f *Forwarder) upstreamStats(now int64) (all []UpstreamStats) {
	for _, u := range f.upstreams {
		all = append(all, f.statsOf(u, now))
	}
	slices.SortFunc(all, func(a, b UpstreamStats) int { return cmp.Compare(a.Upstream, b.Upstream) })
	return all
}

// isDown reports whether no upstream of a suffix is up.
func (g *group) isDown(now int64) bool {
	return !slices.ContainsFunc(g.upstreams, func(u *upstream) bool { return u.stats(now).Up })
}

// Stats returns the present counters. r are the present routes.
func (f *Forwarder) Stats(r *Routes) Stats {
	s := Stats{Durations: histogram.Sum(&f.durations)}
	f.mu.Lock()
	s.Waiting, s.Upstreams = f.waiting, f.upstreamStats(f.now())
	f.mu.Unlock()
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
