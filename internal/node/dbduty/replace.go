package dbduty

import (
	"context"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/database"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// This file has the part of one host in mrkmctl adopt --replace. Package dborders leads through it.

// AwaitServer returns the state after a new poll of the running server, or after a few seconds. The
// operator may have started the server with other data a moment ago.
func (o Orders) AwaitServer(ctx context.Context) rules.State {
	if server, ok := o.server.(loginRetrier); ok { // the restored data can have other accounts
		server.LogInAgain()
	}
	began := time.Now()
	return o.await(ctx, func(s rules.State) bool { return s.Polls.PolledAt.After(began) && s.Server.Up })
}

// Offer describes the data of this host, or returns why they cannot replace those of the database.
func (o Orders) Offer(ctx context.Context) (database.Offer, error) {
	s := o.runner.State()
	if err := o.explain(s.RefuseReplacement(), s); err != nil {
		return database.Offer{}, err
	}
	offer, err := o.server.Offer(ctx)
	if err != nil {
		return offer, control.Errorf(control.Conflict, "%w", err)
	}
	return offer, nil
}

// CanYield returns why this host could not keep its data aside and copy the offered ones, or nil.
func (o Orders) CanYield(ctx context.Context, offer database.Offer) error {
	if s := o.await(ctx, rules.State.IsServerKnown); !s.Polls.HasStatus {
		return o.explain(rules.RefusedNoStatus, s)
	}
	return o.server.CanYield(ctx, offer)
}

// Yield stops the primary or halts the replica on this paused host. It does not wait for that.
func (o Orders) Yield() {
	if o.runner.State().Polls.HasStatus {
		o.runner.Order(rules.YieldOrdered{})
	}
}

// Replace lets this host take over with its data in place of those of the database. It does not
// wait for that. above is [rules.ReplacementOrdered.Above].
func (o Orders) Replace(ctx context.Context, above uint64) error {
	s := o.runner.State()
	if err := o.explain(s.RefuseReplacement(), s); err != nil {
		return err
	}
	if server, ok := o.server.(adopter); ok {
		if err := server.Choose(ctx, s.Data.SystemID); err != nil {
			return control.Errorf(control.Conflict, "%w", err)
		}
	}
	o.pass(ctx, "replaced the data of all hosts by those of this host", rules.ReplacementOrdered{Above: above})
	return nil
}

// CancelReplacement withdraws the order of Replace, unless the takeover has begun.
func (o Orders) CancelReplacement() { o.runner.Order(rules.ReplacementCanceled{}) }

// endPause ends the pause of a host that has heard of a replacement, also after the command has ended.
func (db *Database) endPause() {
	if _, paused := db.State.Pause(db.name); !paused {
		return
	}
	db.Journal.Add(journal.Entry{
		Event: journal.Commanded, Alias: db.name, Reason: cause.PauseOrder.End(),
		Why: "ended the pause of the database, by replacing its data",
	})
	db.State.EndHold(cause.PauseOrder, db.name)
	db.HoldsChanged.Set()
	db.driver.Wake()
}
