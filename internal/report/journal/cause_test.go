package journal

import (
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// TestLaterCauseIsNotBackdated: the text of a cause tells of the time of its look, not of the beginning of the degraded time.
func TestLaterCauseIsNotBackdated(t *testing.T) {
	began := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	subject := availability.OfService("dns")
	var s States
	for i, p := range []problem.Problem{problem.NoNames.With(problem.Upstreams{}), problem.QueriesFail.With(problem.FailedQueries{})} {
		now := began.Add(time.Duration(i) * time.Minute)
		p.Since = began
		s.Update(Look{
			Time: now, Problems: []problem.Problem{p}, Words: func(p problem.Problem) problem.Words { return p.Words("srv1", "") },
			Standings: []availability.Standing{{Subject: subject, State: availability.Degraded, Since: began, Causes: []int{0}}},
		})
		if n := s.latest[subject]; !n.changed.Equal(now) || !n.since.Equal(began) {
			t.Errorf("%s: cause since %v, state since %v", p.Code, n.changed, n.since)
		}
	}
}
