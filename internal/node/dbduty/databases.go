// Package dbduty connects the replicated databases of this host to their duties, to the other hosts
// and to operators. It decides nothing: package rules does.
//
// [Databases] has all databases of this host, and answers the requests of other hosts. A [Database]
// is the part of one duty. [Orders] takes what an operator orders for its data.
package dbduty

import (
	"iter"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/database"
	"murakumo/internal/database/product"
	"murakumo/internal/host/hook"
	"murakumo/internal/host/notify"
	"murakumo/internal/lib/registry"
	"murakumo/internal/lib/wake"
	"murakumo/internal/node/publish"
	"murakumo/internal/report/journal"
)

// Options are what databases need.
type Options struct {
	Self    netip.Addr
	Log     *slog.Logger
	Catalog *catalog.Catalog
	State   *state.File
	Records *publish.Records
	Gossip  *gossip.Gossip
	Peers   *call.Peers
	Hooks   *hook.Runner
	Notices *notify.Notifier
	Journal *journal.Journal
	Leases  *exclusive.Leases
	Config  func() *config.Config
	// NewServer makes the server of a database; nil: the driver of its product.
	NewServer ServerFactory
	// Probe makes the probe of a check with a script or a program.
	Probe func(config.HealthCheck) check.Probe
	// IsRestarting reports that this daemon ends, and leaves running copies to the next one.
	IsRestarting func() bool
	// Look is set when a problem that harms clients may have begun or ended.
	Look wake.Signal
	// HoldsChanged is set when a database has ended an order of an operator in State.
	HoldsChanged wake.Signal
}

// ServerFactory makes the server of a database.
type ServerFactory func(database.ServerOptions) product.Server

// Duty is what a database needs of its duty; see duty.Duty.
type Duty interface {
	Settings() *config.Duty
	EnqueueHook(failover.Transition)
	NoteWait(what cause.Cause, lasted time.Duration)
}

// Driver takes the events of a database; see [failover.DutyDriver].
type Driver interface {
	Wake()
	Reassert()
	Forgive()
	Failed(number uint64, err error, yield bool)
}

// Databases are the databases of this host.
type Databases struct {
	options Options
	byAlias registry.Map[*Database]
}

// New returns the databases of a host that has none yet.
func New(o Options) *Databases { return &Databases{options: o} }

// Add adds the database of a duty, which the caller runs. last is what the last daemon has left of
// the duty.
func (d *Databases) Add(duty Duty, driver Driver, last catalog.Duty) *Database {
	cfg := duty.Settings()
	db := newDatabase(&dbBase{Options: &d.options, name: cfg.Name, cfg: cfg.Database, duty: duty, driver: driver})
	db.wasActive = last == catalog.DutyActive
	d.byAlias.Add(cfg.Name, db)
	return db
}

// Remove forgets the database of an alias, if it has one.
func (d *Databases) Remove(alias string) { d.byAlias.Remove(alias) }

// Get returns the database of an alias, or nil if it has none.
func (d *Databases) Get(alias string) *Database { return d.byAlias.Get(alias) }

// sorted returns the databases in the order of their aliases.
func (d *Databases) sorted() iter.Seq2[string, *Database] {
	return func(yield func(string, *Database) bool) {
		all := d.byAlias.List()
		for _, alias := range slices.Sorted(maps.Keys(all)) {
			if !yield(alias, all[alias]) {
				return
			}
		}
	}
}
