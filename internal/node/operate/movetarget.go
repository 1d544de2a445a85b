package operate

import (
	"net/netip"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
)

// This file gives up a move whose target is lost. All other hosts are held back for it, so nobody would serve.

const (
	// targetInterval is the time between two looks at the target of a move.
	targetInterval = 200 * time.Millisecond
	// targetGrace is how long a host that is held back trusts the command. The latest records of the target may be on their way.
	targetGrace = time.Second
)

// lostTarget returns why a move can no longer lead to a host, or "".
func (c *Commands) lostTarget(alias string, target netip.Addr) string {
	contacts := roster.Contacts{}
	if life := c.Gossip.Life(target); !life.Far && !life.Last.IsZero() && !c.Gossip.Hears(target) {
		contacts[target] = roster.Silent
	}
	switch host, publishes := roster.ServiceOf(c.View(), alias, contacts).Candidate(target); {
	case host.HasDuty():
	case publishes && host.IsSilent():
		return "does not respond"
	case !publishes, host.Readiness == roster.Unable && host.Role != roster.Failed: // confirm names a failure
		return "can no longer take over"
	}
	return ""
}

// endLostMoves ends the holds of this host whose target is lost. The host that has given the command would
// do that, too, but it can be that target. It reports whether a move goes on.
func (c *Commands) endLostMoves() (goesOn bool) {
	for alias, h := range c.State.Moves() {
		why := ""
		if h.Target.IsValid() && time.Since(h.Since) >= targetGrace {
			why = c.lostTarget(alias, h.Target)
		}
		if why == "" {
			goesOn = true
			continue
		}
		c.Log.Info("giving up a move", "alias", alias, "peer", h.Target, "why", "its target "+why)
		c.State.EndHold(cause.MoveOrder, alias)
		c.Duties.WakeAll()
	}
	return goesOn
}
