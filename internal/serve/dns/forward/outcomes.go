package forward

import (
	"cmp"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"murakumo/internal/lib/window"
)

// This file counts what the clients of a suffix have got. An upstream that loses every second query
// is never down for long, but half of the clients fail. problems.go judges the counts.

const (
	// outcomeWindow is for how long the outcome of a query counts.
	outcomeWindow = 30 * time.Second
	// minFailures is how many queries have to fail, and clientsQuiet how long none may until that is over.
	minFailures, clientsQuiet = 5, 5 * time.Second
)

var (
	// allFail and mostFail last longer than a burst of broken names.
	allFail  = window.Rule{Percent: 100, Bad: minFailures, Lasts: attemptTime, Quiet: clientsQuiet}
	mostFail = window.Rule{Percent: 51, Bad: minFailures, Lasts: attemptTime, Quiet: clientsQuiet, Span: outcomeWindow}
	// someFail also counts the clients that have waited for a lost packet. Many have given up by then.
	someFail = window.Rule{Percent: 5, Bad: minFailures, Quiet: clientsQuiet, Span: outcomeWindow}
	// streamsFail is for the queries whose answers are too large for UDP.
	streamsFail = window.Rule{Percent: 100, Bad: 2, Quiet: time.Minute}
)

// outcomes counts the queries of clients to a group.
type outcomes struct {
	all, most, some window.Window // by the rules of these names

	lastSuccess, lastFailure int64
	lastOutage               int64     // when a query last failed while no upstream worked
	refusedSince             int64     // when one first failed while all upstreams refused; 0: one has answered since
	lastSignal               int64     // see signalFailures
	domains                  [64]int64 // when a query last failed, by a hash of its domain
	// The latest query that has failed:
	failedBits  byte
	hasTimedOut bool
}

// failedLast reports whether a client has failed, and none has been served since.
func (c *outcomes) failedLast() bool { return c.lastFailure > c.lastSuccess }

// isRecent reports whether a time, unless it is 0, is less than an age ago.
func isRecent(at, now int64, age time.Duration) bool { return at != 0 && now-at < int64(age) }

// countAnswer counts the clients of a flight that get an answer or a stale response.
func (f *Forwarder) countAnswer(fl *flight, clients int, now int64) {
	g, c, at := fl.group, &fl.group.outcomes, f.timeOf(now)
	if c.refusedSince != 0 && !g.isRefusing() {
		if c.lastFailure-c.refusedSince >= int64(attemptTime) { // that outage had a problem of its own, and is over
			c.some = window.Window{}
			clear(g.controls)
		}
		c.refusedSince = 0
	}
	c.lastSuccess = now
	c.all.Good(allFail, clients, at)
	c.most.Good(mostFail, clients, at)
	if now-fl.start >= int64(attemptTime) && len(fl.attempts) > 1 {
		c.some.Bad(someFail, 1, f.timeOf(fl.start), at) // only its first client has waited that long
	} else {
		c.some.Good(someFail, clients, at)
	}
}

// countFailure counts the clients of a flight that get an error.
func (f *Forwarder) countFailure(fl *flight, clients int, now int64) {
	g, c := fl.group, &fl.group.outcomes
	began, at := f.timeOf(fl.start), f.timeOf(now)
	c.lastFailure, c.failedBits = now, fl.key.bits()
	c.hasTimedOut = fl.unhelpful == nil && !fl.referred
	if g.isRefusing() {
		c.refusedSince = cmp.Or(c.refusedSince, now)
	}
	if g.hasOutage(now) { // it has a problem of its own, and says nothing of domains or suffixes
		c.lastOutage, c.all, c.most = now, window.Window{}, window.Window{}
	}
	if fl.start > c.lastOutage {
		c.all.Bad(allFail, clients, f.timeOf(max(fl.start, c.lastSuccess)), at)
		c.most.Bad(mostFail, clients, began, at)
		if domain := domainOf(fl.key.name()); domain != nil {
			c.domains[crc32.ChecksumIEEE(domain)%uint32(len(c.domains))] = now
		}
	}
	c.some.Bad(someFail, clients, began, at)
	f.signalFailures(g, now)
}

// recordOutcome counts the clients of a flight that ends, and sends the control queries that are due.
func (f *Forwarder) recordOutcome(fl *flight, clients int, isAnswered bool, now int64, o *outbox) {
	switch {
	case clients == 0:
		return
	case isAnswered:
		f.countAnswer(fl, clients, now)
	case fl.unhelpful == nil && !fl.referred && slices.ContainsFunc(fl.attempts, attempt.needsTCP):
		f.countStreamFailure(fl, now) // it says nothing of domains or of packet loss
		return
	default:
		f.countFailure(fl, clients, now)
	}
	f.sendControls(fl.group, now, o)
}

// needsTCP reports whether the attempt has gone on over TCP after a response over UDP.
func (a attempt) needsTCP() bool { return a.stream && a.to.udp != nil }

// countStreamFailure counts a flight for the upstreams that have left it without a response over TCP.
func (f *Forwarder) countStreamFailure(fl *flight, now int64) {
	for _, u := range fl.group.upstreams {
		neededTCP := slices.ContainsFunc(fl.attempts, func(a attempt) bool { return a.to == u && a.needsTCP() })
		if neededTCP && fl.start >= u.lastStream {
			u.streams.Bad(streamsFail, 1, f.timeOf(fl.start), f.timeOf(now))
		}
	}
}

// domainOf returns the last two labels of a name in wire form. It returns nil for reverse names,
// and for those with one label: many of them fail everywhere.
func domainOf(name []byte) []byte {
	domain, top := -1, 0
	for next := 1 + int(name[0]); next < len(name) && name[next] != 0; next += 1 + int(name[next]) {
		domain, top = top, next
	}
	if domain < 0 || string(name[top:]) == "\x04arpa\x00" {
		return nil
	}
	return name[domain:]
}

// signalFailures asks for a look while all queries of a group fail, at most once a second. A short
// outage would be over before the next one.
func (f *Forwarder) signalFailures(g *group, now int64) {
	c := &g.outcomes
	if now-c.lastSignal >= int64(time.Second) && (c.all.Read(allFail, f.timeOf(now)).Bad >= minFailures || g.isDown(now)) {
		c.lastSignal = now
		f.Changed.Set()
	}
}

// isRefusing reports whether all upstreams are down with an error, as during their restart. Unlike
// silence, that is no lost packet.
func (g *group) isRefusing() bool {
	return !slices.ContainsFunc(g.upstreams, func(u *upstream) bool {
		return !u.health.down || u.health.failure == nil || errors.Is(u.health.failure, errOnlyMalformed)
	})
}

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
