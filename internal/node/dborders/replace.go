package dborders

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/rules"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/node/naming"
	"murakumo/internal/node/orders"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// This file is mrkmctl adopt --replace: the data of this host replace those of a database. See
// replacement.go in package rules for the steps. Once the operator has confirmed them, they belong to the
// daemon. The whole can be repeated after a fault in any of them.

// Replacements replaces the data of all hosts of a database by the data of this host.
type Replacements struct {
	View           func() *catalog.View
	State          *state.File
	Journal        *journal.Journal
	Peers          *call.Peers
	LocalDatabases *dbduty.Databases
	Names          *naming.Names
	Local          Local
	Nonces         *orders.Nonces
	Holds          *orders.Holds

	detached detachedOrders
}

const (
	// yieldPatience is how long a host may take to stop or halt its server.
	yieldPatience = 45 * time.Second
	// replacePatience is how long this host may take to become the primary. Its server may restart.
	replacePatience = 75 * time.Second
)

// yieldArgs make a paused host stop its primary or halt its replica.
type yieldArgs struct {
	Nonce string `json:"nonce"` // see orders.HoldArgs
	Alias string `json:"alias"`
	User  string `json:"user,omitempty"`
}

// Replace is `mrkmctl adopt --replace`.
func (c *Replacements) Replace(ctx context.Context, o control.Order, user string) ([]control.Step, error) {
	db := c.LocalDatabases.Get(o.Alias)
	if db == nil {
		return nil, control.Errorf(control.NotFound, "this host has no database %s", o.Alias)
	}
	if underWay := c.detached.find(o.Alias); underWay != nil {
		step := control.Step{Alias: o.Alias, Text: "the daemon is replacing the data already, and this command only watches"}
		if o.DryRun {
			step.Plan = "nothing"
			return []control.Step{step}, nil
		}
		control.Tell(ctx, step)
		return underWay.watch(ctx)
	}
	if db.Orders().AwaitServer(ctx).Phase == rules.Primary { // perhaps by this command, whose end has failed
		step := control.Step{Alias: o.Alias, Text: c.Names.Label(c.View().Self()) + " is the primary already, so no data are replaced"}
		if o.DryRun {
			step.Plan = "nothing"
		}
		return c.endReplacement(ctx, o, user, step), nil
	}
	plan, err := c.planReplacement(ctx, o.Alias, db)
	if err != nil {
		return nil, control.Errorf(control.Conflict, "nothing was changed: %w", err)
	}
	if o.DryRun {
		return c.describeReplacement(plan), nil
	}
	if o.Plan != "" && o.Plan != plan.digest() {
		return nil, control.Errorf(control.Conflict, "nothing was changed: the hosts of %s are no longer as they were shown. Run this command again", o.Alias)
	}
	order, err := c.detached.start(ctx, o.Alias, func(ctx context.Context) ([]control.Step, error) {
		control.Tell(ctx, control.Step{Alias: o.Alias, Text: "the daemon replaces the data now, and goes on if this command ends"})
		steps, err := c.completeReplacement(ctx, o, plan, db, user)
		return steps, orders.NoteFailure(ctx, c.Journal, o.Alias, "replace the data", err) // no command may be left to print it
	})
	if err != nil {
		return nil, err
	}
	return order.watch(ctx)
}

// completeReplacement carries a confirmed plan out, and ends the pause.
func (c *Replacements) completeReplacement(ctx context.Context, o control.Order, plan replacementPlan, db *dbduty.Database, user string) ([]control.Step, error) {
	if err := c.carryOutReplacement(ctx, plan, db, user); err != nil {
		return nil, control.Errorf(control.Unavailable, "%w\nNo data were deleted, but %[2]s may have no primary until this command succeeds. Run it again: mrkmctl adopt %[2]s --replace", err, o.Alias)
	}
	text := fmt.Sprintf("%s is the primary. The other hosts keep their data aside and copy; mrkmctl list %s shows when they follow", c.Names.Label(c.View().Self()), o.Alias)
	steps := []control.Step{{Alias: o.Alias, Text: text}}
	for _, h := range plan.others {
		if h.data == nil {
			steps = append(steps, control.Step{Alias: o.Alias, Text: c.Names.Label(h.Address) + " " + silentHostText})
		}
	}
	return c.endReplacement(ctx, o, user, steps...), nil
}

