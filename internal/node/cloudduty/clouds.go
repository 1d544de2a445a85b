// Package cloudduty makes the addresses in a cloud follow their duties, and runs verify. It is the
// shell of package cloud, which decides.
//
// [Clouds] answers for all aliases of this host. [Resources] is the part of one duty.
package cloudduty

import (
	"log/slog"
	"net/netip"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/lib/registry"
	"murakumo/internal/lib/wake"
	"murakumo/internal/report/journal"
)

// Options are what clouds need.
type Options struct {
	Self    netip.Addr
	Log     *slog.Logger
	Catalog *catalog.Catalog
	Peers   *call.Peers
	Journal *journal.Journal
	Config  func() *config.Config
	// Hosts returns all hosts of the cluster, also those that only an earlier run has seen.
	Hosts   func() map[netip.Addr]time.Time
	Program Program // runs verify and the program of a cloud; nil: real processes
	Nearest int     // see failover.Near
	// Look is set when a problem that harms clients may have begun or ended.
	Look wake.Signal
}

// Duty is what resources need of their duty; see duty.Duty.
type Duty interface {
	Settings() *config.Duty
	NoteFailure(why cause.Cause)
}

// Driver takes the events of resources; see failover.DutyDriver.
type Driver interface {
	Wake()
	Verified()
	Reassert()
	Undelivered()
}

// Clouds has the resources of all aliases of this host.
type Clouds struct {
	Options
	byAlias registry.Map[*Resources]
	tests   chan struct{} // has an element for each running test of a cloud
}

// New returns the clouds of a host that has no duties yet.
func New(o Options) *Clouds { return &Clouds{Options: o, tests: make(chan struct{}, maxTests)} }

// Add adds the resources of a duty. A duty without any needs them, too: a reload can add some.
func (c *Clouds) Add(duty Duty, driver Driver) *Resources {
	rs := &Resources{clouds: c, name: duty.Settings().Name, duty: duty, driver: driver}
	c.byAlias.Add(rs.name, rs)
	return rs
}

// Remove forgets the resources of a duty that ends.
func (c *Clouds) Remove(alias string) { c.byAlias.Remove(alias) }

// cloudRequest returns what a host knows of the cloud of an alias, and nil if it has none there.
var cloudRequest = call.Declare[CloudArgs, *CloudReport]("cloud", call.Relayable)

// HandleRequests sets the handler of the request about clouds.
func (c *Clouds) HandleRequests() { cloudRequest.Handle(c.Peers, c.handleCloud) }
