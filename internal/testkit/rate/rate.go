// Package rate judges how often reports are wrong in a test with random faults. One wrong report
// fails no such test: among enough overlapping faults, some report is always imprecise. The test
// fails if wrong reports are more frequent than with release 0.11, by more than chance explains.
package rate

import (
	"fmt"
	"math"
	"testing"
)

// Count has the number of trials, and of those with a wrong report.
type Count struct{ Wrong, Trials int }

// The counts of 0.11. To measure one again, run its test with new seeds: it logs its count.
var (
	Nights         = Count{Wrong: 1, Trials: 550} // the statuses of TestRandomNight
	OutageStories  = Count{Wrong: 0, Trials: 100} // TestOutages
	Rounds         = Count{Wrong: 0, Trials: 36}  // TestRandomFaults
	DatabaseFaults = Count{Wrong: 0, Trials: 30}  // TestCombinations -hard; measured with PostgreSQL
)

// falseAlarms is the share of runs that may fail although the rate has not changed.
const falseAlarms = 0.01

// Note counts a trial.
func (c *Count) Note(isWrong bool) {
	c.Trials++
	if isWrong {
		c.Wrong++
	}
}

// Add adds the trials of another count.
func (c *Count) Add(other Count) {
	c.Wrong += other.Wrong
	c.Trials += other.Trials
}

func (c Count) String() string { return fmt.Sprintf("%d of %d", c.Wrong, c.Trials) }

// Judge logs the count, and fails the test if it is worse than the count of 0.11.
func (c Count) Judge(t testing.TB, released Count) {
	t.Helper()
	t.Logf("a report was wrong in %v trials; with 0.11 in %v", c, released)
	if c.isWorseThan(released) {
		t.Error("wrong reports have become more frequent; with -v, each has a line with WRONG")
	}
}

// Share returns the part of the trials that were wrong.
func (c Count) Share() float64 { return float64(c.Wrong) / float64(max(1, c.Trials)) }

// SurelyExceeds reports whether trials that go wrong at the rate of the limit give such a count in less than one of a
// million runs. That leaves room for trials that depend on each other.
func (c Count) SurelyExceeds(limit float64) bool {
	chance := 0.0
	for wrong := c.Wrong; wrong <= c.Trials; wrong++ {
		each := float64(wrong)*math.Log(limit) + float64(c.Trials-wrong)*math.Log1p(-limit)
		chance += math.Exp(logChoose(c.Trials, wrong) + each)
	}
	return c.Trials > 0 && chance < 1e-6
}

// isWorseThan is Fisher's exact test, one-sided. If both rates are equal, the wrong trials fall on
// the two counts at random. It sums the chance that c gets as many of them as it has, or more.
func (c Count) isWorseThan(other Count) bool {
	all := c
	all.Add(other)
	chance := 0.0
	for here := c.Wrong; here <= min(all.Wrong, c.Trials); here++ {
		ways := logChoose(c.Trials, here) + logChoose(other.Trials, all.Wrong-here)
		chance += math.Exp(ways - logChoose(all.Trials, all.Wrong))
	}
	return c.Wrong > 1 && chance < falseAlarms
}

// logChoose returns the logarithm of the number of ways to choose k of n.
func logChoose(n, k int) float64 { return logFactorial(n) - logFactorial(k) - logFactorial(n-k) }

func logFactorial(n int) float64 {
	log, _ := math.Lgamma(float64(n + 1))
	return log
}
