package database

import "net/netip"

// Event is an input of Step. It is nil if only time has passed.
type Event any

type (
	// Looked reports how the server looks.
	Looked struct{ Status }
	// Unseen reports that the server does not answer. The status has what is known all the same.
	Unseen struct {
		Status
		Err error
	}
	// Touched is the result of Touch.
	Touched struct{ Err error }
	// Take tells this host to take over. It holds the lease with this token and this note. Doubtful: there may have been a
	// newer one, because the arbiter was recovered.
	Take struct {
		Token    uint64
		Note     Topology
		Doubtful bool
	}
	// Leave tells this host to give the database up. Planned: replicas get everything first. Final: its daemon will not report a position
	// to the next primary.
	Leave struct{ Planned, Final bool }
	// Lost reports that the lease has ended.
	Lost struct{}
	// Asked is the request of a host with the lease: stop receiving, and report the position. It is answered by Reply.
	Asked struct {
		Request, Token uint64
		System         string // of the database that the asking host has
		// Lineage is that of the asking host. A server can have received a promotion that its daemon has not heard of, and that the arbiter has lost.
		Lineage Lineage
	}
	// Reported is the answer of another host to Ask.
	Reported struct {
		Host  netip.Addr
		Token uint64 // of the request
		PositionReport
	}
	// Summoned reports that there is a new primary.
	Summoned struct{}
	// Done is the result of the effect with this number.
	Done struct {
		Number  uint64
		Err     error
		Report  PositionReport // of Halt, Fetch
		Token   uint64         // of Read, that of the lease
		Note    Topology       // of Read, with its version
		Version uint64
		Source  Source // of Find
	}
	// ProgressReceived reports how far a replica is, and Heard what its primary knows to be confirmed.
	ProgressReceived struct {
		Host netip.Addr
		History
	}
	Heard struct{ History }
	// Chosen reports that an operator has made the restored data of this host those of the database.
	Chosen struct{}
	// Rebuild tells this host to copy the data of the primary, for an operator. The old ones are kept aside.
	Rebuild struct{}
	// Restart tells a replica to start again, for an operator, if its server still has this run.
	Restart struct{ Run string }
)

// Effect is something to do. Those with a number end with one Done; a new one replaces the one before, whose result no
// longer counts. The server carries out one at a time.
type Effect any

type (
	// RequestPosition asks another host to halt, and to report its position.
	RequestPosition struct {
		Host     netip.Addr
		Token    uint64
		SystemID string
		Lineage  Lineage
	}
	// Reply answers a request of another host.
	Reply struct {
		Request uint64
		PositionReport
	}
	// Tell tells the primary how far this replica is. It can end with Heard.
	Tell struct {
		Host netip.Addr
		History
	}
	// Warn reports that confirmed transactions may have been lost, as the server is known to do.
	Warn struct{ Why string }
	// Summon tells the other hosts that there is a new primary.
	Summon struct{}
	// Kill ends the server at once.
	Kill struct{}
	// Tend lets the server keep up what is the daemon's own.
	Tend struct{}
	// Touch writes something small to the disks of the primary. It ends with Touched.
	Touch struct{}
	// Ended ends what Take or Leave began. With an error it can also come later: this host is no longer the primary, and
	// has to take over again if it keeps the lease. Yield: another host should go first.
	Ended struct {
		Err   error
		Yield bool
	}

	// Read reads the newest note, through the leader of the arbiter.
	Read struct{ Number uint64 }
	// Write stores a note, if this host still holds the lease.
	Write struct {
		Number uint64
		Note   Topology
	}
	// Find asks a host for its server, as others would follow it.
	Find struct {
		Number uint64
		Host   netip.Addr
	}

	// Halt makes the server a replica that follows nobody, starts it if necessary, and waits until it has applied everything.
	Halt struct{ Number uint64 }
	// Fetch lets the server follow another replica up to a position, and then halts it.
	Fetch struct {
		Number uint64
		Own    PositionReport // of this host, when it was halted
		From   Source
	}
	// Promote makes the server accept writes on a new timeline. Commits wait for the group.
	Promote struct {
		Number   uint64
		Timeline uint64
		Group    SyncGroup
	}
	// Confirm changes whom commits wait for.
	Confirm struct {
		Number   uint64
		Timeline uint64
		Group    SyncGroup
	}
	// Prove commits a message, and ends when that is confirmed.
	Prove struct{ Number uint64 }
	// Follow makes the server follow a primary. Their histories were compared.
	Follow struct {
		Number uint64
		Own    PositionReport // of this host, when it was halted
		Source Source
	}
	// Repair removes what the primary lacks, and halts the server.
	Repair struct {
		Number uint64
		Source Source
	}
	// Copy replaces missing data, or data that an operator gave up, by those of the primary, and halts the server.
	Copy struct {
		Number uint64
		Source Source
	}
	// Stop ends the server in the planned way: replicas have everything then.
	Stop struct{ Number uint64 }
	// Shutdown ends a replica in the orderly way. Its server is [Restartable].
	Shutdown struct{ Number uint64 }
)
