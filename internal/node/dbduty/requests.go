package dbduty

import (
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
)

// This file declares the requests between hosts that are about databases. Where the
// arguments are a string, they are the alias.

var (
	// haltRequest makes a data host stop receiving, and report its position.
	haltRequest = call.DeclareGuarded[haltArgs, haltReply]("halt", func(a haltArgs) string { return a.Alias })
	// sourceRequest returns the server of a host, and nil if the host cannot describe it.
	sourceRequest = call.DeclareGuarded[string, *database.Source]("source", call.Alias)
	// logEndRequest returns how far the log of a primary goes, without asking its server. It returns
	// nil if the host has no primary.
	logEndRequest = call.DeclareGuarded[string, *database.LogEnd]("log-end", call.Alias)
	// announceRequest tells a data host that the database has a new primary.
	announceRequest = call.DeclareGuarded[string, call.Nothing]("summon", call.Alias)
	// progressRequest tells the primary how far a replica is. It returns what the primary knows to
	// be confirmed, and nil if the host lacks the database.
	progressRequest = call.DeclareGuarded[progressArgs, *database.History]("tell", func(a progressArgs) string { return a.Alias })

	// CheckpointRequest makes the primary write a checkpoint. It returns how long that took, 0
	// if there was none, and a negative time if it has failed.
	CheckpointRequest = call.DeclareGuarded[CheckpointArgs, time.Duration]("checkpoint", func(a CheckpointArgs) string { return a.Alias })
	// RestartRequest returns what waits for a restart of a server, and nil if that is not known. It
	// can also restart a replica.
	RestartRequest = call.DeclareGuarded[RestartArgs, *dbreport.Member]("restart", func(a RestartArgs) string { return a.Alias })
	// ExamineRequest makes a host examine its server now, and reports whether that has worked.
	ExamineRequest = call.DeclareGuarded[string, bool]("examine", call.Alias)
	// ExamineIfCalmRequest is ExamineRequest of a daemon, for which no operator waits. A server in trouble is left alone.
	ExamineIfCalmRequest = call.DeclareGuarded[string, bool]("examine-if-calm", call.Alias)
	// CompareRequest makes a replica compare its server with the others now. It returns nil if the
	// host has no replica.
	CompareRequest = call.DeclareGuarded[string, *Comparison]("compare", call.Alias)
	// DatabasesRequest returns the databases of a host by alias.
	DatabasesRequest = call.Declare[call.Nothing, map[string]*why.Database]("databases", call.Relayable)

	// FactsRequest returns all that a host knows of itself without measuring. Its handler is in
	// package survey, which knows all parts of a node.
	FactsRequest = call.Declare[call.Nothing, doctor.Facts]("facts", call.Relayable)
)

// HandleRequests sets the handlers of these requests.
func (d *Databases) HandleRequests() {
	d.options.Peers.SetKeys(d.keyrings)
	haltRequest.Handle(d.options.Peers, d.handleHalt)
	sourceRequest.Handle(d.options.Peers, d.handleSource)
	logEndRequest.Handle(d.options.Peers, d.handleLogEnd)
	announceRequest.Handle(d.options.Peers, d.handleAnnounce)
	progressRequest.Handle(d.options.Peers, d.handleProgress)
	CheckpointRequest.Handle(d.options.Peers, d.handleCheckpoint)
	RestartRequest.Handle(d.options.Peers, d.handleRestart)
	ExamineRequest.Handle(d.options.Peers, d.handleExamine)
	ExamineIfCalmRequest.Handle(d.options.Peers, d.handleExamineIfCalm)
	CompareRequest.Handle(d.options.Peers, d.handleCompare)
	DatabasesRequest.Handle(d.options.Peers, d.handleDatabases)
}
