package orders

import (
	"cmp"
	"context"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
)

// refuseWithoutQuorum returns an error if the active host would keep a service, because no other host could get its lease.
func (c *Moves) refuseWithoutQuorum(ctx context.Context, s roster.Service, active roster.Host) error {
	if !s.IsExclusive() {
		return nil
	}
	facts, _ := c.Survey.FactsNow(ctx, active.Address) // without them, the move finds out
	for _, p := range facts.Problems {
		if p.Code == problem.NoVoters.Code {
			return control.Errorf(control.Conflict, "nothing was moved: %s has no quorum, and no vote from %s. To see why: mrkmctl arbiter", active.Label(), c.Names.Labels(p.Peers))
		}
	}
	return nil
}

// ownLoss returns why the database server of this host would not start again after a planned stop; "": it would, or nobody knows.
func (c *Moves) ownLoss(ctx context.Context, alias string) string {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	if db := c.LocalDatabases.Get(alias); db != nil {
		if err := db.ExpectStart(ctx); err != nil {
			return err.Error()
		}
	}
	return ""
}

// loss returns why a move would lose the host that has the primary; "": it would not, or nobody knows.
func (c *Moves) loss(ctx context.Context, s roster.Service, active catalog.Owner) (reason string) {
	if !s.IsExclusive() { // it has no database
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	reason, _ = lossRequest.Ask(ctx, c.Peers, active, s.Name) // without a reply, nobody knows
	return reason
}

// refusal returns why no other host could follow the database of a host that becomes the primary; "": one could, or nobody knows.
func (c *Moves) refusal(ctx context.Context, s roster.Service, target catalog.Owner) (reason string) {
	if db := c.LocalDatabases.Get(s.Name); db != nil && target != c.View().Self() {
		err := db.CanFollow(ctx, target)
		if err == nil {
			return ""
		}
		reason = err.Error()
	}
	if !s.IsExclusive() { // it has no database
		return ""
	}
	others := c.Survey.FactsOfOthers(ctx)
	for _, n := range s.Candidates {
		if !n.IsAlive() || n.Address == target || n.Own {
			continue
		}
		refused := others[n.Address].Databases.Of(s.Name).RefusedBy(target)
		if refused == "" {
			return ""
		}
		reason = cmp.Or(reason, refused)
	}
	return reason
}
