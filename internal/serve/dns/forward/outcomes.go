package forward

import (
	"hash/crc32"
	"hash/maphash"
	"math/bits"
	"slices"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
)

// This file judges upstreams by what clients have got. An upstream that loses every second query
// is never down for long, but half of the clients fail.
//
// Errors for clients do not show who is to blame, because their names may be broken. So while clients
// get errors, the upstreams get control queries for the SOA of their zone, which no client has chosen.
// An upstream is unreliable if these queries alternate between success and failure.
//
// An upstream that has lost its own way out passes them from its cache. Then most queries fail, in many domains.

const (
	// outcomeWindow is the age of the oldest outcome or control query that counts.
	outcomeWindow = 30 * time.Second
	// Control queries begin when minFailures queries have failed, and one of failureShare.
	minFailures, failureShare = 5, 20
	// controlInterval is the least time between two control queries to an upstream.
	controlInterval = 500 * time.Millisecond
	// minRelapses is how often a control query has to fail after one that has worked. A single outage has one relapse.
	minRelapses = 2
	// minDomains is in how many domains queries have to fail, if the control queries work.
	minDomains = 5
	// The problem ends when no client has failed for clientsQuiet, or no control query for controlsQuiet.
	clientsQuiet, controlsQuiet = 5 * time.Second, 15 * time.Second
)

// outcomes counts the recent queries of clients to a group, in two halves of outcomeWindow.
type outcomes struct {
	half              int64 // the number of the present half
	present, previous tally
	lastFailure       int64
	outageFailsUntil  int64 // until then, queries can fail that came during the latest outage
}

type tally struct {
	forwarded, failed int
	domains           uint64 // of the failed queries: each has one of the bits
}

// recent returns the sum of both halves, after it has dropped those that are too old.
func (c *outcomes) recent(now int64) tally {
	switch half := now / int64(outcomeWindow/2); {
	case half == c.half+1:
		c.half, c.previous, c.present = half, c.present, tally{}
	case half > c.half:
		c.half, c.previous, c.present = half, tally{}, tally{}
	}
	return tally{c.present.forwarded + c.previous.forwarded, c.present.failed + c.previous.failed, c.present.domains | c.previous.domains}
}

func (t tally) hasManyFailures() bool {
	return t.failed >= minFailures && t.failed*failureShare >= t.forwarded
}

func (t tally) failsInManyDomains() bool {
	return 2*t.failed > t.forwarded && bits.OnesCount64(t.domains) >= minDomains
}

// domainBit returns a bit for the last two labels of a name in wire form. It is 0 for reverse names,
// and for those with one label: many of them fail everywhere.
func domainBit(name []byte) uint64 {
	domain, top := -1, 0
	for next := 1 + int(name[0]); next < len(name) && name[next] != 0; next += 1 + int(name[next]) {
		domain, top = top, next
	}
	if domain < 0 || string(name[top:]) == "\x04arpa\x00" {
		return 0
	}
	return 1 << (crc32.ChecksumIEEE(name[domain:]) % 64)
}

// recordOutcome counts clients that get a response or an error, and sends the control queries that are due.
func (f *Forwarder) recordOutcome(g *group, key *queryKey, clients int, failed bool, now int64, o *outbox) {
	if clients == 0 {
		return
	}
	before := g.outcomes.recent(now)
	g.outcomes.present.forwarded += clients
	if failed {
		g.outcomes.present.failed += clients
		if !slices.ContainsFunc(g.upstreams, (*upstream).seemsToWork) { // an outage says nothing of domains
			g.outcomes.present.domains, g.outcomes.previous.domains = 0, 0
			g.outcomes.outageFailsUntil = now + int64(totalTime)
		} else if now >= g.outcomes.outageFailsUntil {
			g.outcomes.present.domains |= domainBit(key.name())
		}
		g.outcomes.lastFailure = now
	}
	isMixed := before.hasManyFailures() && before.failed < before.forwarded // an upstream that is down gets no more queries
	if isMixed && !f.closed {
		for _, u := range g.upstreams {
			f.sendControl(u, g, now, o)
		}
	}
}

