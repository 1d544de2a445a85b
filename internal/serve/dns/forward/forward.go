package forward

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"hash/maphash"
	"log/slog"
	"sync"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/histogram"
	"murakumo/internal/lib/loglimit"
	"murakumo/internal/lib/wake"
	"murakumo/internal/lib/window"
	"murakumo/internal/serve/dns/wire"
)

const (
	// maxWaiting is how many queries wait for upstreams at a time; each takes a kilobyte. At 100 ms a query this is
	// 40,000 a second.
	maxWaiting = 4096

	// evictAfter is how long a query may wait before a new one takes its place when all places are taken, like
	// unbound's jostle-timeout. Queries that an upstream answers sooner are safe up to 20,000 new ones a second. A
	// limit per client would not help: source addresses can be forged.
	evictAfter = 200 * time.Millisecond

	// minScanInterval is the least time between two scans of all flights.
	minScanInterval = 5 * time.Millisecond

	// lowerCaseTime is how long an upstream that changes the case of names gets them in lower case.
	lowerCaseTime = time.Hour

	// withoutEDNSTime is how long an upstream that does not support EDNS is queried without it. Clients get no DNSSEC
	// records from it meanwhile, so this is short: the upstream may be upgraded.
	withoutEDNSTime = 15 * time.Minute

	// minKnownQueryInterval is the least time between two queries that check whether an upstream is still down.
	minKnownQueryInterval = 20 * time.Millisecond

	// maxSpareClients is the capacity from which a list of clients is not reused.
	maxSpareClients = 16

	// sweepInterval is the time between two searches for old sockets.
	sweepInterval = time.Second
)

// Forwarder sends queries to upstreams. Identical queries in flight are sent once. It lives as long as the server; a
// reload only replaces the routes.
//
// Callers never wait. Forward notes the query and sends it. The goroutine that reads the upstream's socket sends the
// response to the clients.
type Forwarder struct {
	// MaxWaiting is the most queries that wait at a time. It may be changed before Run, by tests.
	MaxWaiting int
	// Follow gets a response that ends with a CNAME. It returns the response for the client, or nil if c.To gets that later.
	// nil: clients get the CNAME alone. It may be set before Run. It must not block and must not keep c.
	Follow func(c *Client, response []byte) []byte
	// Changed is set when a problem that harms clients may have begun. It may be nil, or be given before Run.
	Changed wake.Signal

	log    *slog.Logger
	spawn  func(func()) // starts a goroutine that the server waits for
	epoch  time.Time
	ctx    context.Context // of connections, which outlive a query; done with close
	cancel context.CancelFunc
	seed   maphash.Seed
	// roots sign the certificates of upstreams; nil: those that the system trusts.
	roots *x509.CertPool
	// sendHook replaces the network in tests.
	sendHook func(*outgoing) error
	sockets  *sockets
	random   random

	mu        sync.Mutex // guards what follows, all flights and groups, and the health of upstreams
	flights   map[uint64]*flight
	oldest    *flight // of all flights
	newest    *flight
	free      []*flight
	waiting   int
	running   bool
	closed    bool
	wakeAt    int64 // when the timer of Run expires; 0: it is not set
	upstreams map[config.Resolver]*upstream
	former    []*formerSuffix
	groups    []*group           // of the latest routes
	probes    map[string]*flight // queries that search for loops, by name

	durations histogram.Histogram // see Stats
	wake      chan struct{}       // Run must set its timer again
	outboxes  sync.Pool
	fullLimit loglimit.Limit
	raised    problem.Set
}

// upstream is a DNS server that queries are forwarded to.
type upstream struct {
	config.Resolver // without the suffix
	health          health
	doubts          doubts
	condition       condition // when the upstreams were ordered last
	home            *group    // one of the groups that it belongs to
	answered        queryKey  // the last query that it answered; empty: none
	hasAnswered     bool      // answered is not only the query that test has chosen
	mustRespond     bool      // it came while no upstream of its suffix was up, so it is not up before its first response
	udp             *pool     // nil: only over TLS
	stream          *stream
	sessions        tls.ClientSessionCache // for resumption
	loop            loopSchedule
	// Until these times it gets names in lower case, and queries without EDNS.
	lowerCaseUntil, withoutEDNSUntil int64
	lastKnownQuery                   int64 // when probeKnownQuery queried it last; 0: never
	logLimit                         loglimit.Limit
	// streams counts the queries that have needed TCP, and lastStream is when it last responded there.
	streams    window.Window
	lastStream int64
}

