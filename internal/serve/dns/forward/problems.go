package forward

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"hash/maphash"
	"slices"
	"strings"
	"time"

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

// Problems returns the upstreams that do not work, and whether too many queries wait. Like Stats,
// it sends the tests that are due.
func (f *Forwarder) Problems() []problem.Problem {
	var all []problem.Problem
	row := problem.NoNames
	var silent problem.Upstreams
	var outcomes []string // of each silent upstream
	var failures []error
	anyLate, anyResponds := false, false
	upstreams := f.Stats(nil).Upstreams
	for _, u := range upstreams {
		switch about := (problem.Upstream{Upstream: u.Upstream, Response: u.rejects}); {
		case u.Up:
			row = problem.NoUpstream
		case u.loops:
			all = append(all, problem.UpstreamLoop.With(about))
		case u.rejects != "":
			all = append(all, problem.UpstreamRejects.With(about))
		case isTLSError(u.failure):
			all = append(all, problem.UpstreamTLS.With(problem.UpstreamFailure{Upstream: u.Upstream, Error: u.failure}))
		default:
			anyLate = anyLate || u.isLate
			outcome := "no response in time"
			if u.failure != nil {
				outcome, failures = u.failure.Error(), append(failures, u.failure)
			} else if u.onlyError != "" {
				outcome, anyResponds = "it has responded with "+u.onlyError+", and has answered no query since it failed", true
			}
			silent.Upstreams, outcomes = append(silent.Upstreams, u.Upstream), append(outcomes, u.Upstream+": "+outcome)
		}
	}
	if failures != nil || anyResponds {
		silent.Errors = strings.Join(outcomes, "; ")
		silent.Hint = " (" + silent.Errors + ")"
		switch noneWorks := row.Code == problem.NoNames.Code; {
		case noneWorks && failures != nil:
			row = problem.NoNamesByErrors
		case noneWorks:
			row = problem.NoNamesYet
		case failures != nil:
			row = problem.UpstreamErrors
		default:
			row = problem.UpstreamNotYet
		}
	}
	if silent.Upstreams != nil {
		p := row.With(silent)
		if anyLate && p.Code == problem.NoNames.Code {
			p.Title = "names outside the cluster resolve slowly or not at all on {host}"
		}
		if len(failures) == len(silent.Upstreams) { // none of them is just slow
			p = p.AfterConnect(failures[len(failures)-1])
		}
		all = append(all, p.InManner(strings.Join(silent.Upstreams, " ")))
	}
	for i := range all {
		all[i].Clients = row.Clients // without an upstream that works, each of them keeps names from resolving
		all[i].Since = f.allFailSince(upstreams)
	}
	return append(f.raised.Problems(), all...)
}

// Unresolved returns a problem for each suffix for which no upstream works, while one does for another
// suffix. If none works at all, [Forwarder.Problems] says so. It sends the tests that are due.
func (f *Forwarder) Unresolved(r *Routes) (all []problem.Problem) {
	groups := r.all()
	if len(groups) < 2 {
		return nil
	}
	byName := map[string]UpstreamStats{}
	for _, u := range f.Stats(nil).Upstreams {
		byName[u.Upstream] = u
	}
	anyUp := false
	for _, g := range groups {
		suffix := problem.Suffix{Names: "names below " + g.suffix}
		if g.suffix == "" {
			suffix.Names = "most names outside the cluster"
		}
		var upstreams []UpstreamStats
		for _, u := range g.upstreams {
			suffix.Upstreams, upstreams = append(suffix.Upstreams, u.String()), append(upstreams, byName[u.String()])
		}
		add := func(row problem.Typed[problem.Suffix], since time.Time) {
			p := row.With(suffix).InManner(strings.Join(suffix.Upstreams, " "))
			p.Since = since
			all = append(all, p)
		}
		if !slices.ContainsFunc(upstreams, func(u UpstreamStats) bool { return u.Up }) {
			add(problem.NoNamesBelow, f.allFailSince(upstreams))
			continue
		}
		anyUp = true
		if since, fails := f.suffixFailsSince(g); fails {
			add(problem.SuffixFails, since)
		}
	}
	if !anyUp {
		return nil
	}
	return all
}

// allFailSince returns when the last of some upstreams began to fail. It is zero if that is unknown, or one is up.
func (f *Forwarder) allFailSince(upstreams []UpstreamStats) time.Time {
	var latest int64
	for _, u := range upstreams {
		if u.failsSince == 0 {
			return time.Time{}
		}
		latest = max(latest, u.failsSince)
	}
	return f.epoch.Add(time.Duration(latest))
}

// isTLSError reports whether the upstream was reached, but has a wrong certificate or no TLS.
func isTLSError(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, noTLS := errors.AsType[tls.RecordHeaderError](err)
	return untrusted || noTLS
}
