package sim_test

import (
	"slices"
	"testing"
	"testing/synctest"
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

// nightMove is a move that a client check has caused.
type nightMove struct {
	from, to *sim.Host // to is nil if no host has taken over
	at       time.Time
}

// judgeMoves fails if such a move has left a host that has served the client, or breaks a promise of the manual.
// A repair takes a moment to show.
func (n *night) judgeMoves() {
	moves := n.unreachedMoves()
	for i, m := range moves {
		n.t.Logf("%s: moved from %s", n.title, nameOf(m.from))
		if n.servedAlways(m.at.Add(-inexact), m.at.Add(-100*time.Millisecond)) {
			n.t.Errorf("%s: at %v, a move from %s has ended the service of the client", n.title, m.at, nameOf(m.from))
		}
		if i == 0 {
			continue
		}
		if n.wanders(moves[i-1], m) {
			n.t.Errorf("%s: the service wanders: at %v it has left %s, although the move there was in vain", n.title, m.at, nameOf(m.from))
		}
		if n.passesOver(moves[i-1], m) {
			n.t.Errorf("%s: at %v, the service has returned to %s, which goes last", n.title, m.at, nameOf(m.to))
		}
	}
}

// wanders reports whether a move follows within a minute on one that was in vain, although its host fails as before, and no other host has recovered.
func (n *night) wanders(before, m nightMove) bool {
	isInVain := before.to == m.from && slices.Equal(n.troublesOf(before.from, before.at), n.troublesOf(m.from, m.at))
	hasChanged := func(f *nightFault) bool {
		if n.hits(f, m.from) {
			return isBetween(f.from, before.at, m.at) || isBetween(f.to, before.at, m.at)
		}
		isRecovery := !slices.Contains(ofClients, f.trouble) // no client check tests a standby
		return isRecovery && isBetween(f.to, before.at.Add(-noticed), m.at)
	}
	isEarly := m.at.Sub(before.at) < time.Minute-inexact
	return isInVain && isEarly && n.failedAlways(before.at, m.at) && !slices.ContainsFunc(n.faults, hasChanged)
}

// passesOver reports whether a move leads back to the host before, although leaving that one has helped, and a host without any fault is ready.
func (n *night) passesOver(before, m nightMove) bool {
	hasHelped := n.timeOf(before.at, before.at.Add(noticed), clientServed) > 2*time.Second
	isSound := func(h *sim.Host) bool {
		return !slices.ContainsFunc(n.faults, func(f *nightFault) bool { return n.hits(f, h) && f.from.Before(m.at) })
	}
	wasActiveSince := slices.ContainsFunc(before.from.Journal(), func(e journal.Entry) bool {
		return e.Event == journal.Active && isBetween(e.Time, before.at, m.at)
	})
	isReturn := before.to == m.from && m.to == before.from && !wasActiveSince
	return isReturn && hasHelped && slices.ContainsFunc(n.candidates, isSound)
}

func isBetween(t, from, to time.Time) bool { return t.After(from) && t.Before(to) }

// troublesOf returns those that a host has had at a time, sorted.
func (n *night) troublesOf(h *sim.Host, at time.Time) (troubles []trouble) {
	for _, f := range n.faults {
		if n.hits(f, h) && isBetween(at, f.from, f.to) {
			troubles = append(troubles, f.trouble)
		}
	}
	slices.Sort(troubles)
	return troubles
}

// unreachedMoves returns them in the order of time.
func (n *night) unreachedMoves() (moves []nightMove) {
	for _, h := range n.candidates {
		for _, e := range h.Journal() {
			if e.Event == journal.Inactive && e.Cause.Is(cause.Unreached) {
				moves = append(moves, nightMove{from: h, to: n.nextActive(e.Time), at: e.Time})
			}
		}
	}
	slices.SortFunc(moves, func(a, b nightMove) int { return a.at.Compare(b.at) })
	return moves
}

// nextActive returns the first host that has become active at a time or later, or nil.
func (n *night) nextActive(from time.Time) (next *sim.Host) {
	var first time.Time
	for _, h := range n.candidates {
		for _, e := range h.Journal() {
			if e.Event == journal.Active && !e.Time.Before(from) && (next == nil || e.Time.Before(first)) {
				next, first = h, e.Time
			}
		}
	}
	return next
}

// TestNightOfSharedFirewall: a rule that all hosts have costs one move.
func TestNightOfSharedFirewall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, plainSetup.withMoves(false), trio, true, 1)
		defer n.Stop()
		n.deploy(portDrops)
		time.Sleep(30 * time.Second)
		for _, f := range n.lasting() {
			n.repair(f)
		}
		n.judgeMoves()
		if moves := n.unreachedMoves(); len(moves) == 0 {
			t.Error("the service has tried no other host")
		}
	})
}
