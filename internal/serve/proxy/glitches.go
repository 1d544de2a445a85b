package proxy

// This file finds a backend that fails a share of its requests. Its checks pass too often to keep
// it out of the pool, so nothing else names it. No decision uses this.

const (
	// flakyAfter is how often a check has to fail and pass again. A restart and a lost packet stay below it.
	flakyAfter = 3
	// After so many results in a row, a backend is simply healthy, or simply broken.
	steadyPasses, steadyFailures = 15, 5
)

// glitches follows the results of one check. The zero value has seen none.
type glitches struct {
	recoveries int // since the results were steady
	inARow     int // how many results were like the latest one
	isFailing  bool
	failure    error // the latest one
}

// note takes a result.
func (g *glitches) note(err error) {
	fails := err != nil
	if fails {
		g.failure = err
	}
	if g.isFailing && !fails {
		g.recoveries++
	}
	if g.isFailing != fails {
		g.isFailing, g.inARow = fails, 0
	}
	if g.inARow++; g.inARow >= steadyPasses || fails && g.inARow >= steadyFailures {
		g.recoveries = 0
	}
}

// flaky returns the latest failure if the check fails now and then, and else nil.
func (g *glitches) flaky() error {
	if g.recoveries < flakyAfter {
		return nil
	}
	return g.failure
}

// ForgetGlitches is for a backend whose check may have changed.
func (p *Pool) ForgetGlitches(b *Backend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b.glitches = glitches{}
}
