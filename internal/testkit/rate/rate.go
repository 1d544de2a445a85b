// Package rate judges how often reports are wrong in a test with random faults. One wrong report
// fails no such test: among enough overlapping faults, some report is always imprecise. The test
// fails if wrong reports are more frequent than its limit allows, by more than chance explains.
package rate

import (
	"fmt"
	"math"
	"testing"
)

// Count has the number of trials, and of those with a wrong report.
type Count struct{ Wrong, Trials int }

// The share of trials in which a report may be wrong. These are requirements, and no measurements:
// each test logs its count. Tests with real hosts have few trials, so a lower limit would not tell more.
const (
	Nights         = 0.005 // the statuses of TestRandomNight
	OutageStories  = 0.01  // TestOutages
	Rounds         = 0.03  // TestRandomFaults
	DatabaseFaults = 0.03  // TestCombinations
)

// falseAlarms is the share of runs that may fail although the rate is at its limit.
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

// Judge logs the count, and fails the test if it is above the limit by more than chance explains.
func (c Count) Judge(t testing.TB, limit float64) {
	t.Helper()
	t.Logf("a report was wrong in %v trials; the limit is %.1f %%", c, 100*limit)
	if c.exceeds(limit) {
		t.Error("wrong reports are too frequent; with -v, each has a line with WRONG")
	}
}

func (c Count) exceeds(limit float64) bool { return c.Wrong > 1 && c.chance(limit) < falseAlarms }

// Share returns the part of the trials that were wrong.
func (c Count) Share() float64 { return float64(c.Wrong) / float64(max(1, c.Trials)) }

// SurelyExceeds reports whether trials that go wrong at the rate of the limit give such a count in less than one of a
// million runs. That leaves room for trials that depend on each other.
func (c Count) SurelyExceeds(limit float64) bool { return c.chance(limit) < 1e-6 }

// chance returns how probable so many wrong trials are, or more, if each goes wrong at this rate.
func (c Count) chance(rate float64) (sum float64) {
	for wrong := c.Wrong; wrong <= c.Trials; wrong++ {
		each := float64(wrong)*math.Log(rate) + float64(c.Trials-wrong)*math.Log1p(-rate)
		sum += math.Exp(logChoose(c.Trials, wrong) + each)
	}
	return sum
}

// logChoose returns the logarithm of the number of ways to choose k of n.
func logChoose(n, k int) float64 { return logFactorial(n) - logFactorial(k) - logFactorial(n-k) }

func logFactorial(n int) float64 {
	log, _ := math.Lgamma(float64(n + 1))
	return log
}
