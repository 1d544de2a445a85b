package survey

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
)

// present returns the hosts that should respond, as many as can measure at once.
func (c *Local) present() []roster.Host {
	all := slices.DeleteFunc(roster.Hosts(c.View(), nil), roster.Host.IsGone)
	return all[:min(len(all), call.AtOnce)]
}

// Responds reports whether a host responds in time, to this one or to others.
func (c *Local) Responds(ctx context.Context, o netip.Addr, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return clockRequest.Reach(ctx, c.Peers, o, call.Nothing{}).Missing != call.NoResponse
}
