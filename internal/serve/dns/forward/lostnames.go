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
// of those in a row, the upstream is asked again for samples: names that have had an address.

const (
	// sampleCount is how many samples have to be lost. Single names do get deleted.
	sampleCount = 3
	// sampleInterval is the least time between two replacements of a sample, so that they are not all of one burst.
	sampleInterval = time.Second
	// minMisses is how many queries of clients in a row have to get no address.
	minMisses = 5
	// sampleTestInterval is the least time between two tests.
	sampleTestInterval = 2 * time.Second
	// missesQuiet ends the problem if no client asks any more.
	missesQuiet = time.Minute
)

// lostNames follows the queries of a group for IPv4 addresses. Many names have no other ones.
type lostNames struct {
	samples  []sample // the oldest first
	sampled  int64
	misses   misses
	lastTest int64
}

type sample struct {
	key    queryKey
	isLost bool // it has got no address since the misses began
}

// misses are the queries of clients that have got no address since any query has got one.
type misses struct {
	count       int
	since, last int64
	from        *upstream // of the latest one
}

func (l *lostNames) indexOf(key *queryKey) int {
	for i := range l.samples {
		if bytes.Equal(l.samples[i].key.name(), key.name()) {
			return i
		}
	}
	return -1
}

func (l *lostNames) recordAddress(key *queryKey, now int64) {
	l.misses = misses{}
	for i := range l.samples {
		l.samples[i].isLost = false
	}
	isFull := len(l.samples) == sampleCount
	if isFull && now-l.sampled < int64(sampleInterval) || l.indexOf(key) >= 0 {
		return
	}
	if isFull {
		l.samples = slices.Delete(l.samples, 0, 1)
	}
	l.samples, l.sampled = append(l.samples, sample{key: *key}), now
}

func (l *lostNames) recordMiss(fl *flight, from *upstream, now int64) {
	if i := l.indexOf(&fl.key); i >= 0 {
		l.samples[i].isLost = true
	}
	if len(fl.clients) == 0 {
		return
	}
	if l.misses.count == 0 || now-l.misses.last >= int64(missesQuiet) {
		l.misses = misses{since: fl.start}
	}
	l.misses.count++
	l.misses.last, l.misses.from = now, from
}

// record takes a valid response of an upstream.
func (l *lostNames) record(fl *flight, from *upstream, r *response, now int64) {
	switch {
	case fl.key.qtype() != dns.TypeA:
	case !r.answered:
		l.recordMiss(fl, from, now)
	case len(fl.clients) > 0 || from == l.misses.from: // the test of a spare upstream helps no client
		l.recordAddress(&fl.key, now)
	}
}

// withLostNames returns the problem of a group whose samples are all lost. It sends the tests that are due.
func (f *Forwarder) withLostNames(g *group, now int64, o *outbox) []problem.Problem {
	l := &g.lostNames
	if len(l.samples) < sampleCount || l.misses.count < minMisses || now-l.misses.last >= int64(missesQuiet) || !l.misses.from.seemsToWork() {
		return nil
	}
	if now-l.lastTest >= int64(sampleTestInterval) && !f.closed {
		l.lastTest = now
		for i := range l.samples {
			f.sendTest(l.misses.from, &l.samples[i].key, g, now, o)
		}
	}
	if slices.ContainsFunc(l.samples, func(s sample) bool { return !s.isLost }) {
		return nil
	}
	p := problem.UpstreamLostNames.With(problem.LostSample{Upstream: l.misses.from.String(), Name: strings.TrimSuffix(l.samples[0].key.text(), ".")})
	p.Since = f.epoch.Add(time.Duration(l.misses.since))
	return []problem.Problem{p}
}