// New returns a forwarder. spawn starts a goroutine; the caller waits for these after Run.
func New(log *slog.Logger, spawn func(func())) *Forwarder {
	f := &Forwarder{
		MaxWaiting: maxWaiting,
		log:        log, spawn: spawn, epoch: time.Now().Add(-time.Second), seed: maphash.MakeSeed(),
		flights: map[uint64]*flight{}, upstreams: map[config.Resolver]*upstream{}, probes: map[string]*flight{},
		wake: make(chan struct{}, 1),
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.outboxes.New = func() any { return new(outbox) }
	f.sockets = newSockets(f)
	return f
}

// now returns the nanoseconds since a second before New, so it is never 0.
func (f *Forwarder) now() int64 { return int64(time.Since(f.epoch)) }

// timeOf returns the time of a result of now.
func (f *Forwarder) timeOf(ns int64) time.Time { return f.epoch.Add(time.Duration(ns)) }

// Cached returns the response to a query from the cache, in buf when it fits. It returns nil when the query has to be
// forwarded.
func (f *Forwarder) Cached(q *Query, buf []byte) []byte {
	if q.cache == nil {
		return nil
	}
	now := f.now()
	key := q.key.forCache()
	e, age := q.cache.get(&key, q.group, now)
	switch {
	case e == nil:
		return nil
	case age >= e.lifetime:
		q.stale = e
		return nil
	case e.isOpen() && f.Follow != nil:
		q.found = e // Forward continues there, without the upstream
		return nil
	}
	return q.compose(buf, &e.response, uint32(age/int64(time.Second)), false, nil)
}

// Forward sends a query to an upstream. It returns nil when q.To gets the response later. If there is a response
// already, such as SERVFAIL when too many queries wait, it returns that, in buf when it fits. It never blocks and
// keeps nothing of q but a copy of the client.
func (f *Forwarder) Forward(q *Query, buf []byte) []byte {
	if e := q.found; e != nil {
		return f.finish(&q.Client, q.compose(buf, &e.response, uint32((f.now()-e.received)/int64(time.Second)), false, nil))
	}
	o := f.outboxes.Get().(*outbox)
	reason := f.enqueue(q, f.now(), o)
	f.flush(o)
	switch {
	case reason == nil:
		return nil
	case q.stale != nil && reason != errLoop:
		return f.finish(&q.Client, q.compose(buf, &q.stale.response, 0, true, q.stale.reason()))
	}
	var r response
	r.setError(&q.key, dns.RcodeServerFailure)
	return q.compose(buf, &r, 0, false, reason)
}

// finish returns what the client gets now, nil if it gets the response later.
func (f *Forwarder) finish(c *Client, response []byte) []byte {
	if !c.open || f.Follow == nil {
		return response
	}
	return f.Follow(c, response)
}

// enqueue adds the client to a flight, or begins one. If that is impossible, it returns the reason.
func (f *Forwarder) enqueue(q *Query, now int64, o *outbox) *wire.ExtendedError {
	g := q.group
	q.since = now
	hash := maphash.Bytes(f.seed, q.key.bytes())
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return errNoUpstream
	}
	if len(f.probes) > 0 {
		if fl := f.probes[string(q.key.name())]; fl != nil {
			f.loopFound(fl, now, o)
			return errLoop
		}
	}
	if f.waiting >= f.MaxWaiting {
		if f.fullLimit.Allow() {
			waiting, client, name := f.MaxWaiting, q.From.Addr(), q.key.text()
			o.log(func() {
				f.raised.Raise(problem.DNSOverload.With(problem.Detail{Detail: errFull.Text}))
				f.log.Warn("too many queries wait for upstreams; those that have waited longest get SERVFAIL",
					"waiting", waiting, "client", client, "name", name, "problem", problem.DNSOverload.Code)
			})
		}
		if !f.evictOldest(now, o) {
			return errFull
		}
	}
	f.probeLoopOfClient(q, g, now, o)
	if fl := f.flights[hash]; fl != nil && fl.group == g && bytes.Equal(fl.key.bytes(), q.key.bytes()) {
		fl.clients = append(fl.clients, q.Client)
		fl.places++
		f.waiting++
		if fl.servedStale { // this client need not wait either
			if stale := fl.stale; stale != nil {
				clients := []Client{fl.clients[len(fl.clients)-1]}
				fl.clients = fl.clients[:len(fl.clients)-1]
				o.deliveries = append(o.deliveries, delivery{clients: clients, response: &stale.response, stale: true, reason: stale.reason()})
			}
		}
		return nil
	}
	fl := f.newFlight(&q.key, hash, g, q.cache, now, 1)
	f.flights[hash] = fl
	fl.stale = q.stale
	var probes []*upstream
	fl.order, probes = g.order(fl.order, nil, now)
	for _, u := range g.upstreams {
		if u.condition == failed && !u.health.down {
			f.timedOut(fl, u, u.health.silentSince, timeoutError(attemptTime), now, o)
		}
	}
	for _, u := range fl.order {
		if u.health.down && !bytes.Equal(fl.key.bytes(), u.answered.bytes()) {
			f.probeKnownQuery(u, g, now, o)
		}
	}
	if len(fl.order) == 0 {
		f.recordOutcome(fl, 1, fl.stale != nil, now, o)
		f.endFlight(fl)
		if g.allLoop() {
			return errLoop
		}
		return errNoUpstream
	}
	fl.clients = append(fl.clients, q.Client)
	f.advance(fl, now, o)
	for _, u := range probes { // no client waits for these; they only show whether the upstream responds
		probe := f.newFlight(&q.key, hash, g, q.cache, now, 0)
		probe.order = append(probe.order, u)
		f.advance(probe, now, o)
	}
	return nil
}

