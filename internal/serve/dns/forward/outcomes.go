package forward

import (
	"cmp"
	"errors"
	"hash/crc32"
	"math/bits"
	"slices"
	"time"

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
// Failures in a row, and a new majority of them, are also judged alone, so earlier successes do not delay the problem.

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
	harm              harm
	outageFailsUntil  int64 // until then, queries can fail that came during the latest outage
	refusedSince      int64 // when a client has first failed while all upstreams refused; 0: one has answered since
	lastSuccess       int64
	lastSignal        int64
	failedBits        byte   // of the latest query that has failed
	streak            streak // the failures since lastSuccess
	majority          majority
	domainsFailSince  int64 // 0: the latest look has not found that problem
}

// harm is a time in which queries have failed or needed a second attempt, without a pause of clientsQuiet.
type harm struct {
	since, last int64
	isReported  bool
}

func (h *harm) add(start, now int64) {
	if h.last == 0 || now-h.last >= int64(clientsQuiet) {
		*h = harm{since: start}
	}
	h.last = now
}

// report returns its beginning. Errors from long before control queries failed were those of broken names.
func (h *harm) report(controlsFailSince int64) (since int64) {
	if !h.isReported {
		h.since, h.isReported = max(h.since, controlsFailSince-int64(controlsQuiet)), true
	}
	return h.since
}

// endReport keeps a later report from reaching back into this one.
func (h *harm) endReport(now int64) {
	if h.isReported {
		h.since, h.isReported = now, false
	}
}

// streak counts queries that have failed in a row.
type streak struct {
	tally
	since, until int64 // when the first one began, and when the latest one failed
}

func (s *streak) add(t tally, start, now int64) {
	if s.failed == 0 || start < s.since {
		s.since = start
	}
	s.tally, s.until = s.plus(t), now
}

// isProblem reports whether the failures are more than a burst of broken names.
func (s *streak) isProblem() bool {
	return s.failsInManyDomains() && !s.isBurst()
}

func (s *streak) isBurst() bool { return s.until-s.since < int64(attemptTime) }

// outcome is what the upstreams did with a query.
type outcome uint8

const (
	gotAnswer    outcome = iota // or the clients got a stale response
	gotError                    // such as SERVFAIL
	gotNothing                  // no response in time
	gotTruncated                // and no response over TCP
)

// outcomeWithoutAnswer returns the outcome of a flight that no upstream has answered usefully.
func (fl *flight) outcomeWithoutAnswer() outcome {
	switch {
	case fl.stale != nil:
		return gotAnswer
	case fl.unhelpful != nil || fl.referred:
		return gotError
	case slices.ContainsFunc(fl.attempts, attempt.needsTCP):
		return gotTruncated
	}
	return gotNothing
}

type tally struct {
	forwarded, failed int
	unanswered        int    // of the failed queries
	retried           int    // answered, but only after a timeout
	domains           uint64 // of the failed queries: each has one of the bits
}

func (t tally) plus(u tally) tally {
	return tally{
		forwarded: t.forwarded + u.forwarded, failed: t.failed + u.failed,
		unanswered: t.unanswered + u.unanswered, retried: t.retried + u.retried, domains: t.domains | u.domains,
	}
}

// recent returns the sum of both halves, after it has dropped those that are too old.
func (c *outcomes) recent(now int64) tally {
	switch half := now / int64(outcomeWindow/2); {
	case half == c.half+1:
		c.half, c.previous, c.present = half, c.present, tally{}
	case half > c.half:
		c.half, c.previous, c.present = half, tally{}, tally{}
	}
	return c.present.plus(c.previous)
}

func (t tally) hasManyFailures() bool {
	return t.failed >= minFailures && t.failed*failureShare >= t.forwarded
}

