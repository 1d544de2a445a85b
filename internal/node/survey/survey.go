// Package survey finds out what is the case now. [Local] knows the problems, states and facts of this
// host, and measures its machine and its paths. [Survey] asks all hosts for the same, and judges the
// cluster. The package changes no service.
package survey

import (
	"context"
	"log/slog"
	"sync/atomic"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/node/naming"
	"murakumo/internal/report/doctor"
)

// Options are the parts of a node that a [Survey] needs.
type Options struct {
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
}

// Survey asks the other hosts, and judges the cluster by their replies and by [Local].
type Survey struct {
	Options
	others *call.Cache[doctor.Facts]
	// lastView is the table at the latest call of newStarters. Only the cache calls that.
	lastView *catalog.View
	// voting has the addresses of the voters that have proved to work, as for mrkmctl arbiter.
	voting atomic.Value
}

// New returns a survey that has asked no host yet.
func New(options Options) *Survey {
	c := &Survey{Options: options}
	c.others = call.NewCache(call.CacheOptions[doctor.Facts]{
		Request:  dbduty.FactsRequest,
		Peers:    c.Peers,
		Changed:  c.newStarters,
		Beside:   func(ctx context.Context) { c.voting.Store(c.workingVoters(ctx)) },
		Replaced: c.logTooOld,
	})
	return c
}

// AskLateHosts keeps the facts of slow hosts ready for the next look, until ctx is done.
func (c *Survey) AskLateHosts(ctx context.Context) error { return c.others.Run(ctx) }
