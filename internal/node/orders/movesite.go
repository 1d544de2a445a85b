package orders

import (
	"context"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
)

// This file lets a move lead to another site, where no host takes over by itself; see [catalog.Candidate.Remote].

// admitRemote lets the target of a move take over for a time. The caller has to call the result.
func (c *Moves) admitRemote(ctx context.Context, s roster.Service, target catalog.Owner, lasts time.Duration) (end func()) {
	if n, _ := s.Candidate(target); !n.Remote {
		return func() {}
	}
	c.waive(ctx, target, waiveArgs{Alias: s.Name, Seconds: lasts.Seconds(), Remote: true})
	awaitView(ctx, c.View, call.Timeout, func(v *catalog.View) bool {
		n, _ := roster.ServiceOf(v, s.Name, nil).Candidate(target)
		return !n.Remote && n.Healthy
	})
	return func() { c.waive(context.WithoutCancel(ctx), target, waiveArgs{Alias: s.Name, Remote: true}) }
}

func isRemote(n roster.Candidate) bool { return n.Remote && n.IsAlive() }

// asIfAdmitted returns a service as a preview takes it. A remote target is ready if its replica follows, and nothing holds it back.
func (c *Moves) asIfAdmitted(ctx context.Context, s roster.Service, to string) roster.Service {
	target, _ := c.Names.Member(to) // the move reports a wrong name
	at := slices.IndexFunc(s.Candidates, func(n roster.Candidate) bool { return n.Address == target && isRemote(n) })
	if at < 0 {
		return s
	}
	n := &s.Candidates[at]
	db := c.Survey.Databases(ctx)[target][s.Name]
	if db != nil && db.Role == dbreport.RoleReplica && !n.Failed && !n.Drained && !n.Frozen {
		n.Readiness = roster.Ready
	}
	return s
}
