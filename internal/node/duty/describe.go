package duty

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/config"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/lease"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/product"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
)

// This file tells operators about databases.

// Report adds to a report what only this node knows about an alias.
func (d *Duties) Report(alias string, r *why.Report) {
	if status, since := d.Hooks.Running(failover.KindActivity, alias); d.hasHook(alias, status) {
		r.Hook, r.HookSince = status, since
	}
	x := d.single.Get(alias)
	if x == nil {
		return
	}
	if work := x.units.activity(); work != nil {
		r.Hook = ""
		r.Unit, r.UnitSince = work.Arguments["unit"], work.Since
		r.UnitStops = work.Code == problem.UnitStopping.Code
	}
	var at failover.Situation
	r.Hold = x.describe(&at)
	cfg := x.cfg.Load()
	r.Works, r.Unreachable, r.TakeoverAfter, r.Preempt = at.Healthy, at.Unreachable, cfg.TakeoverAfter.Seconds(), cfg.Preempt.Seconds()
	if fence := x.ownFence(); fence > 0 {
		r.LeaseWait = lease.FencedWait(d.Leases.Length, fence).Seconds()
	} else if cfg.Exclusive {
		r.LeaseWait = d.Leases.Length.Seconds()
	}
	if awaits := x.takeover.awaited(); awaits.Is(cause.WaitWatchdog) {
		r.AwaitsWatchdog = awaits.Node
	}
	for _, v := range d.VIPs.Contested() {
		if v.Alias == alias {
			r.Contested = append(r.Contested, why.Contested{Address: v.Address, LinkAddress: v.LinkAddress})
		}
	}
	if at.Obstacle == "" {
		r.Holder = at.Probe.Link
	}
	if r.Obstacle = cmp.Or(at.Obstacle, at.Probe.Holder); d.Gossip.Excluded() != "" {
		r.Obstacle, r.Hold, r.Holder = d.Gossip.Excluded(), "", ""
	}
	if x.db != nil {
		r.Database = x.db.describe()
	}
}

// hasHook reports whether the file has a program for a status of an alias.
func (d *Duties) hasHook(alias, status string) bool {
	var activate, inactivate config.Command
	if x := d.single.Get(alias); x != nil {
		activate, inactivate = x.cfg.Load().OnActivate, x.cfg.Load().OnInactivate
	} else if r := d.rounds.Get(alias); r != nil {
		activate, inactivate = r.cfg.Load().OnActivate, r.cfg.Load().OnInactivate
	}
	return status == "active" && len(activate) > 0 || status == "inactive" && len(inactivate) > 0
}

// databases returns the databases of this host by alias, in their order.
func (d *Duties) databases() iter.Seq2[string, *Database] {
	return func(yield func(string, *Database) bool) {
		all := d.single.List()
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if r := all[name].db; r != nil && !yield(name, r) {
				return
			}
		}
	}
}

// Databases returns what this host has of databases, by alias.
func (d *Duties) Databases() map[string]*why.Database {
	all := map[string]*why.Database{}
	for name, r := range d.databases() {
		all[name] = r.describe()
	}
	return all
}

func (d *Duties) handleDatabases(context.Context, netip.Addr, call.Nothing) map[string]*why.Database {
	return d.Databases()
}

// summary returns what this host has of the database.
func (db *Database) summary() dbreport.Summary {
	s := db.runner.State()
	d := s.Summary(db.runner.Config)
	d.Progress, d.Check = db.progress.of(s), db.SideCheck().Result()
	d.Kind, d.Others = product.KeyOf(db.cfg.Kind, db.cfg.Program), exclusive.Others(db.Catalog.View(), db.name)
	d.Read = db.cfg.Read
	d.RestartDue = db.restarts.restartDue()
	if len(d.Missing) > 0 {
		d.Newest = s.LastCommitAt()
		d.NewestIsBound = !d.Newest.IsZero() && s.Server.LastCommitAt.IsZero()
	}
	return d
}

// problems returns what this host sees itself.
func (db *Database) problems() []problem.Problem {
	own, _ := roster.ServiceOf(db.Catalog.View(), db.name, nil).Candidate(db.Self)
	run := db.serverRun()
	d := db.summary() // second, so it is never from before the takeover that own shows
	all := product.Problems(db.name, dbreport.Host{Summary: d, Examined: db.examiner.known(), Serves: own.Serves(), Paused: own.Paused})
	all = slices.Concat(all, db.server.Problems(d.Role == dbreport.RolePrimary), db.logins.problems(d))
	for i := range all {
		all[i].Run = run
	}
	return slices.Concat(all, db.runner.Problems(), db.sideCheck.problems(), db.stopOrder.failure.Problems(), db.endings.problems(),
		dbAlerts{db.dbBase}.problems(db.examiner.known().Earlier))
}

// serverRun returns the [problem.Problem.Run] of the server, "" while it is down.
func (b *dbBase) serverRun() string {
	if server := b.runner.State().Server; server.Up {
		return b.name + " " + server.RunID
	}
	return ""
}

// ServerRuns returns the [problem.Problem.Run] of each database server of this host.
func (d *Duties) ServerRuns() (all []string) {
	for _, db := range d.databases() {
		all = append(all, db.serverRun())
	}
	return all
}

// describe returns what operators see of this database.
func (db *Database) describe() *why.Database {
	s := db.summary()
	s.Kind = db.cfg.Family()
	s.Behind = s.Behind && s.Unready != ""
	s.Unready = db.examiner.unready()
	own := db.runner.State()
	hasLeftGroup := (own.ConfirmsNothing() || own.IsSecondChoice(db.runner.Config)) && !own.AsReplica.Topology.CountsOn(db.runner.Config.Self)
	d := &why.Database{Summary: s, Asynchronous: db.runner.Config.Asynchronous || hasLeftGroup, Discarded: db.server.Discarded()}
	d.NeedsWait = db.cfg.Kind == "redis"
	if s.Role == dbreport.RoleReplica {
		d.Lag = db.runner.State().Staleness(time.Now()).Seconds()
	}
	if h, paused := db.State.Pause(db.name); paused {
		d.Paused, d.PausedSince = h.Why, h.Since
	}
	return d
}

// Know adds what this host knows of its databases without asking their servers, and whose data an operator has chosen.
func (d *Duties) Know(to *doctor.Facts) {
	to.Standings, to.Chosen = map[string]dbreport.Summary{}, map[string]bool{}
	for name, r := range d.databases() {
		s := r.summary()
		to.Standings[name], to.Chosen[name] = s, s.Adopted
		to.Databases = append(to.Databases, r.examiner.known())
	}
}