// evictOldest ends the query that has waited longest, to make room for another. It reports whether there is room.
func (f *Forwarder) evictOldest(now int64, o *outbox) bool {
	fl := f.oldest
	for fl != nil && fl.places == 0 {
		fl = fl.newer
	}
	if fl == nil || now-fl.start < int64(evictAfter) {
		return false
	}
	f.fail(fl, errFull, now, o)
	return true
}

// newFlight returns a flight that takes a number of places.
func (f *Forwarder) newFlight(key *queryKey, hash uint64, g *group, c *cache, now int64, places int) *flight {
	var fl *flight
	if n := len(f.free); n > 0 {
		fl, f.free = f.free[n-1], f.free[:n-1]
	} else {
		fl = new(flight)
	}
	fl.key.n = copy(fl.key.b[:], key.bytes())
	fl.hash, fl.group, fl.cache, fl.start, fl.places = hash, g, c, now, places
	if fl.older = f.newest; fl.older != nil {
		fl.older.newer = fl
	} else {
		f.oldest = fl
	}
	f.newest = fl
	f.waiting += places
	g.hedgeTokens = min(g.hedgeTokens+hedgeShare, maxHedgeTokens)
	return fl
}

// endFlight removes a flight and returns its clients. The memory of the flight is reused.
func (f *Forwarder) endFlight(fl *flight) []Client {
	if f.flights[fl.hash] == fl {
		delete(f.flights, fl.hash)
	}
	if fl.loopProbe != nil {
		delete(f.probes, string(fl.key.name()))
	}
	if fl.older != nil {
		fl.older.newer = fl.newer
	} else {
		f.oldest = fl.newer
	}
	if fl.newer != nil {
		fl.newer.older = fl.older
	} else {
		f.newest = fl.older
	}
	f.waiting -= fl.places
	clients := fl.clients
	clear(fl.order)
	clear(fl.attempts)
	*fl = flight{key: fl.key, generation: fl.generation + 1, order: fl.order[:0], attempts: fl.attempts[:0]}
	f.free = append(f.free, fl)
	return clients
}

