package forward

import (
	"cmp"
	"hash/maphash"

	"github.com/miekg/dns"
)

// This file sends control queries, and sums up what they have got. outcomes.go says when and why.

// control is one control query.
type control struct {
	sent     int64
	result   controlResult
	isUseful bool // its response would serve a client
	// isAside keeps its fate out of the health of its upstream, and so from the clients of other suffixes.
	isAside bool
}

func (fl *flight) isAside() bool { return fl.control != nil && fl.control.isAside }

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
	if key := u.home.zoneQuery(); key.n > 0 {
		key.setQuestion(dns.TypeSOA, g.outcomes.failedBits&bitEDNS) // a firewall may drop only queries with EDNS
		f.startControl(&c.ring[c.latest], u, &key, g, o)
	}
}

// startControl sends a query whose response only c gets.
func (f *Forwarder) startControl(c *control, u *upstream, key *queryKey, g *group, o *outbox) {
	fl := f.newFlight(key, maphash.Bytes(f.seed, key.bytes()), g, nil, c.sent, 0)
	fl.order, fl.control = append(fl.order, u), c
	f.advance(fl, c.sent, o)
}

// controlSummary is what the recent control queries to an upstream have got.
type controlSummary struct {
	anyPassed                 bool
	relapses                  int
	firstFailure, lastFailure int64 // when they were sent
}

func (c *controls) summary(now int64) (s controlSummary) {
	var previous controlResult
	for i := range c.ring {
		q := c.ring[(c.latest+1+i)%len(c.ring)]
		if q.result == controlOpen || now-q.sent > int64(outcomeWindow) {
			continue
		}
		if q.result == controlPassed {
			s.anyPassed = true
		} else {
			s.firstFailure, s.lastFailure = cmp.Or(s.firstFailure, q.sent), q.sent
		}
		if previous == controlPassed && q.result == controlFailed {
			s.relapses++
		}
		previous = q.result
	}
	return s
}

// unreliable returns the upstreams that answer only at times, and since when all of them do.
// It returns none if the group has a reliable one.
func (g *group) unreliable(now int64) (all []string, since int64) {
	for _, u := range g.upstreams {
		switch s := u.controls.summary(now); {
		case s.relapses >= minRelapses && now-s.lastFailure < int64(controlsQuiet):
			all, since = append(all, u.String()), max(since, s.firstFailure)
		case s.anyPassed:
			return nil, 0
		}
	}
	return all, since
}
