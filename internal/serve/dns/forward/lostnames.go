package forward

import (
	"bytes"
	"slices"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/lib/window"
)

// This file finds upstreams that have lost their names, as with a deleted zone or a filter for private
// addresses. Their responses are valid, and clients ask for missing names all the time. So after some
// of those in a row, the upstream is asked again for samples: names that have had an address.
//
// The samples are the names whose TTLs end last. Those are meant to stay, and clients may still get them from a cache.
// Clients have chosen them, so no report shows them.

const (
	// sampleCount is how many samples have to be lost. Single names do get deleted.
	sampleCount = 3
	// sampleTestInterval is the least time between two tests. The one before has ended by then.
	sampleTestInterval = attemptTime
	// maxSampleTries is after how many tests without a valid response a sample is given up.
	maxSampleTries = 2
	// missesQuiet ends the problem if no client asks any more.
	missesQuiet = time.Minute
)

// namesMissed is for the queries of clients that have got no address since any query has got one.
var namesMissed = window.Rule{Percent: 100, Bad: 5, Quiet: missesQuiet}

// lostNames follows the queries for IPv4 addresses that one upstream gets for one suffix. Many names have no other ones.
type lostNames struct {
	samples  []sample
	misses   window.Window
	lastTest time.Time
}

type sample struct {
	key     queryKey
	expires int64
	// Since the misses began: how often it was tested, and whether it has got a response without an address.
	tries  int
	isLost bool
}

// countMiss counts a response without an address. It lasts until it expires: a cache hides the clients that ask again.
func (f *Forwarder) countMiss(misses *window.Window, fl *flight, r *response, now int64) {
	if fl.cache != nil {
		now += int64(r.lifetime())
	}
	misses.Bad(namesMissed, 1, f.timeOf(fl.start), f.timeOf(now))
}

// recordAddresses takes a valid response of an upstream.
func (f *Forwarder) recordAddresses(fl *flight, from *upstream, r *response, now int64) {
	i := slices.Index(fl.group.upstreams, from)
	if i < 0 || fl.key.qtype() != dns.TypeA {
		return
	}
	l := &fl.group.lostNames[i]
	known, expires := l.sampleOf(&fl.key), now+int64(r.lifetime())
	switch isForClients := len(fl.clients) > 0; {
	case r.answered && known != nil:
		known.expires = expires
		l.endMisses()
	case r.answered && isForClients: // so the lost samples may have been deleted on purpose
		l.samples = slices.DeleteFunc(l.samples, func(s sample) bool { return s.isLost })
		l.endMisses()
		l.keep(&fl.key, expires)
	case !r.answered && isForClients:
		if !l.misses.Read(namesMissed, f.timeOf(now)).IsOpen() {
			l.endMisses()
		}
		f.countMiss(&l.misses, fl, r, now)
	}
	if !r.answered && known != nil {
		known.isLost = true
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
func (l *lostNames) keep(key *queryKey, expires int64) {
	if len(l.samples) < sampleCount {
		l.samples = append(l.samples, sample{key: *key, expires: expires})
		return
	}
	first := &l.samples[0]
	for i := range l.samples {
		if l.samples[i].expires < first.expires {
			first = &l.samples[i]
		}
	}
	if expires-first.expires >= int64(time.Second) {
		*first = sample{key: *key, expires: expires}
	}
}

func (l *lostNames) endMisses() {
	if l.misses.IsOpen() {
		l.misses = window.Window{}
	}
	for i := range l.samples {
		l.samples[i].tries, l.samples[i].isLost = 0, false
	}
}

// isSuspect reports whether the samples are worth a test.
func (l *lostNames) isSuspect(now time.Time) bool {
	return len(l.samples) == sampleCount && l.misses.Read(namesMissed, now).IsFault
}

func (l *lostNames) areAllLost(now time.Time) bool {
	return l.isSuspect(now) && !slices.ContainsFunc(l.samples, func(s sample) bool { return !s.isLost })
}

// beginTest returns the samples to ask for now. It gives up those that get no valid response: their
// domains may be dead, and further timeouts would count against the upstream.
func (l *lostNames) beginTest(now time.Time) []sample {
	if now.Sub(l.lastTest) < sampleTestInterval {
		return nil
	}
	l.samples = slices.DeleteFunc(l.samples, func(s sample) bool { return !s.isLost && s.tries >= maxSampleTries })
	if !l.isSuspect(now) {
		return nil
	}
	l.lastTest = now
	for i := range l.samples {
		l.samples[i].tries++
	}
	return l.samples
}

// testSamples sends the tests that are due. An upstream that has another problem gets none.
func (f *Forwarder) testSamples(g *group, now int64, o *outbox) {
	for i, u := range g.upstreams {
		if u.seemsToWork() && !f.closed {
			for _, s := range g.lostNames[i].beginTest(f.timeOf(now)) {
				f.sendTest(u, &s.key, g, now, o)
			}
		}
	}
}
