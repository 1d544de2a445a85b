package forward

import (
	"slices"
	"time"
)

// This file finds a suffix that nobody resolves, although its upstreams count as up because they serve other suffixes.
// While its clients fail in a row, each upstream is asked for the SOA of that suffix, and for names that it has resolved there.

// suffixTest is the latest test of a group.
type suffixTest struct {
	sent    int64
	queries []*control // nil: they have been judged
	failed  int64      // when the last test that has ended was sent, if it got no useful response; otherwise 0
}

// judge takes the results, if all have come.
func (t *suffixTest) judge() {
	switch {
	case slices.ContainsFunc(t.queries, func(c *control) bool { return c.isUseful }):
		t.queries, t.failed = nil, 0
	case t.queries != nil && !slices.ContainsFunc(t.queries, func(c *control) bool { return c.result == controlOpen }):
		t.queries, t.failed = nil, t.sent
	}
}

// suffixFailsSince returns since when neither clients nor tests of a group get an answer. It sends the test if that is due.
func (f *Forwarder) suffixFailsSince(g *group) (since time.Time, fails bool) {
	now := f.now()
	o := f.outboxes.Get().(*outbox)
	defer f.flush(o)
	f.mu.Lock()
	defer f.mu.Unlock()
	t, clients := &g.suffixTest, g.outcomes.recentStreak(now)
	hasOtherProblem := g.outcomes.domainsFailSince != 0
	if clients.failed < minFailures || hasOtherProblem || !f.sharesUpstream(g) {
		return since, false
	}
	if t.judge(); t.queries == nil && now-t.sent >= int64(attemptTime) && !f.closed {
		f.testSuffix(g, now, o)
	}
	return f.epoch.Add(time.Duration(clients.since)), t.failed > clients.since && !clients.isBurst()
}

// sharesUpstream reports whether an upstream of a group has another suffix, too.
func (f *Forwarder) sharesUpstream(g *group) bool {
	return slices.ContainsFunc(f.groups, func(other *group) bool {
		return other != g && slices.ContainsFunc(other.upstreams, func(u *upstream) bool { return slices.Contains(g.upstreams, u) })
	})
}

func (f *Forwarder) testSuffix(g *group, now int64, o *outbox) {
	t := &g.suffixTest
	t.sent = now
	for i, u := range g.upstreams {
		keys := []queryKey{g.zoneQuery()}
		for _, s := range g.lostNames[i].samples {
			keys = append(keys, s.key)
		}
		for _, key := range keys {
			if key.n > 0 && u.health.loopUntil <= now {
				c := &control{sent: now, isAside: true}
				t.queries = append(t.queries, c)
				f.startControl(c, u, &key, g, o)
			}
		}
	}
}
