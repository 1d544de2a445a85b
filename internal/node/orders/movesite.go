package orders

import (
	"context"
	"net/netip"
	"slices"

	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
)

// This file previews a move to another site, where no host takes over by itself.

func isRemote(n roster.Candidate) bool { return n.Remote && n.IsAlive() }

// asIfAdmitted returns a service as a preview takes it. A remote target is ready if its replica follows, and nothing holds it back.
func (g *Gate) asIfAdmitted(ctx context.Context, s roster.Service, target netip.Addr) roster.Service {
	at := slices.IndexFunc(s.Candidates, func(n roster.Candidate) bool { return n.Address == target && isRemote(n) })
	if at < 0 {
		return s
	}
	n := &s.Candidates[at]
	db := g.Survey.Databases(ctx)[target][s.Name]
	if db != nil && db.Role == dbreport.RoleReplica && !n.Failed && !n.Drained && !n.Frozen {
		n.Readiness = roster.Ready
	}
	return s
}
