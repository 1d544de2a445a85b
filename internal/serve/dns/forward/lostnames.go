package forward

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
)

// This file finds upstreams that have lost their names, as with a deleted zone or a filter for private
// addresses. Their responses are valid, and clients ask for missing names all the time. So after some
// of those in a row, the upstreams are asked again for samples: names that have had an address.
//
// The samples are the names whose TTLs end last. Those are meant to stay, and clients may still get them from a cache.

const (
	// sampleCount is how many samples have to be lost. Single names do get deleted.
	sampleCount = 3
	// minMisses is how many queries of clients in a row have to get no address.
	minMisses = 5
	// sampleTestInterval is the least time between two tests. The one before has ended by then.
	sampleTestInterval = attemptTime
	// missesQuiet ends the problem if no client asks any more.
	missesQuiet = time.Minute
)

// lostNames follows the queries of a group for IPv4 addresses. Many names have no other ones.
type lostNames struct {
	samples  []sample
	misses   misses
	lastTest int64
}

type sample struct {
	key     queryKey
	from    *upstream
	expires int64
	result  sampleResult
}

// sampleResult is what the upstream of a sample has said of it since the misses began.
type sampleResult uint8

const (
	sampleUntested sampleResult = iota
	sampleAsked                 // without a valid response so far
	sampleLost
)

// misses are the queries of clients that have got no address since any query has got one.
type misses struct {
	count        int
	since, until int64 // when they began, and until when they count
}

// record takes a valid response of an upstream.
func (l *lostNames) record(fl *flight, from *upstream, r *response, now int64) {
	if fl.key.qtype() != dns.TypeA {
		return
	}
	known, expires := l.sampleOf(&fl.key), now+int64(r.lifetime())
	isRepeat, isForClients := known != nil && known.from == from, len(fl.clients) > 0
	if r.answered {
		if isRepeat || isForClients { // the test of a spare upstream helps no client
			l.endMisses()
			l.keep(&fl.key, from, expires)
		}
		return
	}
	if isForClients {
		l.addMiss(fl, now, expires)
	}
	if isRepeat {
		known.result = sampleLost
	}
}

func (l *lostNames) sampleOf(key *queryKey) *sample {
	for i := range l.samples {
		if bytes.Equal(l.samples[i].key.name(), key.name()) {
			return &l.samples[i]
		}
	}
	return nil
}

// keep makes a name a sample, unless all samples last about as long, or longer.
func (l *lostNames) keep(key *queryKey, from *upstream, expires int64) {
	if known := l.sampleOf(key); known != nil {
		known.from, known.expires = from, expires
		return
	}
	if len(l.samples) < sampleCount {
		l.samples = append(l.samples, sample{key: *key, from: from, expires: expires})
		return
	}
	first := &l.samples[0]
	for i := range l.samples {
		if l.samples[i].expires < first.expires {
			first = &l.samples[i]
		}
	}
	if expires-first.expires >= int64(time.Second) {
		*first = sample{key: *key, from: from, expires: expires}
	}
}

func (l *lostNames) endMisses() {
	l.misses = misses{}
	for i := range l.samples {
		l.samples[i].result = sampleUntested
	}
}

// addMiss counts a response without an address. Until it expires, a cache hides the clients that ask again.
func (l *lostNames) addMiss(fl *flight, now, expires int64) {
	if now >= l.misses.until {
		l.endMisses()
		l.misses.since = fl.start
	}
	if fl.cache == nil {
		expires = now
	}
	l.misses.count++
	l.misses.until = max(l.misses.until, expires+int64(missesQuiet))
}

// isSuspect reports whether the samples are worth a test. An upstream that fails has another problem.
func (l *lostNames) isSuspect(now int64) bool {
	hasOtherProblem := slices.ContainsFunc(l.samples, func(s sample) bool { return !s.from.seemsToWork() })
	return len(l.samples) == sampleCount && l.misses.count >= minMisses && now < l.misses.until && !hasOtherProblem
}

// testSamples sends the tests that are due. It gives up a sample whose first test has got no valid
// response: its domain may be dead, and further timeouts would count against the upstream.
func (f *Forwarder) testSamples(g *group, now int64, o *outbox) {
	l := &g.lostNames
	if now-l.lastTest < int64(sampleTestInterval) || f.closed {
		return
	}
	l.samples = slices.DeleteFunc(l.samples, func(s sample) bool { return s.result == sampleAsked })
	if !l.isSuspect(now) {
		return
	}
	l.lastTest = now
	for i := range l.samples {
		s := &l.samples[i]
		s.result = max(s.result, sampleAsked)
		f.sendTest(s.from, &s.key, g, now, o)
	}
}

// lostSamples returns the problem of a group whose samples are all lost.
func (f *Forwarder) lostSamples(g *group, now int64) []problem.Problem {
	l := &g.lostNames
	if !l.isSuspect(now) || slices.ContainsFunc(l.samples, func(s sample) bool { return s.result != sampleLost }) {
		return nil
	}
	shown := &l.samples[0]
	p := problem.UpstreamLostNames.With(problem.LostSample{Upstream: shown.from.String(), Name: strings.TrimSuffix(shown.key.text(), ".")})
	p.Since = f.epoch.Add(time.Duration(l.misses.since))
	return []problem.Problem{p}
}
