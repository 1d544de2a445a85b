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
	"murakumo/internal/core/failover"
	"murakumo/internal/core/problem"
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
	var at failover.Situation
	r.Hold = x.describe(&at)
	cfg := x.cfg.Load()
	r.Works, r.Unreachable, r.TakeoverAfter, r.Preempt = at.Healthy, at.Unreachable, cfg.TakeoverAfter.Seconds(), cfg.Preempt.Seconds()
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

// standing returns what this host has of the database.
func (r *Database) standing() dbreport.Summary {
	s := r.runner.State()
	d := s.Summary(r.runner.Config)
	d.Progress, d.Check = r.meter.of(s), r.Beside().result()
	d.Kind, d.Others = product.KeyOf(r.cfg.Kind, r.cfg.Program), exclusive.Others(r.Catalog.View(), r.name)
	if d.Read, d.RestartDue = r.cfg.Read, r.restartDue(); len(d.Missing) > 0 {
		d.Newest = r.newest()
	}
	return d
}

// problems returns what this host sees itself.
func (r *Database) problems() []problem.Problem {
	d := r.standing()
	all := product.Problems(r.name, dbreport.Host{Summary: d, Examined: r.known()})
	if old := r.Leases.Arbiter.DropData(); len(old) > 0 {
		all = append(all, dbreport.OldVoter.With(problem.OfReplicas{Alias: r.name, Peers: old}))
	}
	return slices.Concat(all, r.runner.Problems(), r.server.Problems(d.Role == dbreport.RolePrimary), r.Beside().problems(r.name))
}

// describe returns what operators see of this database.
func (r *Database) describe() *why.Database {
	s := r.standing()
	s.Kind, s.Behind, s.Unready = r.cfg.Family(), s.Behind && s.Unready != "", r.unready()
	d := &why.Database{Summary: s, Asynchronous: r.runner.Config.Asynchronous || r.runner.State().Server.Filtered, Discarded: r.server.Discarded()}
	if s.Role == dbreport.RoleReplica {
		d.Lag = r.lag().Seconds()
	}
	if h, paused := r.State.Pause(r.name); paused {
		d.Paused, d.PausedSince = h.Why, h.Since
	}
	return d
}

// newest returns when the newest transaction of this host was committed, as far as anybody knows: some servers do not tell, and then
// it is when the host received data last.
func (r *Database) newest() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at := r.runner.State().Server.LastCommitAt; !at.IsZero() || !r.followed {
		return at
	}
	return r.lost
}

// lag returns how old the data of this host are. Without a primary that it follows, they grow older.
func (r *Database) lag() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	lag := r.runner.State().Server.Lag
	if !r.lost.IsZero() {
		lag += time.Since(r.lost)
	}
	return lag
}

// Know adds what this host knows of its databases without asking their servers, and whose data an operator has chosen.
func (d *Duties) Know(to *doctor.Facts) {
	to.Standings, to.Chosen = map[string]dbreport.Summary{}, map[string]bool{}
	for name, r := range d.databases() {
		s := r.standing()
		to.Standings[name], to.Chosen[name] = s, s.Adopted
		to.Databases = append(to.Databases, r.known())
	}
}
