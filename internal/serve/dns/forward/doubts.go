package forward

import (
	"bytes"
	"cmp"
	"hash/maphash"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/wire"
)

// An upstream that responds can still be useless: it refuses this host, or reaches no other server.
// Errors for the names of clients do not show that, because these names may be broken. So after
// such an error, the upstream has to answer a test: the last query that it answered, or else the
// SOA of its zone. The result is only reported. It does not change which upstream gets a query.
// A test alone proves nothing, because some upstreams resolve the names of clients but refuse the
// SOA. It counts after an error for a client, or if the upstream has answered earlier.
//
// An upstream that has failed is up again only with a useful response, to a client or to a test.
// An error is just another way to fail.

// doubts are what speaks against an upstream since its last useful response.
type doubts struct {
	rejected bool   // it has responded with an error
	since    int64  // when it first did
	looped   bool   // a query has come back from it
	verdict  string // its response to both tests, such as REFUSED; "": it has not failed them
	// failedSince is when it began to be silent or late, if it has responded after that; 0: it has not failed.
	failedSince int64
	failure     error  // see [health.failure], from before that response
	wasDown     bool   // its recovery is still to be logged
	response    string // the latest error, such as SERVFAIL
}

// keepFailure lets the failure of an upstream outlast a response, until one is useful. That needs
// a client that has failed or a query that has worked: a test alone proves nothing.
func (u *upstream) keepFailure(now int64) {
	h := &u.health
	if (h.hasFailed(now) || h.isLate()) && (u.hasAnswered || u.home.outcomes.failedLast()) {
		u.doubts.failedSince = cmp.Or(u.doubts.failedSince, u.doubts.provenSince(), h.silentSince, now)
		u.doubts.failure = h.failure
	}
}

// provenSince returns when the errors began, if the tests have confirmed them; otherwise 0.
func (d *doubts) provenSince() int64 {
	if d.verdict == "" {
		return 0
	}
	return d.since
}

// zoneQuery returns the query for the SOA of the suffix. It is empty if the suffix is invalid.
func (g *group) zoneQuery() (key queryKey) {
	var packed [wire.MaxName + 1]byte
	if n, err := dns.PackDomainName(dns.Fqdn(g.suffix), packed[:], 0, nil, false); err == nil {
		key.setName(packed[:n])
		key.setQuestion(dns.TypeSOA, 0)
	}
	return key
}

// shareAsTest makes an answered query of clients the test of the upstreams of its suffix that have failed their tests, and
// never answered. They may never get another one from a client, and may refuse the SOA even when they work.
func (fl *flight) shareAsTest() {
	for _, u := range fl.group.upstreams {
		if u.doubts.verdict != "" && !u.hasAnswered && len(fl.clients) > 0 {
			u.answered.n = copy(u.answered.b[:], fl.key.bytes())
		}
	}
}

// sendTest sends an upstream a query for which no client waits.
func (f *Forwarder) sendTest(u *upstream, key *queryKey, g *group, now int64, o *outbox) {
	fl := f.newFlight(key, maphash.Bytes(f.seed, key.bytes()), g, nil, now, 0)
	fl.order, fl.isTest = append(fl.order, u), true
	f.advance(fl, now, o)
}

// recordRejection notes a response that leaves the question open.
func (f *Forwarder) recordRejection(fl *flight, u *upstream, response string, now int64, o *outbox) {
	again := u.doubts.rejected
	u.doubts.response = response
	if fl.isTest && !again && !u.hasAnswered {
		if response != "SERVFAIL" && !u.home.outcomes.failedLast() { // another upstream serves the clients, so this one may never get a useful query
			u.doubts.failedSince = 0
		}
		return
	}
	if !again {
		u.doubts.since = now
	}
	if u.doubts.rejected = true; !fl.isTest {
		return
	}
	zone := u.home.zoneQuery()
	isZone, isKnown := bytes.Equal(fl.key.bytes(), zone.bytes()), bytes.Equal(fl.key.bytes(), u.answered.bytes())
	switch {
	case isZone && (isKnown || again): // otherwise it has answered a client meanwhile
		if u.doubts.verdict == "" && !u.doubts.looped {
			o.log(func() {
				f.log.Warn("upstream resolves no name", "upstream", u.String(), "response", response, "problem", problem.UpstreamRejects.Code)
			})
		}
		u.doubts.verdict = response
	case isKnown && zone.n > 0:
		f.sendTest(u, &zone, fl.group, now, o)
	}
}
