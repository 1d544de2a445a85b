package forward

import (
	"hash/maphash"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/lib/window"
)

// Errors for clients do not show what is to blame, because their names may be broken. So while
// clients get errors, the upstreams get control queries for the SOA of the suffix, which no client
// has chosen.

const (
	// controlInterval is the least time between two control queries. One that has no useful response
	// until the next one has failed, so they are counted in the order of sending.
	controlInterval = 500 * time.Millisecond
	controlsQuiet   = 15 * time.Second
)

// controlsAlternate is for an upstream that answers only at times. A single outage is one run.
var controlsAlternate = window.Rule{Runs: 2, Quiet: controlsQuiet, Span: outcomeWindow}

// control counts the control queries that one upstream gets for one suffix.
type control struct {
	results   window.Window
	hasPassed bool // the latest one, which is not counted yet
	isSent    bool // there is such a query
}

// isAside reports whether the fate of a flight stays out of the health of its upstream. A control
// query for one suffix must not take the upstream from the clients of another.
func (fl *flight) isAside() bool { return fl.control != nil && fl.group.sharesUpstream }

// sendControls counts the latest control queries of a group and sends the next ones, if they are due.
func (f *Forwarder) sendControls(g *group, now int64, o *outbox) {
	if now-g.lastControls < int64(controlInterval) || !g.outcomes.some.IsOpen() || f.closed {
		return
	}
	// Without any answer, an upstream that has only this suffix counts as down, and gets no more queries.
	isUnexplained := g.sharesUpstream || isRecent(g.outcomes.lastSuccess, now, outcomeWindow)
	if !isUnexplained || !g.outcomes.some.Read(someFail, f.timeOf(now)).IsFault {
		return
	}
	sent, key := f.timeOf(g.lastControls), g.zoneQuery()
	if g.lastControls = now; key.n == 0 {
		return
	}
	key.setQuestion(dns.TypeSOA, g.outcomes.failedBits&bitEDNS) // a firewall may drop only queries with EDNS
	for i, u := range g.upstreams {
		c := &g.controls[i]
		if c.hasPassed {
			c.results.Good(controlsAlternate, 1, sent)
		} else if c.isSent {
			c.results.Bad(controlsAlternate, 1, sent, sent)
		}
		if c.isSent, c.hasPassed = true, false; u.health.loopUntil <= now {
			fl := f.newFlight(&key, maphash.Bytes(f.seed, key.bytes()), g, nil, now, 0)
			fl.order, fl.control = append(fl.order, u), c
			f.advance(fl, now, o)
		}
	}
}

// recordControl takes the response to a control query.
func (fl *flight) recordControl(r *response) {
	if fl.start == fl.group.lastControls {
		fl.control.hasPassed = !r.isReferral() && !isUnhelpful(r.rcode)
	}
}