// advance sends what a flight has to send now. It ends a flight that no upstream can answer.
func (f *Forwarder) advance(fl *flight, now int64, o *outbox) {
	for {
		u, over := fl.next(now, func(a *attempt) {
			err := timeoutError(time.Duration(fl.timeout()))
			if a.malformed {
				err = errOnlyMalformed
			}
			if a.needsTCP() || fl.isAside() { // it is not down: it has responded over UDP, or for other suffixes
				f.logFailure(fl, a.to, err, o)
				return
			}
			f.timedOut(fl, a.to, a.sent, err, now, o)
		})
		if over {
			f.fail(fl, errNoUpstream, now, o)
			return
		}
		if u == nil {
			break
		}
		f.send(fl, u, now, o)
	}
	if fl.stale != nil && !fl.servedStale && now-fl.start >= int64(staleAfter) {
		fl.servedStale = true
		o.deliveries = append(o.deliveries, delivery{clients: fl.clients, response: &fl.stale.response, stale: true, reason: fl.stale.reason()})
		fl.clients = nil
	}
	if f.wakeAt == 0 || fl.due < f.wakeAt {
		f.wakeRun()
	}
}

// wakeRun makes Run set its timer again.
func (f *Forwarder) wakeRun() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// fail ends a flight that no upstream has answered usefully. The clients get a stale response, else an upstream's
// error, else SERVFAIL with this reason.
func (f *Forwarder) fail(fl *flight, reason *wire.ExtendedError, now int64, o *outbox) {
	d := delivery{response: fl.unhelpful}
	switch {
	case fl.stale != nil:
		d.response, d.stale, d.reason = &fl.stale.response, true, fl.stale.reason()
	case d.response == nil:
		d.response, d.reason = new(response), reason
		if fl.group.allLoop() {
			d.reason = errLoop
		} else if fl.referred {
			d.reason = errOnlyReferrals
		}
		d.response.setError(&fl.key, dns.RcodeServerFailure)
	}
	if len(fl.clients) > 1 && fl.unhelpful == nil {
		for _, u := range fl.group.upstreams { // one of the clients may be the upstream, with our own query
			f.probeLoop(u, fl.group, now, o)
		}
	}
	if fl.unhelpful != nil {
		f.recordFormer(fl, fl.unhelpful, now)
	}
	f.recordOutcome(fl, len(fl.clients), fl.stale != nil, now, o)
	d.clients = f.endFlight(fl)
	o.deliveries = append(o.deliveries, d)
}

// send sends a flight's query to an upstream.
func (f *Forwarder) send(fl *flight, u *upstream, now int64, o *outbox) {
	if len(fl.attempts) == maxAttempts {
		return
	}
	var random uint64
	if u.lowerCaseUntil <= now {
		random = f.random.uint64()
	}
	fl.attempts = append(fl.attempts, attempt{to: u, sent: now, random: random, stream: u.udp == nil})
	if !fl.isAside() {
		u.health.recordQuery(now)
	}
	f.pack(fl, len(fl.attempts)-1, now, o)
}

// pack puts the packet of attempt i into the outbox.
func (f *Forwarder) pack(fl *flight, i int, now int64, o *outbox) {
	a := &fl.attempts[i]
	if n := len(o.packets); n < cap(o.packets) {
		o.packets = o.packets[:n+1]
	} else {
		o.packets = append(o.packets, outgoing{})
	}
	p := &o.packets[len(o.packets)-1]
	p.attemptRef, p.to, p.stream, p.at = attemptRef{flight: fl, generation: fl.generation, index: uint8(i), isAside: fl.isAside()}, a.to, a.stream, now
	p.size = len(appendQuery(p.packet[:0], &fl.key, randomSpelling(fl.key.name(), a.random), a.withoutEDNS || a.to.withoutEDNSUntil > now))
}

// recordFailure notes that an upstream did not respond. It reports whether the upstream counts as down only since
// now.
func (f *Forwarder) recordFailure(fl *flight, u *upstream, sent int64, err error, now int64, o *outbox) (news bool) {
	if news = u.health.recordFailure(sent, now); news || fl.places > 0 { // what only tests it goes on for as long as it is down
		f.logFailure(fl, u, err, o)
	}
	return news
}

