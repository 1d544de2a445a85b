package orders

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/node/duty"
	"murakumo/internal/node/naming"
	"murakumo/internal/node/unitduty"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// Drains takes this host out of service. Its gates wait until the host may stop, or is ready.
type Drains struct {
	Log     *slog.Logger
	View    func() *catalog.View
	Config  func() *config.Config
	State   *state.File
	Journal *journal.Journal
	Peers   *call.Peers
	Duties  *duty.Duties
	Units   *unitduty.Host
	Names   *naming.Names
	Survey  Survey
	Local   Local
	Holds   *Holds
	Moves   *Moves
	// ProvenChecks returns the aliases whose client checks are known to be right.
	ProvenChecks func() []string

	fenceTests fenceTests
}

// drain drains this host. If that is for all services, a step fails for each one that needs it.
func (c *Drains) drain(ctx context.Context, o control.Order, user, details string) ([]control.Step, error) {
	movesServer := !o.DryRun && c.hasStartedServer()
	steps, err := c.drainNode(ctx, o, user, details)
	if err == nil && o.Alias == "" {
		if movesServer && !hasFailed(steps) {
			c.awaitListeners(ctx)
		}
		steps = c.refuseStop(ctx, append(steps, c.refuseByClients(ctx)...))
	}
	return steps, err
}

func (c *Drains) undrain(ctx context.Context, o control.Order) error {
	err := c.State.StoreEnd(cause.DrainOrder, o.Alias, drainPatience)
	c.drained(ctx, o, cause.DrainOrder.End(), "ended the drain of "+drainedPart(o), nil)
	c.Holds.holdsChanged()
	if err != nil {
		return control.Errorf(control.Unavailable, "%w. Repair the disk", err)
	}
	return nil
}

// drainedPart returns what a drain, or its end, is about.
func drainedPart(o control.Order) string {
	if o.Alias == "" {
		return "this host"
	}
	return o.Alias + " on this host"
}

// drained records a drain of this node, or its end, so that mrkmctl why can tell what it led to.
// withdrawn are the names that this host leaves.
func (c *Drains) drained(ctx context.Context, o control.Order, reason, text string, withdrawn []string) {
	e := control.Commanded(ctx, o.Alias, "%s", text)
	e.Reason, e.Seconds, e.Note = reason, o.Seconds, o.Reason
	e.Names = withdrawn
	c.Journal.Add(e)
}

// drainNode makes this node give up its duties, and take none.
func (c *Drains) drainNode(ctx context.Context, o control.Order, user, details string) ([]control.Step, error) {
	begin := time.Now()
	names, err := c.Names.OwnAliases(o.Alias)
	if err != nil {
		return nil, err
	}
	h := state.Hold{Kind: cause.DrainOrder, Until: endAfter(o.Seconds), Why: "drained by " + user + details, ForTest: o.Action == control.TestFence}
	var steps []control.Step
	moving := map[int]string{} // the steps that have to be confirmed
	for _, name := range names {
		if err := c.Holds.RefusePaused(name); err != nil {
			return nil, err
		}
		say := func(format string, args ...any) {
			steps = append(steps, control.Step{Alias: name, Text: fmt.Sprintf(format, args...)})
		}
		var found comparisons
		if me, _ := c.Names.Service(name).Candidate(c.View().Self()); me.HasDuty() {
			found = c.Moves.recheck(ctx, name)
		}
		s := c.Names.Service(name)
		me, _ := s.Candidate(c.View().Self())
		served := slices.ContainsFunc(s.Candidates, func(n roster.Candidate) bool { return !n.Own && n.IsActive() })
		next, hasNext := s.Standby()
		switch single := me.Form == roster.Single; {
		case !single && !served && (!hasNext || next.Own):
			say("stays as it is: no other host serves it")
		case !single:
			h.Withdrawn = append(h.Withdrawn, name)
			say("this host gets no more clients; those that have cached its address can come for %.0f s more", me.TTL.Seconds())
		case me.Follows && me.HasDuty():
			steps = append(steps, control.Step{Alias: name, Text: "STAYS HERE: it follows the primary of another tool. Switch over with that tool, and run this command again", Failed: true})
		case me.Follows:
			say("follows the primary of another tool, also to this host: keep that tool from choosing it")
		case !me.HasDuty():
			say("this host does not take it over")
		case !hasNext:
			steps = append(steps, staysHere(name))
			if failing := c.Moves.failing(name, found); failing != "" {
				say("%s. Correct that, or run: mrkmctl move %s HOST --force", failing, shell.Word(name))
			}
		case o.DryRun:
			to, waits := c.Moves.preview(ctx, s, me.Address, next.Address, false)
			say("moves to %s%s", c.Names.Label(to), waits)
		default:
			moving[len(steps)] = name
			say("moves to %s", next.Label())
		}
	}
	if o.DryRun {
		return steps, nil
	}
	for _, name := range moving {
		if loss := c.Moves.ownLoss(ctx, name); loss != "" {
			return nil, control.Errorf(control.Conflict, "%s would not come back as a replica of %s, so nothing was drained: %s. To take it out all the same, run systemctl stop murakumo", c.Names.Label(c.View().Self()), name, loss)
		}
	}
	for _, name := range moving {
		s, self := c.Names.Service(name), c.View().Self()
		next, _ := s.Standby()
		to, err := c.Moves.prepare(ctx, s, self, next.Address, preparation{limit: prepareTime})
		if err != nil {
			return nil, fmt.Errorf("nothing was drained: %w", err)
		}
		if to != next.Address { // a later replica would go first
			others := bystanders(s, self, to)
			defer c.Moves.endMove(ctx, s, to, others)
			_ = c.Holds.SendAll(ctx, others, heldForMove(name, user, to)) // one that does not respond takes nothing over
		}
	}
	if err := c.State.StoreHold(o.Alias, h, drainPatience); err != nil {
		return nil, control.Errorf(control.Unavailable, "nothing was drained: %w. Repair the disk. mrkmctl move and systemctl stop murakumo work without it", err)
	}
	c.drained(ctx, o, string(cause.DrainOrder), "drained "+drainedPart(o)+details, h.Withdrawn)
	c.Holds.holdsChanged()
	for _, name := range h.Withdrawn {
		if err := c.Duties.Release(ctx, name, failover.ReasonManual); err != nil {
			return steps, err
		}
	}
	for i, name := range moving {
		steps[i] = c.Moves.confirm(ctx, name, catalog.Owner{}, begin)
		steps = append(steps, c.Moves.unstopped(ctx, name)...)
	}
	return steps, nil
}
