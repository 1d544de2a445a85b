package problem

import (
	"net/netip"
	"time"
)

// This file has the rows about services that follow the primary of another tool.

var (
	// NotChosen is no fault. It carries the result of the check, which NoneChosen shows.
	NotChosen = Define[AliasDetail](Row{
		Code: "not-chosen", Kind: KindService, Severity: Quiet, Effect: Stops, Firsthand: true, Journaled: true, FromLastGood: true,
		Title: "follow of {alias} does not pass on {host}", Reason: "{detail}",
		Remedy: "That is right on a replica. To test it there: mrkmctl check {alias}",
	})
	NoneChosen = Define[AliasDetail](Row{
		Code: "none-chosen", Kind: KindService, Severity: Warning, Effect: Stops, Journaled: true,
		Title: "follow of {alias} passes on no host", Reason: "{detail}",
		Remedy: "If the check cannot log in or connect, correct that. Wait if the other tool is choosing a primary. Otherwise look at that tool, and make sure that murakumo runs on its primary. " +
			"To test the check there: mrkmctl check {alias}",
	})
	SeveralChosen = Define[Primaries](Row{
		Code: "several-chosen", Kind: KindService, Severity: Warning, Spread: Shared, After: 3 * time.Second,
		Title: "follow of {alias} passes on more than one host", Reason: "it passes on {peers}, so the service does not move",
		Remedy: "If these servers all accept writes and should not, stop all but one now. If they are equal, as in Galera, " +
			"use a check that passes on only one of them, or write check in place of follow.",
	})
)

// Primaries are the hosts on which follow passes.
type Primaries struct {
	Alias string
	Peers []netip.Addr
}
