package problem

import (
	"net/netip"
	"time"
)

// This file has the rows of databases that problems of other parts explain. Package database has
// the other rows that all databases share.

// A primary whose transactions no other host has. Its peers are the other data hosts, so that a
// problem of one of them can explain it.
var (
	CatchingUp = Define[OfReplicas](Row{
		Code: "catching-up", Kind: KindDatabase, Severity: Quiet, Effect: Blocks, Journaled: true,
		Title:  "no replica of {alias} has all transactions of {host} yet",
		Remedy: "If this lasts, look into the log of the database server there. " + SeeWhy,
	})
	StaysNeeded = Define[OfReplicas](Row{
		Code: "stays-needed", Kind: KindDatabase, Severity: Warning, Effect: Blocks, After: time.Minute, Explains: []Code{CatchingUp.Code},
		Title:  "the replicas of {alias} still lack transactions of {host}, so no other host takes over by itself",
		Remedy: "Look for a replica that is slow. " + SeeWhy,
	})
	OnlyCopy = Define[OfReplicas](Row{
		Code: "only-copy", Kind: KindDatabase, Severity: Warning, Effect: Blocks, After: 15 * time.Second, Explains: []Code{CatchingUp.Code},
		Title:  "no replica confirms commits of {alias} on {host}, so no other host takes over by itself",
		Remedy: "Start a replica that may confirm commits. If that is not wanted, write synchronous: 0. " + SeeWhy,
	})
)

// ShutOut is about a primary. A client check can show that clients have another way to it.
var ShutOut = Define[AliasDetail](Row{
	Code: "clients-shut-out", Kind: KindDatabase, Severity: Critical, Clients: AllClients, NoticedLate: true,
	Explains: []Code{"database-mistake"}, // package dbreport has that row
	Title:    "the database of {alias} on {host} does not listen at an address of the service", Reason: "{detail}",
	Remedy:  "Correct the settings of the server there, and restart it.",
	TryMove: true,
})

// SeeServerLog begins the remedy of a problem for which no fault has one.
const SeeServerLog = "The log of the database server there may say more. "

const (
	clientsToo    = "Clients may not get in either."
	othersGoFirst = "Until it is repaired, any host that is ready goes first, and a move to this host is refused."
)

// Replicas.
var (
	Severed = Define[Refusal](Row{
		Code: "severed", Kind: KindDatabase, Severity: Warning, Effect: Stops, Firsthand: true, Spread: Shared,
		Explains: []Code{Unfollowing.Code, Behind.Code, Unready.Code, OnlyCopy.Code, CatchingUp.Code},
		Title:    "{host} cannot connect to the database of {alias} on {peers}", Reason: "{detail}",
		Remedy:  "Check that the port of that server is open in the firewall of {peers} and on the way, or correct the setting that refuses replicas. " + clientsToo,
		Besides: clientsToo,
	})
	Unfollowing = Define[Refusal](Row{
		Code: "unfollowing", Kind: KindDatabase, Severity: Warning, Effect: Doubts, Firsthand: true, After: 15 * time.Second, Explains: []Code{Behind.Code, OnlyCopy.Code},
		Title: "the replica of {alias} on {host} follows no primary", Reason: "{detail}",
		Remedy:  "Look into the log of the database server there. " + SeeWhy,
		Besides: SeeWhy,
	})
	Behind = Define[AliasDetail](Row{
		Code: "replica-behind", Kind: KindDatabase, Severity: Info, Effect: Doubts, Firsthand: true, Explains: []Code{OnlyCopy.Code},
		Title: "the replica of {alias} on {host} has not caught up", Reason: "{detail}",
		Remedy: "It needs a primary that runs, and time to get everything from it. If that takes too long, the logs of both servers may say why. Until then, any host that is ready goes first.",
	})
	Unready = Define[AliasDetail](Row{
		Code: "database-unready", Kind: KindDatabase, Severity: Warning, Effect: Doubts, Firsthand: true, Firm: true, Explains: []Code{Unfollowing.Code},
		Title: "the database of {alias} on {host} could probably not take over", Reason: "{detail}",
		Remedy:  SeeServerLog + othersGoFirst,
		Besides: othersGoFirst,
	})
)

// LittleSpace comes before the disk of a database is full.
var LittleSpace = Define[DataSpace](Row{
	Code: "little-space", Kind: KindDatabase, Severity: Info, OtherSeverity: "warning below 1 % of the disk",
	Title: "the disk of {alias} on {host} is almost full", Reason: "it has {left} left",
	Remedy: "Free some space there: the server cannot write when the disk is full.{earlier}",
})

// The arguments of these rows.
type (
	// Refusal is why a replica receives nothing from the database server of Peer.
	Refusal struct {
		Alias, Detail string
		Peer          netip.Addr
	}
	// OfReplicas names the other data hosts of an alias.
	OfReplicas struct {
		Alias string
		Peers []netip.Addr
	}
	// DataSpace is what is left on a disk. Earlier is a sentence about data that can go, or "".
	DataSpace struct{ Alias, Left, Earlier string }
)
