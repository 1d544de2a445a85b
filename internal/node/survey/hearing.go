package survey

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
)

// IsDeaf reports whether the heartbeats of a node arrive, and those of this one do not arrive there. After a while, the table calls it dead.
func (c *Local) IsDeaf(o catalog.Owner) bool {
	return o != c.View().Self() && c.Gossip.Hears(o) && !c.Gossip.Life(o).HearsUs
}

// MissesHeartbeats reports whether this host has had heartbeats from another one, and expects them in vain.
func (c *Local) MissesHeartbeats(host catalog.Owner) bool {
	life := c.Gossip.Life(host)
	return !life.Far && !life.Last.IsZero() && !c.Gossip.Hears(host)
}

// present returns the hosts that should respond, as many as can measure at once.
func (c *Local) present() []roster.Host {
	all := slices.DeleteFunc(roster.Hosts(c.View(), nil), roster.Host.IsGone)
	return all[:min(len(all), call.AtOnce)]
}

// Responds reports whether a host responds in time, to this one or to others.
func (c *Local) Responds(ctx context.Context, o netip.Addr, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, _, err := clockRequest.Reach(ctx, c.Peers, o, call.Nothing{})
	return err == nil
}
