package forward

import (
	"cmp"
	"slices"
	"time"
)

// This file finds a suffix that nobody resolves, although its upstreams count as up because they serve other suffixes.
// When its clients have failed in a row, each upstream is asked for the SOA of that suffix, and for names that it has resolved there.

// suffixQuiet ends the problem if no client fails any more. Some upstreams refuse the SOA even when they work.
const suffixQuiet = time.Minute

// suffixTest is the latest test of a group.
type suffixTest struct {
	sent    int64
	queries []*control // nil: they have been judged
	// failsSince is when the clients began to fail, if the last test that has ended got no useful response; otherwise 0.
	failsSince int64
}

// judge takes the results, if all have come.
func (t *suffixTest) judge(clientsFailSince int64) {
	switch {
	case slices.ContainsFunc(t.queries, func(c *control) bool { return c.isUseful }):
		t.queries, t.failsSince = nil, 0
	case t.queries != nil && !slices.ContainsFunc(t.queries, func(c *control) bool { return c.result == controlOpen }):
		t.queries, t.failsSince = nil, cmp.Or(t.failsSince, clientsFailSince)
	}
}

// suffixFailsSince returns since when no name of a group resolves, or zero. It sends the test if that is due.
func (f *Forwarder) suffixFailsSince(g *group) time.Time {
	now := f.now()
	o := f.outboxes.Get().(*outbox)
	defer f.flush(o)
	f.mu.Lock()
	defer f.mu.Unlock()
	t, clients := &g.suffixTest, &g.outcomes
	if clients.lastSuccess >= cmp.Or(t.failsSince, t.sent) || now-clients.lastFailure >= int64(suffixQuiet) {
		t.queries, t.failsSince = nil, 0
	}
	t.judge(clients.streak.since)
	isSuspect := t.failsSince != 0 || clients.recentStreak(now).failed >= minFailures && f.sharesUpstream(g)
	if isSuspect && t.queries == nil && now-t.sent >= int64(attemptTime) && !f.closed {
		f.testSuffix(g, now, o)
	}
	if t.failsSince == 0 {
		return time.Time{}
	}
	return f.epoch.Add(time.Duration(t.failsSince))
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
				c := &control{sent: now}
				t.queries = append(t.queries, c)
				f.startControl(c, u, &key, g, o)
			}
		}
	}
}
