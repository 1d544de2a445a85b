package program

import (
	"context"
	"net/netip"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// Controller carries out the calls that docs/reference/program.md describes. It needs no state of its own.
// Status and Demote also run concurrently with other calls.
type Controller interface {
	// Status describes the server. With an error, only the facts Unready, Busy and Uptime are valid.
	Status(ctx context.Context) (Answer, error)
	// Halt makes the server a replica that follows nobody, also after a restart, and returns its
	// position.
	Halt(ctx context.Context) (Answer, error)
	// Follow makes a halted server follow a primary, and returns at once.
	Follow(ctx context.Context, primary netip.Addr) error
	// Promote makes the server accept writes, and stores the timeline among its data. If replicas is
	// nil, a primary waits for the same replicas as before, and a new primary for none.
	Promote(ctx context.Context, t Timeline, replicas *SyncReplicas) error
	// SetSyncReplicas changes the replicas that writes wait for. A program gets the call "confirm".
	SetSyncReplicas(ctx context.Context, replicas SyncReplicas) error
	// Demote makes the server refuse writes.
	Demote(ctx context.Context, mode DemoteMode) error
}

// DemoteMode is how a primary ends. Its value is the argument of the call "demote".
type DemoteMode string

// The modes of a demotion.
const (
	Planned   DemoteMode = "planned" // the replicas receive everything first
	Immediate DemoteMode = "now"
)

// Builtin is what a controller in Go can do in addition. Programs have no calls for it.
type Builtin interface {
	database.Supervised
	database.Traceable
	// Reconcile brings what the daemon owns in the server up to date, based on the last Status. It
	// reports whether anything was due.
	Reconcile(ctx context.Context) bool
	// Problems returns the risks that the last Status has found in the settings of the server.
	Problems() []problem.Problem
	// OtherManager returns the fault of a server that another failover tool commands, or nil.
	OtherManager(ctx context.Context) (problem.Faults, error)
	// Describe adds to an examination what hosts compare. key is for [dbreport.NewSettings].
	Describe(ctx context.Context, key string, x *dbreport.Examination) error
	// FollowAnew is like Follow, but the server gets all data of the primary, even if it could resume where it was.
	// It keeps the old ones until then, with oldHistory as their [Facts.HistoryID]; "": that is not known.
	FollowAnew(ctx context.Context, primary netip.Addr) (oldHistory string, err error)
	// RequestAcks asks the replicas of a primary to report their offsets now. It does not wait for them.
	RequestAcks(ctx context.Context)
	// KeepDiscarded saves the data of a halted server before a repair overwrites them, and returns
	// where people find them.
	KeepDiscarded(ctx context.Context, at database.Position) (file string, err error)
	// KeepReplaced is like KeepDiscarded, for data that an operator has replaced with a timeline.
	KeepReplaced(ctx context.Context, at database.Position, replacement uint64) (file string, err error)
	// Size returns the bytes that a copy of the data needs at most.
	Size(ctx context.Context) (uint64, error)
	// CanKeep returns why KeepReplaced would fail, or leave no room for a copy of a size.
	CanKeep(ctx context.Context, copySize uint64) error
	// Kill ends the process of the server. No other call does: they return [database.ErrHung] or
	// [database.ErrDisobeys], and the rules decide.
	// wasRunning is false if it had ended by itself, or could not be killed.
	Kill(ctx context.Context) (wasRunning bool, err error)
}

// Down is an error that proves that the server serves no clients. After any other error of Status,
// the state of the server is unknown.
type Down struct {
	Err error
	// Ended reports that the server does not even listen, so it is of no use to wait for what it was told.
	Ended bool
	// Presence is what the controller knows about the process of the server.
	Presence database.Presence
}

func (d Down) Error() string { return d.Err.Error() }
func (d Down) Unwrap() error { return d.Err }
