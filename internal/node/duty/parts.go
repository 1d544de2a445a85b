package duty

import (
	"context"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/why"
)

// This file declares what a duty needs of its parts. Package node creates the parts.

// Parts are what follows one duty besides virtual IPs, routes and hooks.
type Parts struct {
	Database Database // nil: the service has no data that are replicated
}

// Database is the replicated database of an alias on this host; see dbduty.Database.
type Database interface {
	// Run runs the database until ctx is done.
	Run(ctx context.Context) error
	// BeginTransition reports whether the server has to change before the hook of a transition. The
	// database then calls [Duty.EnqueueHook] itself.
	BeginTransition(failover.DutyEffect) bool
	// LeaseLost tells the database that this host no longer has the lease.
	LeaseLost()
	// DescribeCandidate adds the database to the situation. It returns why this host may not take
	// over, or "". isReserved reports that the file lets only an operator choose this host.
	DescribeCandidate(at *failover.Situation) (obstacle string, isReserved bool)
	// AwaitedData returns the host for whose data a takeover waits; zero: it waits for none.
	AwaitedData() cause.Cause
	// RunsPrimary reports whether the server is the primary.
	RunsPrimary() bool
	Describe() *why.Database
	Problems() []problem.Problem
}
