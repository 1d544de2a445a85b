package operate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/control"
)

// This file moves a primary whose check fails, as an operator would.

// besideEvery is the time between two looks at these checks. A move waits besideAgain for a late replica, and so does the next one.
const besideEvery, besideAgain = time.Second, 10 * time.Second

// FollowChecks moves each primary of this host away when the check beside it fails, until ctx is done.
func (c *Commands) FollowChecks(ctx context.Context) error {
	refused := map[string]time.Time{}
	for {
		interval := lookInterval // a reload can add a check
		cfg := c.Config()
		for _, d := range cfg.Duties {
			if d.Database == nil {
				continue
			}
			db := c.Duties.Database(d.Name)
			if cfg.Beside(d.Name) == nil || db == nil {
				continue
			}
			interval = besideEvery
			if b := db.SideCheck(); b.SeeksTarget(db.Present()) && time.Since(refused[d.Name]) >= besideAgain {
				targets, err := c.besideTargets(ctx, d.Name, b)
				if err == nil {
					if err = c.moveAway(ctx, d.Name, b.Error, targets); err != nil {
						refused[d.Name] = time.Now()
					}
				}
				db.RecordMove(err)
			}
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return nil
		}
	}
}

// besideTargets returns the hosts to which the check moves a primary, the best first, or why there is none.
func (c *Commands) besideTargets(ctx context.Context, alias string, b rules.SideCheck) ([]roster.Candidate, error) {
	if h, held := c.State.Hold(alias); held {
		return nil, errors.New("it is " + h.Why)
	}
	told := c.Databases(ctx)
	targets := c.service(alias).Select(func(n roster.Candidate) bool {
		d := told[n.Address][alias]
		return !n.Own && n.Readiness == roster.Ready && d != nil && d.Role == dbreport.RoleReplica && b.Moves(time.Now(), d.Check)
	})
	rank := func(n roster.Candidate) int {
		if told[n.Address][alias].Check == dbreport.CheckGood {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(targets, func(m, n roster.Candidate) int { return cmp.Compare(rank(m), rank(n)) })
	if len(targets) == 0 {
		return nil, errors.New("no other host is known to be better now")
	}
	return targets, nil
}

// moveAway moves a primary to the first host that can take it.
func (c *Commands) moveAway(ctx context.Context, alias, why string, targets []roster.Candidate) (err error) {
	for _, to := range targets {
		c.Log.Warn("database: the check beside the primary fails; moving the primary", "alias", alias, "peer", to.Address, "error", why, "problem", dbreport.PrimaryCheck.Code)
		var steps []control.Step
		if steps, err = c.move(ctx, control.Order{Action: control.Move, Alias: alias, To: to.Address.String(), Seconds: besideAgain.Seconds()}, "the check of "+alias, time.Now()); err != nil {
			continue // nothing has happened
		}
		if i := slices.IndexFunc(steps, func(s control.Step) bool { return s.Failed }); i >= 0 {
			c.Log.Warn("database: the move has not ended as planned", "alias", alias, "why", steps[i].Text, "problem", dbreport.PrimaryCheck.Code)
		}
		return nil // clients have noticed it, so it counts
	}
	return err
}
