package rules

import (
	"net/netip"

	"murakumo/internal/database"
)

// Event is an input of Step. It is nil if only time has passed.
type Event any

// Events from the local server.
type (
	// Polled is the result of [Server.Poll].
	Polled struct{ database.Status }
	// PollFailed reports that the server does not respond. Status has what is known without it.
	PollFailed struct {
		database.Status
		Err error
	}
	// DiskProbed is the result of ProbeDisk.
	DiskProbed struct{ Err error }
)

// Events from the duty, which owns the lease.
type (
	// Take orders this host to take over. It holds the lease with this token and this topology.
	Take struct {
		Token    uint64
		Topology Topology
		// Doubtful reports that the arbiter was recovered, and may have lost a newer topology.
		Doubtful bool
	}
	// Leave orders this host to give up the role of primary.
	Leave struct {
		// Planned reports that the replicas get all transactions first.
		Planned bool
		// Final reports that this daemon will not report a position to the next primary.
		Final bool
	}
	// LeaseLost reports that the lease has ended.
	LeaseLost struct{}
)

// Events from other hosts.
type (
	// PositionRequested is the RequestPosition of the host with the lease. SendPosition responds.
	PositionRequested struct {
		Request  uint64 // identifies the request on this host
		Token    uint64
		SystemID string // of the requesting host's database
		// Lineage has the promotions that the requesting host knows. The local server can have
		// replicated a promotion that its daemon has not heard of, and that the arbiter has lost.
		Lineage Lineage
	}
	// PositionReceived is another host's response to RequestPosition.
	PositionReceived struct {
		Host  netip.Addr
		Token uint64 // of the request
		database.PositionReport
	}
	// PrimaryAnnounced reports that there is a new primary.
	PrimaryAnnounced struct{}
	// ProgressReceived reports to a primary how far a replica is.
	ProgressReceived struct {
		Host netip.Addr
		database.History
	}
	// CommitPointReceived is the primary's response to SendProgress: how far commits are confirmed.
	CommitPointReceived struct{ database.History }
)

// Events from an operator.
type (
	// Adopted makes the restored data of this host the data of the database.
	Adopted struct{}
	// Rebuild orders this host to copy the data of the primary. The old data are kept aside.
	Rebuild struct{}
	// Restart orders a replica to restart its server, if the server still has this RunID.
	Restart struct{ RunID string }
)

// TaskDone is the event that ends the effect with the same TaskID.
type TaskDone struct {
	TaskID uint64
	Err    error
	// Report is the result of Halt, Fetch, Repair and Copy.
	Report database.PositionReport
	// Token, Topology and Version are the lease as ReadTopology found it.
	Token    uint64
	Topology Topology
	Version  uint64
	// Source is the result of QueryServer.
	Source database.Source
}
