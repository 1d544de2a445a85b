package dbduty

import (
	"errors"
	"sync"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/database/rules"
)

// This file runs the transitions of a duty through the database. The hook of a transition runs when
// the server accepts writes, or when it no longer does.

// noTransition is the ID with which a duty that is active already takes its database.
const noTransition = 0

// transitions keeps the transition of the duty until its Outcome arrives.
type transitions struct {
	*dbBase

	mu sync.Mutex // guards the fields below
	// pending waits for the Outcome with lastID; nil: nothing waits.
	pending *failover.DutyEffect
	lastID  uint64
	// allowExit lets a daemon that stops go on. It is set while a Leave is under way.
	allowExit func()
	// closed reports that the runner has ended, so that no Outcome will come.
	closed bool
}

// BeginTransition starts what the database needs before the hook of a transition. It returns false if that is
// nothing, and the caller runs the hook.
func (db *Database) BeginTransition(e failover.DutyEffect) bool {
	t := db.transitions
	t.runner.TransitionStarted()
	switch {
	case e.Status == "active":
		t.take(t.hold(e))
	case t.runner.State().HoldsLease():
		id := t.hold(e)
		t.delayExit(t.Hooks.Expect())
		_, _, removed := t.Records.Service(t.name)
		t.runner.Leave(rules.Release{Reason: e.Reason, Why: e.Why, AliasRemoved: removed}.Leave(id))
	default:
		return false
	}
	return true
}

// take passes the lease of this host and its topology to the runner.
func (t *transitions) take(id uint64) {
	lease := t.Leases.Get(t.name)
	if lease == nil || lease.Grant().Token == 0 {
		t.runner.TakeFailed(rules.TakeFailed{TransitionID: id, Err: errors.New("this host does not hold the lease")})
		return
	}
	value, _ := lease.Value()
	topology, err := decodeTopology(value.Data)
	if err != nil {
		t.runner.TakeFailed(rules.TakeFailed{TransitionID: id, Err: err, Yield: true})
		return
	}
	t.runner.Take(rules.Take{Token: lease.Grant().Token, Topology: topology, Doubtful: value.Doubtful, TransitionID: id})
}

// finish passes an outcome to the transition that waits for it.
func (t *transitions) finish(outcome rules.Outcome) {
	if outcome.TransitionID == noTransition && outcome.Err != nil {
		t.Log.Warn("database: this host is no longer the primary", "alias", t.name, "error", outcome.Err)
	}
	e, allowExit := t.release(outcome.TransitionID)
	switch {
	case e == nil: // none waits, or a later one has replaced it
	case outcome.Err != nil:
		t.driver.Failed(e.Number, outcome.Err, outcome.Yield)
	default:
		t.duty.NoteWait(cause.WaitCommit, outcome.CommitWait)
		t.duty.EnqueueHook(e.Transition)
	}
	if allowExit != nil { // only now, so that the daemon also waits for the hook
		allowExit()
	}
}

// hold replaces the pending transition, and returns the ID of the new one.
func (t *transitions) hold(e failover.DutyEffect) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pending = &e
	t.lastID++
	return t.lastID
}

// release removes the pending transition if it has this ID, and returns it with its allowExit.
func (t *transitions) release(id uint64) (e *failover.DutyEffect, allowExit func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if id != t.lastID {
		return nil, nil
	}
	e, t.pending = t.pending, nil
	allowExit, t.allowExit = t.allowExit, nil
	return e, allowExit
}

// delayExit makes a daemon that stops wait for the pending transition, in place of an earlier one.
func (t *transitions) delayExit(allowExit func()) {
	t.mu.Lock()
	if !t.closed {
		allowExit, t.allowExit = t.allowExit, allowExit
	}
	t.mu.Unlock()
	if allowExit != nil {
		allowExit()
	}
}

// close lets the daemon exit after the runner has ended.
func (t *transitions) close() {
	t.mu.Lock()
	allowExit := t.allowExit
	t.allowExit = nil
	t.closed = true
	t.mu.Unlock()
	if allowExit != nil {
		allowExit()
	}
}
