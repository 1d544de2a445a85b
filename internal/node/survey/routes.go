package survey

import (
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/core/catalog"
	"murakumo/internal/host/machine"
)

// routeProblem returns why the kernel has no working route to a host that is missed, or that misses this one; "": it has one.
func (c *Local) routeProblem(m catalog.Member) string {
	isMissed := c.Gossip.Presence(m.Owner) != gossip.Heard
	if c.Simulated || !isMissed || m.Status != catalog.Alive && m.Status != catalog.Dead {
		return ""
	}
	at := c.Gossip.At(m.Owner)
	if why := machine.RouteProblem(c.View().Self(), at); why != "" {
		return why + ", for " + at.Addr().String() // the address can be the mistake
	}
	return c.overlap(m.Owner)
}

// overlap returns which network takes the packets for a host that runs and misses them. An overlap can be intended, so it
// says nothing about a host that is silent.
func (c *Local) overlap(host catalog.Owner) string {
	if c.Gossip.Presence(host) != gossip.Deaf {
		return ""
	}
	return machine.Overlap(c.View().Self(), host)
}
