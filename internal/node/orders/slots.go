package orders

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/control"
)

// This file lets a planned move mend its target first, if that lacks nothing but logical slots. The gate
// lets such a target pass, so no replica restarts for a move that is refused for another reason.

// SlotBringer restarts a replica for copies of the primary's slots. It returns what it has done, or
// what a dry run would do.
type SlotBringer func(ctx context.Context, o control.Order, host netip.Addr, user string) (string, error)

// bringsSlots reports whether some work restarts a host for slots before it takes over a service. Forced
// work waits for nothing.
func (w plannedWork) bringsSlots(alias string, host roster.Candidate) bool {
	found := w.compared[alias]
	return !w.isForced && found[host.Address].OnlySlots && found.onlyFails(host)
}

// bringSlots brings the missing slots to the target of a move that has passed the gate. It returns
// the step that tells of it, or none if no slot is missing.
func (c *Moves) bringSlots(ctx context.Context, w plannedWork, m move, user string, limit time.Duration) ([]control.Step, error) {
	alias, target := m.service.Name, m.to
	if m.endsOutage || !w.bringsSlots(alias, target) {
		return nil, nil
	}
	bringing, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	done, err := c.BringSlots(bringing, control.Order{Alias: alias, DryRun: w.isDryRun}, target.Address, user)
	if err == nil && !w.isDryRun {
		err = c.expectNoLack(ctx, w, m)
	}
	if err != nil {
		return nil, control.Errorf(control.Conflict, "%s would fail clients, because %s. That could not be mended: %w. "+
			"To move all the same: mrkmctl move %s %s --force",
			target.Label(), w.compared[alias][target.Address].Fails, err, shell.Word(alias), shell.Word(target.Label()))
	}
	return []control.Step{{Alias: alias, Text: done}}, nil
}

// expectNoLack compares the target of a move again after its restart. Only now does it show whether the
// host has the plugins of its new slots.
func (c *Moves) expectNoLack(ctx context.Context, w plannedWork, m move) error {
	alias := m.service.Name
	found := c.recheck(ctx, alias)
	if fails := found[m.to.Address].Fails; fails != "" {
		return errors.New("after its restart, " + fails)
	}
	w.compared[alias] = found
	c.AwaitReady(ctx, alias, m.to.Address, gateTime)
	return nil
}
