package survey

import (
	"context"
	"net/netip"
	"slices"

	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
)

// Endings is part of [control.Survey]. Hosts that are not alive end nothing, so their removal asks nobody.
func (c *Survey) Endings(ctx context.Context, hosts []string) (all []control.Ending) {
	var leaving []netip.Addr
	for _, h := range hosts {
		if a, err := c.Names.Member(h); err == nil && roster.HostOf(c.View(), a, nil).IsAlive() {
			leaving = append(leaving, a)
		}
	}
	if leaving == nil {
		return nil
	}
	var parts []roster.Service
	for _, s := range c.Assess(ctx).Services {
		parts = append(parts, s.Parts()...)
	}
	for _, s := range parts {
		active := s.Select(roster.Candidate.HasDuty)
		stays := func(c roster.Candidate) bool { return !slices.Contains(leaving, c.Address) }
		if len(active) == 0 || slices.ContainsFunc(active, stays) {
			continue
		}
		e := control.Ending{Alias: s.Name, Host: active[0].Label()}
		if next, found := s.Without(leaving...).Next(); found {
			e.Next = next.Label()
		}
		all = append(all, e)
	}
	return all
}