// timedOut notes that an upstream has not responded in time. The reason may be the name: its own servers are dead,
// and the upstream waits for them. So the upstream gets another query, too.
func (f *Forwarder) timedOut(fl *flight, u *upstream, sent int64, err error, now int64, o *outbox) {
	if u.health.failure = nil; errors.Is(err, errOnlyMalformed) {
		u.health.failure = err
	}
	if f.recordFailure(fl, u, sent, err, now, o) {
		f.probeKnownQuery(u, fl.group, now, o)
	}
}

// probeKnownQuery sends an upstream that counts as down the last query that it answered. Otherwise a client that
// keeps asking for a dead name would turn all clients away from the upstream. These queries do not count towards
// MaxWaiting, so their rate is limited.
func (f *Forwarder) probeKnownQuery(u *upstream, g *group, now int64, o *outbox) {
	if u.answered.n == 0 || f.closed || u.lastKnownQuery != 0 && now-u.lastKnownQuery < int64(minKnownQueryInterval) {
		return
	}
	u.lastKnownQuery = now
	for range g.testCopies(u, now) {
		f.sendTest(u, &u.answered, g, now, o)
	}
}

// logFailure logs that an upstream has failed, at most once a second.
func (f *Forwarder) logFailure(fl *flight, u *upstream, err error, o *outbox) {
	if !u.logLimit.Allow() {
		return
	}
	attrs := []any{"upstream", u.String(), "error", err}
	if fl.loopProbe == nil { // else the name is random
		attrs = append(attrs, "name", fl.key.text(), "type", dns.Type(fl.key.qtype()).String())
	}
	o.log(func() { f.log.Warn("upstream failed", attrs...) })
}

// attemptFailed notes an attempt that got no response because of an error.
func (f *Forwarder) attemptFailed(u *upstream, ref attemptRef, sent int64, err error, o *outbox) {
	now := f.now()
	f.mu.Lock()
	defer f.mu.Unlock()
	fl := ref.flight
	if fl.generation != ref.generation || fl.attempts[ref.index].done {
		return
	}
	a := &fl.attempts[ref.index]
	a.done = true
	if !a.needsTCP() && !fl.isAside() {
		u.health.failure = err
		f.recordFailure(fl, u, sent, err, now, o)
	} else {
		f.logFailure(fl, u, err, o) // it is not down: it has responded over UDP, or for other suffixes
	}
	f.advance(fl, now, o)
}