func (c *Replacements) carryOutReplacement(ctx context.Context, plan replacementPlan, db *dbduty.Database, user string) error {
	// Every view shows this reason, also after a fault has ended the order.
	why := fmt.Sprintf("paused by %s to replace its data (if that has failed, resume gives it up; to complete it, run on %s again: mrkmctl adopt %s --replace)",
		user, c.Names.Label(c.View().Self()), plan.alias)
	pause := orders.HoldArgs{Alias: plan.alias, User: user, Hold: state.Hold{Kind: cause.PauseOrder, Why: why}}
	if err := c.Holds.SendAll(ctx, plan.responding(c.View().Self()), pause); err != nil {
		return fmt.Errorf("pause all hosts: %w", err)
	}
	// The primary goes first: it needs its replicas to end the commits that are under way.
	for _, isPrimary := range []bool{true, false} {
		for _, h := range plan.others {
			if h.data == nil || h.data.AcceptsWrites != isPrimary {
				continue
			}
			if err := c.makeYield(ctx, h.Address, plan.alias, user); err != nil {
				return fmt.Errorf("stop the server of %s: %w", c.Names.Label(h.Address), err)
			}
			if isPrimary {
				control.Tell(ctx, control.Step{Alias: plan.alias, Text: c.Names.Label(h.Address) + " accepts no more writes"})
			}
		}
	}
	if err := db.Orders().Replace(ctx, plan.highestTimeline()); err != nil {
		return err
	}
	defer db.Orders().CancelReplacement()
	return c.awaitReplacement(ctx, plan.alias, db)
}

// makeYield returns nil when another host accepts no writes, and has tried to halt its server.
func (c *Replacements) makeYield(ctx context.Context, host netip.Addr, alias, user string) error {
	ctx, cancel := context.WithTimeout(ctx, yieldPatience)
	defer cancel()
	nonce, err := orders.NonceRequest.Ask(ctx, c.Peers, host, call.Nothing{})
	if err != nil {
		return err
	}
	if obeys, err := yieldRequest.Ask(ctx, c.Peers, host, yieldArgs{Nonce: nonce, Alias: alias, User: user}); err != nil {
		return err
	} else if !obeys {
		return errors.New("it is not paused, or the request came too late")
	}
	for {
		data, err := dataRequest.Ask(ctx, c.Peers, host, dataArgs{Alias: alias})
		switch {
		case err != nil:
			return err
		case data == nil, !data.Yields && data.AcceptsWrites:
			return fmt.Errorf("it still accepts writes. Stop it yourself; mrkmctl why %s has more", alias)
		case !data.Yields:
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("that has taken more than %v", yieldPatience)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// handleYield carries out a yieldRequest, and reports whether it obeys.
func (c *Replacements) handleYield(_ context.Context, from netip.Addr, r yieldArgs) bool {
	db := c.LocalDatabases.Get(r.Alias)
	if _, paused := c.State.Pause(r.Alias); db == nil || !paused || !c.Nonces.Use(r.Nonce) {
		return false
	}
	if db.Present().MayAcceptWrites() {
		e := journal.Entry{Event: journal.Commanded, Alias: r.Alias, User: r.User, Why: "stopped the primary to replace its data"}
		c.Journal.Add(e.GivenOn(from, c.View().Self()))
	}
	db.Orders().Yield()
	return true
}

// awaitReplacement returns nil when clients reach the new data on this host.
func (c *Replacements) awaitReplacement(ctx context.Context, alias string, db *dbduty.Database) error {
	ctx, cancel := context.WithTimeout(ctx, replacePatience)
	defer cancel()
	for {
		s := db.Present()
		own, _ := c.Names.Service(alias).Candidate(c.View().Self())
		if s.Phase == rules.Primary && own.Role == roster.Active {
			return nil
		}
		if s.Phase != rules.Primary && !s.IsReplacing() || ctx.Err() != nil {
			return fmt.Errorf("NO PRIMARY yet: mrkmctl why %s has the reason", alias)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// endReplacement ends the pause. A host that does not respond ends its own when it hears of the new data.
func (c *Replacements) endReplacement(ctx context.Context, o control.Order, user string, steps ...control.Step) []control.Step {
	if c.Holds.RefusePaused(o.Alias) == nil {
		return steps
	}
	var living []roster.Candidate
	for _, n := range c.Names.DataNodes(o.Alias) {
		if n.IsAlive() {
			living = append(living, n)
		}
	}
	resume := orders.HoldArgs{Alias: o.Alias, User: user, End: true, Note: "ended the pause of the database", Hold: state.Hold{Kind: cause.PauseOrder}}
	if _, err := c.Holds.SendEach(ctx, living, resume, o.DryRun); err != nil {
		return append(steps, control.Step{Alias: o.Alias, Failed: true, Text: fmt.Sprintf("NOT RESUMED on %v. Run mrkmctl resume %s", err, o.Alias)})
	}
	return append(steps, control.Step{Alias: o.Alias, Text: "the pause ends"})
}