// withRetries counts the clients that have waited for a lost packet as failed. Many have given up by then.
func (t tally) withRetries() tally {
	t.failed += t.retried
	return t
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

// tallyOf returns the tally of a flight that fails.
func (c *outcomes) tallyOf(fl *flight, clients int, got outcome, now int64) tally {
	t := tally{forwarded: clients, failed: clients}
	if got == gotNothing {
		t.unanswered = clients
	}
	if now >= c.outageFailsUntil {
		t.domains = domainBit(fl.key.name())
	}
	return t
}

// recordFailure counts the clients of a flight that get an error.
func (g *group) recordFailure(fl *flight, clients int, got outcome, now int64) {
	c := &g.outcomes
	if g.hasOutage(now) { // an outage says nothing of domains
		c.present.domains, c.previous.domains = 0, 0
		c.streak, c.majority = streak{}, majority{}
		c.outageFailsUntil = now + int64(totalTime)
	}
	if g.isRefusing() {
		c.refusedSince = cmp.Or(c.refusedSince, now)
	}
	t := c.tallyOf(fl, clients, got, now)
	c.present = c.present.plus(t)
	if c.streak = c.recentStreak(now); fl.start >= c.lastSuccess {
		c.streak.add(t, fl.start, now)
	}
	c.majority.addFailure(t, fl.start, now)
	c.lastFailure, c.failedBits = now, fl.key.bits()
	c.harm.add(fl.start, now)
}

// isRefusing reports whether all upstreams are down with an error, as during their restart. Unlike silence, that is no lost packet.
func (g *group) isRefusing() bool {
	return !slices.ContainsFunc(g.upstreams, func(u *upstream) bool {
		return !u.health.down || u.health.failure == nil || errors.Is(u.health.failure, errOnlyMalformed)
	})
}

// endRefusals forgets the failures of a long time of refusals. That outage had a problem of its own, and is over.
func (c *outcomes) endRefusals() {
	if c.refusedSince != 0 && c.lastFailure-c.refusedSince >= int64(attemptTime) {
		c.present, c.previous, c.harm = tally{}, tally{}, harm{}
	}
	c.refusedSince = 0
}

// recentStreak returns the streak, unless its latest failure is too old.
func (c *outcomes) recentStreak(now int64) streak {
	if now-c.lastFailure >= int64(clientsQuiet) {
		return streak{}
	}
	return c.streak
}

// recordOutcome counts clients that get a response or an error, and sends the control queries that are due.
func (f *Forwarder) recordOutcome(fl *flight, clients int, got outcome, now int64, o *outbox) {
	if clients == 0 {
		return
	}
	g := fl.group
	before := g.outcomes.recent(now)
	switch got {
	case gotAnswer:
		if !g.isRefusing() { // otherwise it was a stale response
			g.outcomes.endRefusals()
		}
		g.outcomes.present.forwarded += clients
		g.outcomes.majority.addAnswers(clients)
		g.outcomes.lastSuccess, g.outcomes.streak = now, streak{}
		if now-fl.start >= int64(attemptTime) && len(fl.attempts) > 1 {
			g.outcomes.present.retried++ // only its first client has waited that long
			g.outcomes.harm.add(fl.start, now)
		}
	case gotTruncated: // it has its own problem, and says nothing of domains or of packet loss
		fl.recordStreamFailures(now)
		return
	default:
		g.recordFailure(fl, clients, got, now)
		f.signalFailures(g, now)
	}
	isMixed := before.withRetries().hasManyFailures() && before.failed < before.forwarded // an upstream that is down gets no more queries
	if isMixed && !f.closed {
		for _, u := range g.upstreams {
			f.sendControl(u, g, now, o)
		}
	}
}

// signalFailures asks for a look while all queries of a group fail, at most once a second. A short outage would be over before the next one.
func (f *Forwarder) signalFailures(g *group, now int64) {
	c := &g.outcomes
	if now-c.lastSignal >= int64(time.Second) && (c.streak.failed >= minFailures || g.isDown(now)) {
		c.lastSignal = now
		f.Changed.Set()
	}
}

// failedLast reports whether a client has failed, and none has been served since.
func (c *outcomes) failedLast() bool { return c.lastFailure > c.lastSuccess }

func (u *upstream) seemsToWork() bool {
	return !u.health.down && u.doubts.failedSince == 0 && u.doubts.verdict == "" && !u.doubts.looped
}

// mayWork is also true for an upstream that has just timed out: it may still pass its test.
func (u *upstream) mayWork(now int64) bool {
	h := &u.health
	justTimedOut := h.down && (h.failure == nil || errors.Is(h.failure, errOnlyMalformed)) && h.silence(now) < attemptTime+minPause
	return u.seemsToWork() || justTimedOut
}

func (g *group) hasOutage(now int64) bool {
	return !slices.ContainsFunc(g.upstreams, func(u *upstream) bool { return u.mayWork(now) })
}

func (g *group) hasRespondedSince(at int64) bool {
	return slices.ContainsFunc(g.upstreams, func(u *upstream) bool { return u.health.lastResponse > at })
}

// responding returns the upstreams of which no other problem tells. A problem that lasts does not
// pause while an upstream is tested.
func (g *group) responding(problemLasts bool, now int64) (all []string) {
	for _, u := range g.upstreams {
		if u.seemsToWork() || problemLasts && u.mayWork(now) {
			all = append(all, u.String())
		}
	}
	return all
}

// Failing returns a problem for each suffix whose clients get errors or no addresses, although its upstreams respond.
// It sends the tests that are due.
func (f *Forwarder) Failing(r *Routes) (all []problem.Problem) {
	now := f.now()
	o := f.outboxes.Get().(*outbox)
	defer f.flush(o)
	f.mu.Lock()
	defer f.mu.Unlock()
	overdue := f.overdue(now)
	for _, g := range r.all() {
		all = append(all, f.withoutTCP(g, overdue[g], now, o)...)
		all = append(all, f.failedQueries(g, overdue[g], now)...)
		all = append(all, f.testSamples(g, now, o)...)
	}
	return append(all, f.lostSuffixes(now)...)
}

// overdue returns the flights whose clients have waited for attemptTime. They count before they fail at totalTime.
func (f *Forwarder) overdue(now int64) map[*group][]*flight {
	all := map[*group][]*flight{}
	for fl := f.oldest; fl != nil && now-fl.start >= int64(attemptTime); fl = fl.newer {
		if len(fl.clients) > 0 {
			all[fl.group] = append(all[fl.group], fl)
		}
	}
	return all
}

// failedQueries returns the problem of a group whose upstreams answer only at times, or for few domains.
func (f *Forwarder) failedQueries(g *group, overdue []*flight, now int64) []problem.Problem {
	c := &g.outcomes
	since := c.domainsFailSince
	c.domainsFailSince = 0
	recent, inARow := c.recent(now), c.recentStreak(now)
	for _, fl := range overdue {
		if got := fl.outcomeWithoutAnswer(); got != gotTruncated && fl.start >= c.lastSuccess {
			inARow.add(c.tallyOf(fl, len(fl.clients), got, now), fl.start, now)
		}
	}
	manyFail := recent.hasManyFailures() && now-c.lastFailure < int64(clientsQuiet)
	harmed := recent.withRetries()
	manyHarmed := harmed.hasManyFailures() && now-c.harm.last < int64(clientsQuiet)
	if upstreams, controlsFailSince := g.unreliable(now); manyHarmed && upstreams != nil {
		p := problem.QueriesFail.With(problem.FailedQueries{Upstreams: upstreams, Failed: harmed.failed, Forwarded: harmed.forwarded})
		p.Since = f.epoch.Add(time.Duration(c.harm.report(controlsFailSince)))
		return []problem.Problem{p}
	}
	c.harm.endReport(now)
	mostFail := c.majority.isProblem(now) && g.hasRespondedSince(c.majority.firstFailure)
	upstreams := g.responding(since != 0 || mostFail, now)
	switch {
	case upstreams == nil:
		return nil
	case inARow.isProblem() && g.hasRespondedSince(inARow.since): // otherwise the upstreams are about to count as down
		recent, c.domainsFailSince = inARow.tally, cmp.Or(since, inARow.since)
	case mostFail:
		recent, c.domainsFailSince = c.majority.tally, cmp.Or(since, c.majority.since)
	case manyFail && recent.failsInManyDomains():
		c.domainsFailSince = cmp.Or(since, now)
	default:
		return nil
	}
	p := domainsFail(upstreams, recent)
	p.Since = f.epoch.Add(time.Duration(c.domainsFailSince))
	return []problem.Problem{p}
}

// domainsFail returns that problem, with the words for what most of the failed queries got.
func domainsFail(upstreams []string, t tally) problem.Problem {
	if 2*t.unanswered <= t.failed {
		return problem.DomainsFail.With(problem.FailedQueries{Upstreams: upstreams, Failed: t.failed, Forwarded: t.forwarded})
	}
	return problem.DomainsTimeOut.With(problem.FailedQueries{Upstreams: upstreams, Failed: t.unanswered, Forwarded: t.forwarded})
}
