// Package survey finds out what is the case now. [Local] knows the problems, states and facts of this
// host, and measures its machine and its paths. [Survey] asks all hosts for the same, and judges the
// cluster. The package changes no service.
package survey

import (
	"log/slog"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/wake"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/node/naming"
)

// Survey asks the other hosts, and judges the cluster by their replies and by [Local].
type Survey struct {
	Log            *slog.Logger
	View           func() *catalog.View
	Config         func() *config.Config
	State          *state.File
	Gossip         *gossip.Gossip
	Peers          *call.Peers
	LocalDatabases *dbduty.Databases
	Leases         *exclusive.Leases
	Names          *naming.Names
	Local          *Local
	// Missed is set when another host has not sent its facts in time.
	Missed wake.Signal

	others factsCache
	late   lateFacts
}
