package problem

import (
	"net/netip"
	"time"

	"murakumo/internal/lib/shell"
)

// This file has the rows about what follows a duty: an address in a cloud, or what verify looks for.

const takeByHand = "If it is off or serves no clients, run on {host}: mrkmctl run-hook {alias}"

// What is wrong with a cloud.
var (
	CloudUnready = Define[CloudAddress](Row{
		Code: "cloud-unready", Kind: KindConfiguration, Severity: Warning, Effect: Doubts, Firsthand: true, Firm: true,
		Title: "{host} could not take {address} of {alias} in the cloud", Reason: "{detail}",
		Remedy: "Repair that; mrkmctl doctor tests it at once. Until then, any host that is ready goes first, and a move to this host is refused.",
	})
	CloudSilent = Define[CloudFailure](Row{
		Code: "cloud-silent", Kind: KindService, Severity: Warning, Spread: Shared, Lingers: 2 * time.Minute,
		Title: "{host} cannot ask the cloud, so no failover is possible there", Reason: "{detail}",
		Remedy: "Look at the status page of the cloud, and at the way to its API. Addresses stay where they are: do not drain or stop an active host now.",
	})
	Undelivered = Define[CloudAddress](Row{
		Code: "undelivered", Kind: KindService, Severity: Critical, Clients: AllClients,
		After: settling, // for a move that is under way
		Title: "the cloud does not deliver {address} to {host}, which is active for {alias}", Reason: "{detail}",
		Remedy: "The host tries again, and hands over to a standby that can do better. To see what the cloud shows, run there: {program} where {address}",
	})
	LeftToSilent = Define[AliasDetail](Row{
		Code: "left-to-silent", Kind: KindService, Severity: Critical, Clients: SomeClients, After: 15 * time.Second,
		Title: "{host} is active for {alias}, but a silent host may have taken over", Reason: "{detail}",
		Remedy: "{host} takes nothing from another machine until it hears all candidates. Repair the network, or start the silent host. " + takeByHand,
	})
)

// What is wrong with verify.
var (
	VerifyFails = Define[AliasDetail](Row{
		Code: "verify-fails", Kind: KindService, Severity: Warning, After: 15 * time.Second,
		Title: "verify of {alias} keeps failing on {host}", Reason: "{detail}",
		Remedy: "on-activate runs again each time, and does not repair it. Run both programs there by hand.",
	})
	VerifyUnknown = Define[AliasDetail](Row{
		Code: "verify-unknown", Kind: KindService, Severity: Warning,
		Title: "verify of {alias} has no result on {host}", Reason: "{detail}",
		Remedy: "The host stays active, and repairs nothing. If verify asks a cloud, a failover may not be possible now. Run it there by hand.",
	})
)

// The arguments of these rows.
type (
	// CloudAddress is a virtual IP in a cloud, with the program that moves it.
	CloudAddress struct {
		Alias, Detail string
		Program       shell.Trusted
		Address       netip.Addr
		Since         time.Time
	}
	// CloudFailure is the error of the program of a cloud.
	CloudFailure struct {
		Detail string
		Since  time.Time
	}
)
