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

// judgeMoves fails if such a move has led to a host that an earlier one has left, or has left one that has served the client.
// A repair takes a moment to show.
func (n *night) judgeMoves() {
	for _, h := range n.candidates {
		for _, e := range unreachedMoves(h) {
			isEarlier := func(other journal.Entry) bool { return other.Time.Before(e.Time) }
			for _, to := range n.candidates {
				if to.Addr == e.Cause.Node && slices.ContainsFunc(unreachedMoves(to), isEarlier) {
					n.t.Errorf("%s: the service wanders: it has moved from %s back to %s", n.title, nameOf(h), nameOf(to))
				}
			}
			n.t.Logf("%s: moved from %s", n.title, nameOf(h))
			if n.servedAlways(e.Time.Add(-inexact), e.Time.Add(-100*time.Millisecond)) {
				n.t.Errorf("%s: at %v, a move from %s has ended the service of the client", n.title, e.Time, nameOf(h))
			}
		}
	}
}

func unreachedMoves(h *sim.Host) []journal.Entry {
	return slices.DeleteFunc(h.Journal(), func(e journal.Entry) bool { return e.Event != journal.Inactive || !e.Cause.Is(cause.Unreached) })
}
