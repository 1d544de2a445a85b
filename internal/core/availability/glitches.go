package availability

import (
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/window"
)

// This file finds a service that fails a share of its requests. Each test that succeeds makes it up again.

// GlitchWindow is how long a glitch counts.
const GlitchWindow = 30 * time.Second

var recentGlitches = window.Rule{Quiet: GlitchWindow, Span: GlitchWindow}

// Glitches counts how often tests of one host have lately failed between two that succeeded.
type Glitches struct {
	recent window.Window
	// Error is that of the latest one.
	Error string
}

// Add notes a glitch.
func (g *Glitches) Add(at time.Time, failure string) {
	g.recent.Bad(recentGlitches, 1, at, at)
	g.Error = failure
}

// Count returns how many still count.
func (g *Glitches) Count(now time.Time) int { return g.recent.Read(recentGlitches, now).Bad }

// glitches returns a warning if the tests have more of them than one hiccup of the service and one lost packet
// explain. It stays until none counts. Fewer are information, unless the tests have another problem, which says more.
func (c ClientCheck) glitches(tests []Test, hasOtherProblem bool) []problem.Problem {
	count, failure := 0, ""
	for _, t := range selectTests(tests, func(t Test) bool { return t.Glitches > 0 }) {
		count, failure = count+t.Glitches, t.GlitchError
	}
	switch arguments := c.arguments(Test{Error: failure}, nil); {
	case count > len(tests)+1, count > 0 && c.HasWarned:
		return []problem.Problem{problem.FailsAtTimes.With(arguments)}
	case count > 0 && !hasOtherProblem:
		p := problem.FailedLately.With(arguments)
		p.Journaled = !c.HasLoneGlitch // the journal has the others already, as states
		return []problem.Problem{p}
	}
	return nil
}

// IsGlitch reports whether a problem is about earlier tests. It says nothing of the present state.
func IsGlitch(code problem.Code) bool {
	return code == problem.FailsAtTimes.Code || code == problem.FailedLately.Code
}