// received handles a response whose header and question match a query. It returns false when the rest is malformed:
// then the packet may be forged. raw is changed.
func (f *Forwarder) received(u *upstream, ref attemptRef, sent int64, raw []byte, o *outbox) bool {
	now := f.now()
	f.mu.Lock()
	defer f.mu.Unlock()
	fl := ref.flight
	if fl.generation != ref.generation || fl.attempts[ref.index].done {
		u.recordResponse(ref, sent, now) // too late for the clients, but the upstream is alive
		return true
	}
	a := &fl.attempts[ref.index]
	if raw[2]&(wire.FlagTC>>8) != 0 && !a.stream {
		u.recordResponse(ref, sent, now)
		a.stream = true
		f.resend(fl, int(ref.index), now, o)
		return true
	}
	if !o.response.parse(raw, &fl.key) {
		a.malformed = true
		return false
	}
	u.recordResponse(ref, sent, now)
	if a.stream {
		u.streams.Good(streamsFail, 1, f.timeOf(now))
		u.lastStream = now
	}
	refused := !o.response.edns && (o.response.rcode == dns.RcodeFormatError || o.response.rcode == dns.RcodeNotImplemented)
	switch {
	case refused && fl.key.bits()&bitEDNS != 0 && !a.withoutEDNS && u.withoutEDNSUntil <= now:
		a.withoutEDNS = true // it may not support EDNS (RFC 6891 §6.2.2)
		f.resend(fl, int(ref.index), now, o)
		return true
	case !refused && a.withoutEDNS && u.withoutEDNSUntil <= now:
		u.withoutEDNSUntil = now + int64(withoutEDNSTime)
		o.log(func() {
			f.log.Info("upstream does not support EDNS; it gets queries without and returns no DNSSEC records", "upstream", u.String())
		})
	}
	a.done = true
	if fl.loopProbe != nil {
		u.loopNotFound(o.response.rcode, now)
		f.endFlight(fl)
		return true
	}
	if fl.control != nil {
		fl.recordControl(&o.response)
		f.endFlight(fl)
		return true
	}
	if o.response.isReferral() {
		fl.referred = true
		f.recordRejection(fl, u, "a referral", now, o)
		f.logFailure(fl, u, errReferral, o)
		f.advance(fl, now, o)
		return true
	}
	if isUnhelpful(o.response.rcode) {
		if fl.unhelpful == nil {
			r := o.response.clone()
			fl.unhelpful = &r
		}
		f.recordRejection(fl, u, dns.RcodeToString[o.response.rcode], now, o)
		f.advance(fl, now, o)
		return true
	}
	if u.doubts.wasDown {
		o.log(func() { f.log.Info("upstream responds again", "upstream", u.String()) })
	}
	u.answered.n, u.hasAnswered, u.doubts = copy(u.answered.b[:], fl.key.bytes()), true, doubts{}
	fl.shareAsTest()
	f.recordAddresses(fl, u, &o.response, now)
	f.recordFormer(fl, &o.response, now)
	if fl.cache != nil {
		// Before the flight ends: otherwise a client could come in between and the query would be sent again.
		key := fl.key.forCache()
		fl.cache.put(&key, fl.group, &o.response, now)
	}
	f.recordOutcome(fl, len(fl.clients), true, now, o)
	spare := o.clients[:0]
	o.clients = f.endFlight(fl)
	fl.clients = spare
	o.deliveries = append(o.deliveries, delivery{clients: o.clients, response: &o.response})
	return true
}

// recordResponse notes that an upstream has responded.
func (u *upstream) recordResponse(to attemptRef, sent, now int64) {
	if to.isAside {
		return
	}
	u.keepFailure(now)
	if u.health.recordResponse(sent, now) {
		u.doubts.wasDown = true
	}
}

// retryOverTCP repeats an attempt over TCP because its UDP responses cannot be trusted.
func (f *Forwarder) retryOverTCP(ref attemptRef, o *outbox) {
	now := f.now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if fl := ref.flight; fl.generation == ref.generation && !fl.attempts[ref.index].done && !fl.attempts[ref.index].stream {
		fl.attempts[ref.index].stream = true
		f.resend(fl, int(ref.index), now, o)
	}
}

// changesCase notes that an upstream does not keep the case of names. For a while it gets them in lower case.
func (f *Forwarder) changesCase(u *upstream, o *outbox) {
	now := f.now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if u.lowerCaseUntil <= now {
		o.log(func() {
			f.log.Info("upstream changes the case of names; it gets them in lower case", "upstream", u.String())
		})
	}
	u.lowerCaseUntil = now + int64(lowerCaseTime)
}

// resend repeats attempt i after a change of how it is sent.
func (f *Forwarder) resend(fl *flight, i int, now int64, o *outbox) {
	a := &fl.attempts[i]
	a.sent, a.timedOut = now, false
	f.pack(fl, i, now, o)
	fl.due = min(fl.due, now+fl.timeout())
}

var (
	errNoUpstream    = &wire.ExtendedError{Code: dns.ExtendedErrorCodeNoReachableAuthority, Text: "no upstream responded in time"}
	errFull          = &wire.ExtendedError{Code: dns.ExtendedErrorCodeOther, Text: "too many queries wait for the upstreams"}
	errOnlyReferrals = &wire.ExtendedError{Code: dns.ExtendedErrorCodeNoReachableAuthority, Text: "the upstreams only refer to other servers"}
	errLoop          = &wire.ExtendedError{Code: dns.ExtendedErrorCodeOther, Text: "the upstreams send our queries back to us"}
)
