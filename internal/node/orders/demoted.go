package orders

import (
	"context"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
)

// This file lets a move lead to a host that goes last; see [catalog.Demotion].

// isWaivable reports whether a move may lead to a host that goes last. Whether it has other faults shows only after the waiver.
// Of a host that differs, refuseDiffering decides before.
func isWaivable(n roster.Candidate) bool {
	return n.Demoted != 0 && n.Readiness == roster.Doubtful && !n.HookFailed() && !n.Refused
}

// waiveDemotion lets the target of a move count as ready for a time. The caller has to call the result.
func (c *Moves) waiveDemotion(ctx context.Context, s roster.Service, target catalog.Owner, lasts time.Duration) (end func()) {
	n, _ := s.Candidate(target)
	if n.Demoted == 0 {
		return func() {}
	}
	c.waive(ctx, target, waiveArgs{Alias: s.Name, Seconds: lasts.Seconds(), Demoted: n.Demoted})
	awaitView(ctx, c.View, call.Timeout, func(v *catalog.View) bool {
		now, _ := roster.InAllSites(v, s.Name, nil).Candidate(target)
		return now.Demoted == 0
	})
	return func() { c.waive(context.WithoutCancel(ctx), target, waiveArgs{Alias: s.Name, Demoted: n.Demoted}) }
}
