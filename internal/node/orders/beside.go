package orders

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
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

// besideIdle is the time between two looks on a host without such a check. A reload can add one.
const besideIdle = 5 * time.Second

var errNoBetterHost = errors.New("no other host is known to be better now")

// checkTargets are the hosts to which a check can move a primary, the best first.
type checkTargets struct {
	ready []roster.Candidate
	// passing are those on which the check succeeds, ready or not. Only that outweighs the proof that a
	// host fails clients: a check that is broken everywhere must not lock them out.
	passing []roster.Candidate
}

// FollowChecks moves each primary of this host away when the check beside it fails, until ctx is done.
func (c *Moves) FollowChecks(ctx context.Context) error {
	refused := map[string]time.Time{}
	for {
		interval := besideIdle
		cfg := c.Config()
		for _, d := range cfg.Duties {
			if d.Database == nil {
				continue
			}
			db := c.LocalDatabases.Get(d.Name)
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

// besideTargets returns the hosts to which the check moves a primary, or why there is none.
func (c *Moves) besideTargets(ctx context.Context, alias string, b rules.SideCheck) (checkTargets, error) {
	if h, held := c.State.Hold(alias); held {
		return checkTargets{}, errors.New("it is " + h.Why)
	}
	told := c.Survey.Databases(ctx)
	targets := c.Names.Service(alias).Select(func(n roster.Candidate) bool {
		d := told[n.Address][alias]
		return !n.Own && !n.Reserved && n.Readiness >= roster.Doubtful && d != nil && d.Role == dbreport.RoleReplica && b.Moves(time.Now(), d.Check)
	})
	rank := func(n roster.Candidate) int {
		if told[n.Address][alias].Check == dbreport.CheckGood {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(targets, func(m, n roster.Candidate) int { return cmp.Compare(rank(m), rank(n)) })
	var found checkTargets
	for _, n := range targets {
		if n.Readiness == roster.Ready {
			found.ready = append(found.ready, n)
		}
		if rank(n) == 0 {
			found.passing = append(found.passing, n)
		}
	}
	if found.ready == nil && found.passing == nil {
		return found, errNoBetterHost
	}
	return found, nil
}

// moveAway moves a primary to the first host that can take it. As in a failover, hosts that would fail
// clients go last.
func (c *Moves) moveAway(ctx context.Context, alias, why string, targets checkTargets) error {
	err := errNoBetterHost
	for _, to := range targets.ready {
		if err = c.moveForCheck(ctx, alias, why, to.Address, false); err == nil {
			return nil
		}
	}
	if targets.passing == nil {
		return err
	}
	found := c.recheck(ctx, alias)
	for _, to := range targets.passing {
		if now, _ := c.Names.Service(alias).Candidate(to.Address); !found.onlyFails(now) {
			continue
		}
		if err = c.moveForCheck(ctx, alias, why, to.Address, true); err == nil {
			return nil
		}
	}
	return err
}

// moveForCheck moves a primary to one host. After an error, nothing has happened.
func (c *Moves) moveForCheck(ctx context.Context, alias, why string, to netip.Addr, force bool) error {
	c.Log.Warn("database: the check beside the primary fails; moving the primary", "alias", alias, "peer", to, "error", why, "problem", dbreport.PrimaryCheck.Code)
	order := control.Order{Action: control.Move, Alias: alias, To: to.String(), Seconds: besideAgain.Seconds(), Force: force}
	steps, err := c.moveFor(ctx, order, mover{user: "the check of " + alias, begin: time.Now(), isUrgent: true})
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(steps, func(s control.Step) bool { return s.Failed }); i >= 0 {
		c.Log.Warn("database: the move has not ended as planned", "alias", alias, "why", steps[i].Text, "problem", dbreport.PrimaryCheck.Code)
	}
	return nil // clients have noticed it, so it counts
}
