package operate

import (
	"cmp"
	"context"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
)

// ownLoss returns why the database server of this host would not start again after a planned stop; "": it would, or nobody knows.
func (c *Commands) ownLoss(ctx context.Context, alias string) string {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if db := c.Duties.Database(alias); db != nil {
		if err := db.ExpectStart(ctx); err != nil {
			return err.Error()
		}
	}
	return ""
}

// loss returns why a move would lose the host that has the primary; "": it would not, or nobody knows.
func (c *Commands) loss(ctx context.Context, s roster.Service, active catalog.Owner) (reason string) {
	if !s.IsExclusive() { // it has no database
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	reason, _ = lossRequest.Ask(ctx, c.Peers, active, s.Name) // an earlier release does not know
	return reason
}

// refusal returns why no other host could follow the database of a host that becomes the primary; "": one could, or nobody knows.
func (c *Commands) refusal(ctx context.Context, s roster.Service, target catalog.Owner) (reason string) {
	if db := c.Duties.Database(s.Name); db != nil && target != c.View().Self() {
		err := db.CanFollow(ctx, target)
		if err == nil {
			return ""
		}
		reason = err.Error()
	}
	if !s.IsExclusive() { // it has no database
		return ""
	}
	others := c.others.get(ctx, c)
	for _, n := range s.Candidates {
		if !n.IsAlive() || n.Address == target || n.Own {
			continue
		}
		refused := others[n.Address].facts.Databases.Of(s.Name).RefusedBy(target)
		if refused == "" {
			return ""
		}
		reason = cmp.Or(reason, refused)
	}
	return reason
}
