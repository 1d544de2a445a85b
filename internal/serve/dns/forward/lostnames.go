package forward

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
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
	// minMisses is how many queries of clients in a row have to get no address.
	minMisses = 5
	// sampleTestInterval is the least time between two tests. The one before has ended by then.
	sampleTestInterval = attemptTime
	// maxSampleTries is after how many tests without a valid response a sample is given up.
	maxSampleTries = 2
	// missesQuiet ends the problem if no client asks any more.
	missesQuiet = time.Minute
)

// lostNames follows the queries for IPv4 addresses that one upstream gets for one suffix. Many names have no other ones.
type lostNames struct {
	samples  []sample
	misses   misses
	lastTest int64
}

type sample struct {
	key     queryKey
	expires int64
	// Since the misses began: how often it was tested, and whether it has got a response without an address.
	tries  int
	isLost bool
}

// misses are the queries of clients that have got no address since any query has got one.
type misses struct {
	count        int
	since, until int64 // when they began, and until when they count
}

// add counts a response without an address. Until it expires, a cache hides the clients that ask again.
func (m *misses) add(fl *flight, now, expires int64) {
	if now >= m.until {
		*m = misses{since: fl.start}
	}
	if fl.cache == nil {
		expires = now
	}
	m.count++
	m.until = max(m.until, expires+int64(missesQuiet))
}

func (m *misses) areMany(now int64) bool { return m.count >= minMisses && now < m.until }

// recordAddresses takes a valid response of an upstream.
func (fl *flight) recordAddresses(from *upstream, r *response, now int64) {
	if i := slices.Index(fl.group.upstreams, from); i >= 0 && fl.key.qtype() == dns.TypeA {
		fl.group.lostNames[i].record(fl, r, now)
	}
}

func (l *lostNames) record(fl *flight, r *response, now int64) {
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
		if now >= l.misses.until {
			l.endMisses()
		}
		l.misses.add(fl, now, expires)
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
	l.misses = misses{}
	for i := range l.samples {
		l.samples[i].tries, l.samples[i].isLost = 0, false
	}
}

// isSuspect reports whether the samples are worth a test.
func (l *lostNames) isSuspect(now int64) bool {
	return len(l.samples) == sampleCount && l.misses.areMany(now)
}

func (l *lostNames) areAllLost(now int64) bool {
	return l.isSuspect(now) && !slices.ContainsFunc(l.samples, func(s sample) bool { return !s.isLost })
}

// beginTest returns the samples to ask for now. It gives up those that get no valid response: their
// domains may be dead, and further timeouts would count against the upstream.
func (l *lostNames) beginTest(now int64) []sample {
	if now-l.lastTest < int64(sampleTestInterval) {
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

// testSamples sends the tests that are due, and returns a problem for each upstream of a group whose samples are all lost.
func (f *Forwarder) testSamples(g *group, now int64, o *outbox) (all []problem.Problem) {
	for i, u := range g.upstreams {
		if !u.seemsToWork() || f.closed { // it has another problem
			continue
		}
		l := &g.lostNames[i]
		for _, s := range l.beginTest(now) {
			f.sendTest(u, &s.key, g, now, o)
		}
		if l.areAllLost(now) {
			p := problem.UpstreamLostNames.With(problem.UpstreamOfSuffix{Upstream: u.String(), Suffix: strconv.Quote(cmp.Or(g.suffix, "."))})
			p.Since = f.epoch.Add(time.Duration(l.misses.since))
			all = append(all, p)
		}
	}
	return all
}
