package forward

import (
	"time"

	"murakumo/internal/core/problem"
)

// This file finds upstreams that answer over UDP, and not over TCP. They look healthy, and each name with a large answer fails.

const (
	// minStreamFailures is how many clients in a row have to get an error for that reason.
	minStreamFailures = 2
	// streamQuiet ends the problem if no client asks for such a name any more.
	streamQuiet = time.Minute
)

// streamFailures counts the queries that have failed since an upstream last responded over TCP.
type streamFailures struct {
	count int
	last  int64
}

// recordStreamFailures takes a flight whose clients get an error.
func (fl *flight) recordStreamFailures(now int64) {
	if len(fl.clients) == 0 || fl.unhelpful != nil || fl.referred {
		return
	}
	noted := map[*upstream]bool{}
	for _, a := range fl.attempts {
		if u := a.to; a.stream && u.udp != nil && !noted[u] {
			noted[u], u.streamFailures = true, streamFailures{u.streamFailures.count + 1, now}
		}
	}
}

// withoutTCP returns a problem for each such upstream of a group.
func (g *group) withoutTCP(now int64) (all []problem.Problem) {
	for _, u := range g.upstreams {
		if s := u.streamFailures; s.count >= minStreamFailures && now-s.last < int64(streamQuiet) {
			all = append(all, problem.UpstreamNoTCP.With(problem.Upstream{Upstream: u.String()}))
		}
	}
	return all
}
