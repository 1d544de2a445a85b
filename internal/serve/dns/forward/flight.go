package forward

import (
	"time"

	"github.com/miekg/dns"
)

const (
	// staleAfter is how long clients wait before they get a stale response, if there is one (RFC 8767 §5, client
	// response timer).
	staleAfter = 1800 * time.Millisecond

	// maxAttempts is how often a query is sent.
	maxAttempts = 8
)

// flight is one query on its way to the upstreams, with all clients that wait for the response. The forwarder's lock
// guards it. Its memory is reused; each use has its own generation.
type flight struct {
	control    *control // gets the result; nil: it is no control query
	key        queryKey
	hash       uint64
	generation uint32
	// older and newer are its neighbors in the order in which flights began.
	older, newer *flight
	group        *group
	cache        *cache // where the response goes; nil: nowhere
	order        []*upstream
	position     int // in order, of the next upstream
	attempts     []attempt
	clients      []Client
	places       int // how many count towards MaxWaiting
	// start is when the flight began, due when next must be called again.
	start, due  int64
	hedgeAfter  int64 // no second upstream before this time
	stale       *cacheEntry
	servedStale bool // the clients got the stale response
	referred    bool // an upstream only named other servers
	isTest      bool // see sendTest
	// unhelpful is a copy of the first response that leaves the question open.
	unhelpful *response
	// loopProbe is the upstream that is checked for a loop; nil in an ordinary flight.
	loopProbe *upstream
}

// attempt is one packet of a flight.
type attempt struct {
	to          *upstream
	sent        int64
	random      uint64 // chooses the case of the letters
	stream      bool   // over TCP or TLS
	done        bool   // answered or failed
	timedOut    bool   // a late response is still used
	withoutEDNS bool   // sent again without EDNS
	malformed   bool   // a response could not be read; it may have been forged
}

// timeout returns the nanoseconds that an attempt may take.
func (fl *flight) timeout() int64 {
	return int64(min(attemptTime, totalTime/time.Duration(max(len(fl.order), 1))))
}

// next returns the upstream that the query goes to now, nil for none, and whether the flight has failed. It calls
// timedOut once for each attempt whose time is up. It sets due to the time when it must be called again.
func (fl *flight) next(now int64, timedOut func(*attempt)) (u *upstream, over bool) {
	end := fl.start + int64(totalTime)
	if now >= end {
		for i := range fl.attempts {
			if a := &fl.attempts[i]; !a.done && !a.timedOut && now-a.sent >= fl.timeout() {
				a.timedOut = true
				timedOut(a)
			}
		}
		return nil, true
	}
	fl.due = end
	if fl.stale != nil && !fl.servedStale {
		fl.due = min(fl.due, fl.start+int64(staleAfter))
	}
	var last *attempt // the latest that may still be answered in time
	for i := range fl.attempts {
		a := &fl.attempts[i]
		switch end := a.sent + fl.timeout(); {
		case a.done || a.timedOut:
		case now >= end:
			a.timedOut = true
			timedOut(a)
		default:
			fl.due = min(fl.due, end)
			last = a
		}
	}
	for fl.loopProbe == nil && fl.position < len(fl.order) && fl.order[fl.position].health.loopUntil > now {
		fl.position++
	}
	if fl.position == len(fl.order) || len(fl.attempts) == maxAttempts {
		if u := fl.onlySilent(); last == nil && u != nil {
			fl.due = min(fl.due, now+fl.timeout())
			return u, false
		}
		return nil, last == nil
	}
	next := fl.order[fl.position]
	switch {
	case last == nil:
	case last.to == next: // only the timeout shows that a packet was lost
		return nil, false
	default:
		// Query the next upstream as well when the last one takes longer than usual. The hedge budget limits this,
		// unless the last one seems to be silent.
		expected := int64(last.to.health.expectedTime())
		at := max(fl.hedgeAfter, last.sent+expected)
		if now >= at && last.to.health.condition(maxExpected, now) < suspect && !fl.group.takeHedgeToken() {
			fl.hedgeAfter = now + expected
			at = fl.hedgeAfter
		}
		if now < at {
			fl.due = min(fl.due, at)
			return nil, false
		}
	}
	fl.position++
	fl.due = min(fl.due, now+fl.timeout())
	if fl.position < len(fl.order) && fl.order[fl.position] != next {
		fl.due = min(fl.due, max(fl.hedgeAfter, now+int64(next.health.expectedTime())))
	}
	return next, false
}

// onlySilent returns the upstream that was silent, if all others returned errors: a packet may have been lost, so it
// is worth another attempt. It returns nil after that.
func (fl *flight) onlySilent() (u *upstream) {
	if fl.unhelpful != nil || len(fl.attempts) < 2 || len(fl.attempts) == maxAttempts {
		return nil
	}
	for i := range fl.attempts {
		if a := &fl.attempts[i]; !a.done {
			if u != nil {
				return nil
			}
			u = a.to
		}
	}
	return u
}

// isUnhelpful reports whether a code leaves the question open, so that another upstream may know more. For the health
// of the upstream it is a response like any other: otherwise a client that asks for a broken zone could turn all
// clients away from the upstream that knows the internal names.
func isUnhelpful(rcode int) bool {
	return rcode == dns.RcodeServerFailure || rcode == dns.RcodeRefused || rcode == dns.RcodeNotImplemented
}
