// Package past finds out what happened, from the journals of all hosts. [Past] keeps the archive of
// outages, and answers mrkmctl why. [Alarms] sends the notices about outages.
package past

import (
	"context"
	"net/netip"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/alarm"
	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/wake"
	"murakumo/internal/node/duty"
	"murakumo/internal/node/health"
	"murakumo/internal/node/naming"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// Survey is what the past needs to know of the present cluster; see package survey.
type Survey interface {
	// Assess returns what is wrong with the cluster, and what that means for its services.
	Assess(ctx context.Context) doctor.Assessment
	// Forget makes the next Assess ask the other hosts again.
	Forget()
}

// Local is what the past needs to know of this host; see package survey.
type Local interface {
	// OwnDowns returns what was down on this host at the latest look.
	OwnDowns() map[alarm.Topic]bool
	// VoterList returns the hosts that vote now.
	VoterList() []netip.Addr
}

// Past gathers what the hosts have seen, stores outages, and explains them.
type Past struct {
	View    func() *catalog.View
	Config  func() *config.Config
	State   *state.File
	Journal *journal.Journal
	Gossip  *gossip.Gossip
	Peers   *call.Peers
	Health  *health.Checks
	Duties  *duty.Duties
	Leases  *exclusive.Leases
	Names   *naming.Names
	Survey  Survey
	Local   Local
	// Sightings reads from the journal what this host has seen.
	Sightings *journal.Follower
	// Announced is set when a host has something new in its journal.
	Announced wake.Signal
	// Simulated: the network is not real.
	Simulated bool

	journals journals
}
