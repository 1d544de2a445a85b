package orders

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/wake"
)

// This file gives up a move whose target is lost. All other hosts are held back for it, so nobody would serve.

const (
	// targetInterval is the time between two looks at the target of a move.
	targetInterval = 200 * time.Millisecond
	// targetGrace is how long a target may be unable to take over.
	targetGrace = time.Second
	// muteTimeout is how long a target without heartbeats may take to respond.
	muteTimeout = 500 * time.Millisecond
)

// targetWatch follows the target of one move.
type targetWatch struct {
	alias       string
	target      netip.Addr
	unableSince time.Time // zero: it was able at the latest look
}

// whyLost looks at the target of a move. It returns why the move can no longer lead there, or "". While another
// host releases the service, the holds cost nothing, and the target has time to return.
func (c *Holds) whyLost(ctx context.Context, w *targetWatch) string {
	if !wake.IsClosed(c.Gossip.Complete()) { // after a restart, the table may still lack the target
		return ""
	}
	s := c.Names.ServiceAt(w.alias, w.target)
	target, _ := s.Candidate(w.target)
	hasTime := slices.ContainsFunc(s.Candidates, func(host roster.Candidate) bool {
		return host.Address != w.target && host.IsAlive() && host.Role == roster.Stopping
	})
	isUnable := !target.HasDuty() && (target.Readiness == roster.Unable || target.Role == roster.Failed)
	switch {
	case !hasTime && !target.IsGone() && c.isMute(ctx, target.Host):
		return "does not respond"
	case hasTime, !isUnable:
		w.unableSince = time.Time{}
	case w.unableSince.IsZero():
		w.unableSince = time.Now()
	case time.Since(w.unableSince) >= targetGrace:
		return "can no longer take over"
	}
	return ""
}

// isMute reports whether this host misses another one, and gets no response through others either.
func (c *Holds) isMute(ctx context.Context, host roster.Host) bool {
	isMissed := host.IsSilent() || c.Gossip.Presence(host.Address) == gossip.Missed
	return isMissed && !c.Local.Responds(ctx, host.Address, muteTimeout) && ctx.Err() == nil
}

// endLostMoves ends the holds of this host whose target is lost. The host that has given the command would do that,
// too, but it can be that target. It takes the watches of its last call by alias, and returns those that go on.
func (c *Holds) endLostMoves(ctx context.Context, before map[string]*targetWatch) map[string]*targetWatch {
	watches := map[string]*targetWatch{}
	for alias, h := range c.State.Moves() {
		if !h.Target.IsValid() {
			continue
		}
		w := before[alias]
		if w == nil || w.target != h.Target {
			w = &targetWatch{alias: alias, target: h.Target}
		}
		why := c.whyLost(ctx, w)
		if why == "" {
			watches[alias] = w
			continue
		}
		c.Log.Info("giving up a move", "alias", alias, "peer", h.Target, "why", "its target "+why)
		c.State.EndMove(alias, h.Target) // the look takes time, so another move may have begun
		c.Duties.WakeAll()
	}
	return watches
}
