package duty

import (
	"cmp"
	"context"
	"strings"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/database/product"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/control"
)

// Order carries out an order of an operator about the data of this host. It returns the state before, and when the newest
// transaction of this host was committed.
func (r *Database) Order(ctx context.Context, order control.DatabaseOrder) (before rules.State, newest time.Time, err error) {
	if x, ok := r.server.(interface{ LogInAgain() }); ok && order == control.Adopt { // an administrator may have followed the advice of the last attempt
		x.LogInAgain()
	}
	// The daemon may have just started, and the data may have just been chosen on another host.
	before = r.await(ctx, func(s rules.State) bool {
		return s.Polls.HasStatus && (order != control.Rebuild || s.Data.SystemID != "") && (order != control.Adopt || !isStopped(s))
	})
	newest = r.newest()
	if order == control.Adopt && isAdopted(before) {
		return before, newest, nil
	}
	if err := refuseOrder(r.name, order, before, r.cfg); err != nil {
		return before, newest, err
	}
	switch order {
	case control.Rebuild:
		if x, ok := r.server.(interface{ CanCopy() error }); ok && !before.Server.Empty {
			if err := x.CanCopy(); err != nil {
				return before, newest, control.Errorf(control.Conflict, "nothing was changed: %w", err)
			}
		}
		r.Journal.Add(control.Commanded(ctx, r.name, "ordered a copy that replaces the data of this host"))
		r.runner.Rebuild()
		return before, newest, nil
	case control.Adopt:
		if before.Data.SystemID == "" { // otherwise the voters store its note already, and one may be lost
			if err := r.storable(ctx); err != nil {
				return before, newest, err
			}
		}
		if err := r.server.Ready(ctx); err != nil {
			return before, newest, control.Errorf(control.Conflict, "%w", err)
		}
		if s := r.await(ctx, func(s rules.State) bool { return s.Data.SystemID != "" || s.Data.NotAdopted }); s.Data.SystemID == "" && !s.Data.NotAdopted {
			return before, newest, control.Errorf(control.Conflict, "%s", unchosen(r.name, s)) // the arbiter may have a choice
		}
		if x, ok := r.server.(interface { // last, because what it marks stays when the order is refused
			Choose(context.Context, string) error
		}); ok {
			if err := x.Choose(ctx, before.Data.SystemID); err != nil {
				return before, newest, control.Errorf(control.Conflict, "%w", err)
			}
		}
		r.Journal.Add(control.Commanded(ctx, r.name, "chose the data of this host"))
		r.runner.Adopt()
		r.adopted.Store(true)
		r.acceptLoss.Store(before.AwaitsAdoption())
	case control.AcceptLoss:
		r.Journal.Add(control.Commanded(ctx, r.name, "accepted that transactions are lost"))
		r.acceptLoss.Store(true)
	}
	r.duty.driver.Wake()
	return before, newest, nil
}

// Present returns the state of the database on this host.
func (r *Database) Present() rules.State { return r.runner.State() }

// isAdopted reports whether an earlier order chose the data of this host: it is the primary, or becomes that now.
func isAdopted(s rules.State) bool {
	return s.Phase == rules.Primary || s.Lease.Token != 0 && !s.AwaitsAdoption()
}

// IsRestored reports whether this host has a restored backup, although an operator has chosen the data of the database before.
func (r *Database) IsRestored() bool {
	s := r.runner.State()
	return s.Data.SystemID != "" && s.AwaitsAdoption()
}

// isStopped reports whether the server has data that nobody has chosen, and does not run.
func isStopped(s rules.State) bool {
	return s.Data.SystemID == "" && !s.Server.Empty && !s.Server.Up
}

// refuseOrder returns why an order about data makes no sense, nil if it does.
func refuseOrder(alias string, order control.DatabaseOrder, s rules.State, cfg *config.Database) error {
	server := product.Of(cfg.Kind)
	switch {
	case !s.Polls.HasStatus:
		return control.Errorf(control.Conflict, "the database of %s cannot be used: %s", alias, cmp.Or(s.Wait.Why, "it does not respond"))
	case order == control.Adopt && s.Data.SystemID != "" && !s.AwaitsAdoption():
		return control.Errorf(control.Conflict, "the data of %s were chosen already; mrkmctl why %s shows where they are", alias, alias)
	case order == control.Adopt && s.Server.Empty && server.Create != "":
		return control.Errorf(control.Conflict, "%s has no data of %s: run this on the host that has them, or %s", cfg.Data, server.Name, server.Create)
	case order == control.Adopt && isStopped(s) && s.Polls.Failures > 0 && !s.Wait.ServerFailed: // Why is older
		return control.Errorf(control.Conflict, "the data of %s cannot be chosen yet, because the server has not responded to this daemon: run this command again in a moment", alias)
	case order == control.Adopt && isStopped(s) && s.Polls.Failures > 0:
		return control.Errorf(control.Conflict, "the data of %s cannot be chosen yet, because the server runs and this daemon cannot use it: %s", alias, s.Wait.Why)
	case order == control.Adopt && isStopped(s) && !s.Data.NotAdopted:
		return control.Errorf(control.Conflict, "%s", unchosen(alias, s))
	case order == control.Adopt && isStopped(s): // the daemon starts no server whose data nobody has chosen
		return control.Errorf(control.Conflict, "the server with the data of %s does not run%s: start it, and run this command again", alias, strings.TrimSuffix(" ("+s.Wait.Why+")", " ()"))
	case order == control.Rebuild && s.Lease.Token != 0:
		return control.Errorf(control.Conflict, "this host is the primary of %s: move it first with mrkmctl move %s", alias, alias)
	case order != control.Adopt && order != control.AcceptLoss && s.Data.SystemID == "":
		return control.Errorf(control.Conflict, "%s", unchosen(alias, s))
	case order != control.Adopt && order != control.Rebuild && (s.Server.Empty || s.Server.RepairIncomplete || s.Server.NeverJoined || s.Recovery.RebuildOrdered),
		order == control.Promote && (s.AwaitsAdoption() || s.Server.SystemID != s.Data.SystemID): // it would recover the arbiter first
		return control.Errorf(control.Conflict, "this host has no complete copy of the data of %s: mrkmctl why %s shows which host has one", alias, alias)
	case order == control.AcceptLoss && len(s.Wait.Missing) == 0: // otherwise it would hold for a later takeover
		return control.Errorf(control.Conflict, "this host does not wait for data of %s that only others have: mrkmctl why %s shows which host does", alias, alias)
	}
	return nil
}

// await returns the state of the database when it is as wanted, or after databaseTimeout.
func (r *Database) await(ctx context.Context, is func(rules.State) bool) rules.State {
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	for {
		s := r.runner.State()
		if is(s) {
			return s
		}
		select {
		case <-ctx.Done():
			return s
		case <-time.After(50 * time.Millisecond):
		}
	}
}
