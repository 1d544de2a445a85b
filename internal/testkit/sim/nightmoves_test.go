package sim_test

import (
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/cause"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// This file has the moves of a night that follow from its client check. A wrong one is harm, so it fails the test at once.

// withMoves returns a set-up with move-when-unreached. An exclusive service has it only if asked.
func (s nightSetup) withMoves(isAsked bool) nightSetup {
	write := s.write
	s.write = func(t *testing.T, c *sim.Cluster) {
		write(t, c)
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				for i, d := range cfg.Duties {
					cfg.Duties[i].MoveWhenUnreached = isAsked || !d.Exclusive
				}
			})
		}
	}
	return s
}

// inside returns what an active host finds at its own service.
func (n *night) inside(h *sim.Host) sim.Inside {
	hasClient := n.holder() == h
	return sim.Inside{
		Fails:   !n.runsService(h) || n.has(h, badRelease) || n.Database != nil && n.Database.Server(h).Hung,
		Ignores: hasClient && n.has(h, portDrops, portRefuses),
		Serves:  hasClient && n.way(nil) == sim.Served,
	}
}

// judgeMoves fails if the service has left a host twice, or one that has served the client. A repair takes a moment to show.
func (n *night) judgeMoves() {
	for _, h := range n.candidates {
		moves := slices.DeleteFunc(h.Journal(), func(e journal.Entry) bool { return e.Event != journal.Inactive || !e.Cause.Is(cause.Unreached) })
		if len(moves) > 1 {
			n.t.Errorf("%s: the service wanders: it has left %s %d times", n.title, nameOf(h), len(moves))
		}
		for _, e := range moves {
			n.t.Logf("%s: moved from %s", n.title, nameOf(h))
			if n.servedAlways(e.Time.Add(-inexact), e.Time.Add(-100*time.Millisecond)) {
				n.t.Errorf("%s: at %v, a move from %s has ended the service of the client", n.title, e.Time, nameOf(h))
			}
		}
	}
}