// control is one control query.
type control struct {
	sent   int64
	result controlResult
}

type controlResult uint8

const (
	controlOpen controlResult = iota
	controlPassed
	controlFailed
)

// resultOfControl judges a response. REFUSED passes: some upstreams resolve the names of clients, but not their zone.
func resultOfControl(rcode int) controlResult {
	if rcode == dns.RcodeServerFailure {
		return controlFailed
	}
	return controlPassed
}

// controls has the latest control queries to an upstream. They are in the order of sending, because failures take longer.
type controls struct {
	ring   [outcomeWindow / controlInterval]control
	latest int
}

// sendControl sends an upstream a control query, if one is due.
func (f *Forwarder) sendControl(u *upstream, g *group, now int64, o *outbox) {
	c := &u.controls
	if now-c.ring[c.latest].sent < int64(controlInterval) || u.health.loopUntil > now {
		return
	}
	c.latest = (c.latest + 1) % len(c.ring)
	c.ring[c.latest] = control{sent: now}
	if key := u.zoneQuery(); key.n > 0 {
		fl := f.newFlight(&key, maphash.Bytes(f.seed, key.bytes()), g, nil, now, 0)
		fl.order, fl.control = append(fl.order, u), &c.ring[c.latest]
		f.advance(fl, now, o)
	}
}

// judge reports whether the upstream has answered a recent control query, and whether it does so only at times.
func (c *controls) judge(now int64) (answers, atTimes bool) {
	var previous controlResult
	var lastFailure int64
	relapses := 0
	for i := range c.ring {
		q := c.ring[(c.latest+1+i)%len(c.ring)]
		if q.result == controlOpen || now-q.sent > int64(outcomeWindow) {
			continue
		}
		if q.result == controlPassed {
			answers = true
		} else {
			lastFailure = q.sent
		}
		if previous == controlPassed && q.result == controlFailed {
			relapses++
		}
		previous = q.result
	}
	return answers, relapses >= minRelapses && now-lastFailure < int64(controlsQuiet)
}

// unreliable returns the upstreams that answer only at times, unless the group has a reliable one.
func (g *group) unreliable(now int64) (all []string) {
	for _, u := range g.upstreams {
		switch answers, atTimes := u.controls.judge(now); {
		case atTimes:
			all = append(all, u.String())
		case answers:
			return nil
		}
	}
	return all
}

func (u *upstream) seemsToWork() bool {
	return !u.health.down && u.doubts.verdict == "" && !u.doubts.looped
}

// responding returns the upstreams of which no other problem tells.
func (g *group) responding() (all []string) {
	for _, u := range g.upstreams {
		if u.seemsToWork() {
			all = append(all, u.String())
		}
	}
	return all
}

// Failing returns a problem for each suffix whose clients get errors although its upstreams respond.
func (f *Forwarder) Failing(r *Routes) (all []problem.Problem) {
	now := f.now()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, g := range r.all() {
		all = append(all, g.withoutTCP(now)...)
		recent := g.outcomes.recent(now)
		if !recent.hasManyFailures() || now-g.outcomes.lastFailure >= int64(clientsQuiet) {
			continue
		}
		if upstreams := g.unreliable(now); upstreams != nil {
			all = append(all, problem.QueriesFail.With(problem.FailedQueries{Upstreams: upstreams, Failed: recent.failed, Forwarded: recent.forwarded}))
		} else if upstreams := g.responding(); upstreams != nil && recent.failsInManyDomains() {
			all = append(all, problem.DomainsFail.With(problem.FailedQueries{Upstreams: upstreams, Failed: recent.failed, Forwarded: recent.forwarded}))
		}
	}
	return all
}
