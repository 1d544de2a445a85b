package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// This file judges the moves of TestRandomFaults that follow from client checks.

// unreachedMove is such a move away from a host. earlier counts those of the same alias and host before it.
type unreachedMove struct {
	alias, host string
	earlier     int
}

// takeUnreachedMoves returns those that the logs have got since its last call.
func (c *mixedCluster) takeUnreachedMoves(t *testing.T) (moves []unreachedMove) {
	for _, h := range c.hosts {
		log, err := os.ReadFile(h.logPath())
		must(t, err)
		counts := map[string]int{}
		for line := range strings.Lines(string(log)) {
			_, change, _ := strings.Cut(line, "activity condition changed: ")
			if alias, why, _ := strings.Cut(change, ":"); strings.Contains(why, "clients do not reach it here") {
				if counts[alias]++; counts[alias] > h.unreached[alias] {
					moves = append(moves, unreachedMove{alias, h.name, counts[alias] - 1})
				}
			}
		}
		h.unreached = counts
	}
	return moves
}

// brokenByMoves returns the rules that these moves break. A cluster plays for less than an hour.
func (r *randomRound) brokenByMoves() (broken []string) {
	for _, m := range r.unreached {
		if m.earlier > 0 {
			broken = append(broken, fmt.Sprintf("a service wanders: %s has left %s again", m.alias, m.host))
		}
		// Two tests fail a second apart, so a shorter outage is that of the move itself.
		isCause := func(o clientOutage) bool {
			return o.alias == m.alias && (o.to.IsZero() || o.to.Sub(o.from) >= time.Second)
		}
		if !slices.ContainsFunc(r.outages, isCause) {
			broken = append(broken, fmt.Sprintf("a move that no client needed: %s has left %s", m.alias, m.host))
		}
	}
	return broken
}
