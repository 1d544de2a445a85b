package rules

import (
	"time"

	"murakumo/internal/database/dbreport"
)

// This file decides when the check beside a database, such as that of a pool, moves the primary.
//
// Its result is no part of the health of the alias: it ends no primary, and keeps no host from
// taking over. It can only order a planned move. A check that needs the local server to be the
// primary fails on all replicas, so a failure there proves nothing.

const (
	// sideCheckPatience is how long a pool may need to reach a new primary. PgBouncer tries again
	// after 15 s by default.
	sideCheckPatience = 20 * time.Second
	// minMoveBackoff is the least time between two moves that one host orders. A check that fails
	// under load would follow the clients, so each further move doubles it, up to maxMoveBackoff.
	minMoveBackoff = time.Minute
	maxMoveBackoff = time.Hour
)

// SideCheck is what the check has shown since this host has had its present role.
type SideCheck struct {
	// Primary is that role.
	Primary bool
	// Passed reports that the check has succeeded once.
	Passed bool
	// FailingSince is zero unless the check counts as failed. Error is its last error.
	FailingSince time.Time
	Error        string
	// MoveError is why the last attempt to move the primary did not.
	MoveError string

	// MovedAt is when the check last moved the primary away, and Backoff how long it does not do so
	// again. Both outlive the role.
	MovedAt time.Time
	Backoff time.Duration
}

// ForRole returns the state with which the check begins again.
func (c SideCheck) ForRole(phase Phase) SideCheck {
	return SideCheck{Primary: phase == Primary, MovedAt: c.MovedAt, Backoff: c.Backoff}
}

// IsFailing reports whether the check counts as failed.
func (c SideCheck) IsFailing() bool { return !c.FailingSince.IsZero() }

// Result returns the state of the check as other hosts get it.
func (c SideCheck) Result() dbreport.CheckResult {
	switch {
	case c.IsFailing():
		return dbreport.CheckBad
	case c.Passed:
		return dbreport.CheckGood
	}
	return ""
}

// SeeksTarget reports whether the check fails on a primary, so that other hosts are worth asking.
func (c SideCheck) SeeksTarget(s State) bool { return c.Primary && c.IsFailing() && s.Phase == Primary }

// Moves reports whether the check moves the primary to a host whose own check has a result.
//
// A host whose check succeeds is better. Any other one is only worth a try if the check has worked
// on this primary, and has then failed for long. So a check that works nowhere moves nothing, and
// one that breaks everywhere moves the primary once.
func (c SideCheck) Moves(now time.Time, to dbreport.CheckResult) bool {
	if !c.IsFailing() || now.Sub(c.MovedAt) < c.Backoff {
		return false
	}
	lasts := now.Sub(c.FailingSince) >= sideCheckPatience
	if to == dbreport.CheckGood {
		return c.Passed || lasts
	}
	return c.Passed && lasts
}

// RecordMove doubles the backoff. After a calm time, it is short again.
func (c *SideCheck) RecordMove(now time.Time) {
	c.Backoff = min(2*c.Backoff, maxMoveBackoff)
	if now.Sub(c.MovedAt) >= 2*maxMoveBackoff {
		c.Backoff = minMoveBackoff
	}
	c.MovedAt = now
}
