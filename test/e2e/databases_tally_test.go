package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/rate"
	"murakumo/test/e2e/judge"
)

// tally is what has happened to clusters.
type tally struct {
	rows         int
	excused      int                 // rows that were lost within the limits of Redis
	copies       int                 // how often a host kept its old data aside and copied others
	outcomes     map[string]*outcome // by kind of fault
	reports      judge.Ruling
	wrongReports rate.Count // of the faults in which the machine did not stand still
	kind         string     // of the present fault
	story        []string   // of one cluster
}

// outcome is what all faults of one kind have cost.
type outcome struct {
	times    int
	failed   int            // clusters that ended there
	lost     int            // confirmed rows
	commands map[string]int // waits that a person has ended
	// The longest times from the end of a fault: without a confirmed commit, and until all replicas follow.
	toCommit, toHealth time.Duration
}

// note logs something, and keeps it for the files of a cluster that fails.
func (c *tally) note(t *testing.T, format string, args ...any) {
	t.Helper()
	line := time.Now().UTC().Format("15:04:05.000 ") + fmt.Sprintf(format, args...)
	c.story = append(c.story, line)
	t.Log(line)
}

// begin counts a fault. What is counted from now on belongs to its kind.
func (c *tally) begin(kind string) {
	c.kind = kind
	c.outcome().times++
}

func (c *tally) countCommand(command string) { c.outcome().commands[command]++ }
func (c *tally) countLost(rows int)          { c.outcome().lost += rows }

// countReturn notes how long the cluster needed after the end of the present fault.
func (c *tally) countReturn(toCommit, toHealth time.Duration) {
	c.outcome().add(&outcome{toCommit: toCommit, toHealth: toHealth})
}

// outcome returns the outcome of the present kind.
func (c *tally) outcome() *outcome { return c.outcomeOf(c.kind) }

func (c *tally) outcomeOf(kind string) *outcome {
	if c.outcomes == nil {
		c.outcomes = map[string]*outcome{}
	}
	if c.outcomes[kind] == nil {
		c.outcomes[kind] = &outcome{commands: map[string]int{}}
	}
	return c.outcomes[kind]
}

func (c *tally) add(other tally) {
	c.rows += other.rows
	c.excused += other.excused
	c.copies += other.copies
	c.wrongReports.Add(other.wrongReports)
	c.reports.Add(other.reports)
	for kind, o := range other.outcomes {
		c.outcomeOf(kind).add(o)
	}
}

func (o *outcome) add(other *outcome) {
	o.times += other.times
	o.failed += other.failed
	o.lost += other.lost
	o.toCommit = max(o.toCommit, other.toCommit)
	o.toHealth = max(o.toHealth, other.toHealth)
	for command, n := range other.commands {
		o.commands[command] += n
	}
}

// total returns the sum of all kinds.
func (c *tally) total() *outcome {
	sum := &outcome{commands: map[string]int{}}
	for _, o := range c.outcomes {
		sum.add(o)
	}
	return sum
}

// reportKinds returns a table with a line for each kind. Pairs of faults are many, so a pair has a
// line only if it did harm. A fault after which the cluster never became healthy has no times.
func (c *tally) reportKinds() string {
	var out strings.Builder
	fmt.Fprintf(&out, "%5s %6s %9s %9s %9s  %-24s %s\n", "times", "failed", "lost rows", "to commit", "to health", "commands", "kind of fault")
	for _, kind := range slices.Sorted(maps.Keys(c.outcomes)) {
		o := c.outcomes[kind]
		harmless := o.failed == 0 && o.lost == 0 && len(o.commands) == 0
		if harmless && (strings.Contains(kind, " + ") || o.toHealth == 0) {
			continue
		}
		seconds := func(d time.Duration) string {
			return cmp.Or(either(o.toHealth == 0, "-"), fmt.Sprintf("%.1f s", d.Seconds()))
		}
		fmt.Fprintf(&out, "%5d %6d %9d %9s %9s  %-24s %s\n", o.times, o.failed, o.lost, seconds(o.toCommit), seconds(o.toHealth), o.listCommands(), kind)
	}
	return out.String() + "waits that needed a command: " + c.total().listCommands()
}

func (o *outcome) listCommands() string {
	var list []string
	for _, command := range slices.Sorted(maps.Keys(o.commands)) {
		list = append(list, fmt.Sprintf("%d %s", o.commands[command], command))
	}
	return cmp.Or(strings.Join(list, ", "), "none")
}
