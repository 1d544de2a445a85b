package duty

import (
	"context"
	"time"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/cloud"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/why"
)

// This file declares what a duty needs of its parts. Package node creates the parts.

// Parts are what follows one duty besides virtual IPs, routes and hooks.
type Parts struct {
	Database  Database // nil: the service has no data that are replicated
	Units     Units
	Resources Resources
	Sites     Sites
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
	// Hindrances returns why a takeover by this replica, or its clients, would probably fail.
	Hindrances() []problem.Problem
	// AwaitedData returns the host for whose data a takeover waits; zero: it waits for none.
	AwaitedData() cause.Cause
	Describe() *why.Database
	Problems() []problem.Problem
}

// Units are the systemd units of an alias, with their disks and their fence; see unitduty.Units.
type Units interface {
	// Watch watches the units until ctx is done.
	Watch(ctx context.Context) error
	// SettingsChanged tells the units of a reload.
	SettingsChanged()
	// End stops the units in the background, after the duty has ended.
	End()

	// Work returns what has to succeed before the hook of a transition, nil for nothing.
	Work(failover.Transition) func(context.Context) error
	// HasCaused reports whether the error of a hook comes from that work.
	HasCaused(err error) bool
	// NoteVIPs takes the result of an attempt to add the virtual IPs.
	NoteVIPs(err error)

	// MayRun reports whether there are units, and no proof that they are stopped.
	MayRun() bool
	// KeepsLease reports whether only the lease keeps other hosts from starting the units.
	KeepsLease() bool
	// Fence returns how much longer than the lease other hosts have to wait for this host.
	Fence() time.Duration
	// Hindrances returns why this host cannot start the units.
	Hindrances() []problem.Problem
	// Pause returns the order because of which the units are left alone.
	Pause() (_ state.Hold, paused bool)

	// IsWorking reports whether the daemon is starting or stopping the units.
	IsWorking() bool
	// WithFailedUnit adds to the failure of the duty the unit that has caused it, if one has.
	WithFailedUnit(failure problem.Problem) problem.Problem
	Report(*why.Report)
	Problems() []problem.Problem
}

// Resources are the addresses of an alias in a cloud, and what verify looks for; see cloudduty.Resources.
type Resources interface {
	// Begin lets Follow run programs until ctx is done. wait returns when all have ended.
	Begin(ctx context.Context) (wait func())
	// Follow is [failover.DutyShell.Follow].
	Follow(cloud.Situation) time.Time
	// Claim makes the cloud move the addresses here. With activation, the journal waits for that.
	Claim(activation bool)
	// Hindrances returns why the cloud would not move the addresses to this standby.
	Hindrances() []problem.Problem
	// IsBlind reports whether the cloud cannot be asked.
	IsBlind() bool
	Problems() []problem.Problem
}

// Sites knows whether another site may have an active host for an alias; see sitewatch.Alias.
type Sites interface {
	// Obstacle returns why this host takes no lease because of other sites, or "".
	Obstacle() string
	Problems() []problem.Problem
}
