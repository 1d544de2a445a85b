package forward

import (
	"bytes"
	"slices"
	"time"

	"murakumo/internal/core/problem"
)

// This file finds upstreams that answer over UDP, and not over TCP. They look healthy, and each name with a large answer fails.

const (
	// minStreamFailures is how many clients in a row have to get an error for that reason.
	minStreamFailures = 2
	// streamQuiet ends the problem if no client asks for such a name any more.
	streamQuiet = time.Minute
	// streamTestInterval is the least time between two tests of whether the problem is over.
	streamTestInterval = 2 * time.Second
)

// streamFailures counts the queries that have failed since an upstream last responded over TCP,
// or answered one of them in a test.
type streamFailures struct {
	count       int
	since, last int64    // when the first one began, and when the latest one failed
	key         queryKey // of the latest one
	ended       int64    // queries that began earlier do not count
	lastTest    int64
	tested      queryKey // in the latest test
}

func (s *streamFailures) end(now int64) { s.count, s.ended, s.tested.n = 0, now, 0 }

// recordAnswer ends the failures if the tested one has an answer now. It may fit into UDP again.
func (s *streamFailures) recordAnswer(key *queryKey, now int64) {
	if s.count > 0 && bytes.Equal(key.bytes(), s.tested.bytes()) {
		s.end(now)
	}
}

// add counts a flight if it has needed TCP to the upstream.
func (s *streamFailures) add(fl *flight, u *upstream, now int64) {
	neededTCP := slices.ContainsFunc(fl.attempts, func(a attempt) bool { return a.to == u && a.needsTCP() })
	if !neededTCP || fl.start < s.ended {
		return
	}
	if s.count == 0 || now-s.last >= int64(streamQuiet) {
		s.since = fl.start
	}
	s.count++
	s.last, s.key = now, fl.key
}

// needsTCP reports whether the attempt has gone on over TCP after a response over UDP.
func (a attempt) needsTCP() bool { return a.stream && a.to.udp != nil }

// recordStreamFailures takes a flight whose clients get an error.
func (fl *flight) recordStreamFailures(now int64) {
	for _, u := range fl.group.upstreams {
		u.streamFailures.add(fl, u, now)
	}
}

// withoutTCP returns a problem for each such upstream of a group. It repeats the query that has failed last,
// because no client may ask for that name again.
func (f *Forwarder) withoutTCP(g *group, overdue []*flight, now int64, o *outbox) (all []problem.Problem) {
	for _, u := range g.upstreams {
		s := u.streamFailures // a copy: the overdue flights may still succeed
		for _, fl := range overdue {
			if fl.outcomeWithoutAnswer() == gotTruncated {
				s.add(fl, u, now)
			}
		}
		if s.count < minStreamFailures || now-s.last >= int64(streamQuiet) {
			continue
		}
		p := problem.UpstreamNoTCP.With(problem.Upstream{Upstream: u.String()})
		p.Since = f.epoch.Add(time.Duration(s.since))
		all = append(all, p)
		failed := &u.streamFailures
		isTestDue := failed.count > 0 && now-failed.lastTest >= int64(streamTestInterval)
		if isTestDue && !f.closed {
			failed.lastTest, failed.tested = now, failed.key
			f.sendTest(u, &failed.tested, g, now, o)
		}
	}
	return all
}
