package dbduty

import (
	"net/netip"
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/database/rules"
	"murakumo/internal/lib/proof"
)

// This file has what a host does about the key of a database. The data hosts need none of it to keep
// others out: see claims.go in package catalog, and guard.go in package call. It makes a host without
// the key stand back, and say why.

// keyrings implements [call.Keys]. The alias for reads belongs to its database.
func (d *Databases) keyrings(alias string) map[string]proof.Keyring {
	if db := d.Get(alias); db != nil {
		return map[string]proof.Keyring{alias: db.duty.Settings().Keyring()}
	}
	all := map[string]proof.Keyring{}
	for name, db := range d.sorted() {
		if alias == "" || alias == db.cfg.Read {
			all[name] = db.duty.Settings().Keyring()
		}
	}
	return all
}

// KeyHolders returns the hosts to which an alias belongs by a key that this host lacks, also dead ones.
// It returns nil if this host has the key, or none is needed.
func (d *Databases) KeyHolders(alias string) []netip.Addr {
	if db := d.Get(alias); db != nil {
		return db.keyHolders()
	}
	return withOtherKey(d.options.Catalog.View(), alias, proof.Keyring{})
}

// keyHolders is [Databases.KeyHolders] for a database of this host. Any host can publish a key of its own,
// so the key of the last primary decides, once there is one.
func (db *Database) keyHolders() []netip.Addr {
	keys := db.duty.Settings().Keyring()
	others := withOtherKey(db.Catalog.View(), db.name, keys)
	if others == nil {
		return nil
	}
	topology := topologyStore{db.dbBase}.cached()
	if slices.Contains(others, topology.Primary) || !keys.Required && db.lacksPrimary(topology, others) {
		return others
	}
	return nil
}

// lacksPrimary reports whether no primary can show which key counts, so that these hosts do: there
// was none yet, or it was removed and one of them is a data host.
func (db *Database) lacksPrimary(t rules.Topology, withKey []netip.Addr) bool {
	if !t.Primary.IsValid() {
		return true
	}
	m, _ := db.Catalog.View().Member(t.Primary)
	isRemoved := t.Primary != db.Self && (m.Set == nil || m.Status == catalog.Removed)
	return isRemoved && slices.ContainsFunc(withKey, func(h netip.Addr) bool { return slices.Contains(t.DataHosts, h) })
}

// withOtherKey returns the candidates of an alias that do not work with a host that has these keys.
func withOtherKey(v *catalog.View, alias string, keys proof.Keyring) (hosts []netip.Addr) {
	name := v.Name(alias)
	for _, entries := range [][]catalog.Entry{name.Entries(), name.Hidden(), v.Unproven(alias)} {
		for _, e := range entries {
			if e.Candidate().Lease == 0 || e.Owner == v.Self() || e.WorksWith(keys) {
				continue
			}
			if m, _ := v.Member(e.Owner); m.Status != catalog.Removed {
				hosts = append(hosts, e.Owner)
			}
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.Compact(hosts)
}

// isSharedUnasked reports whether the file gives a database no key, not even the word auth-key.
func (b *dbBase) isSharedUnasked() bool { return len(b.duty.Settings().Database.Keys) == 0 }

// sharingProblems returns that a database runs without a key. A new one does not get that far: see [Orders.adopt].
func (db *Database) sharingProblems() []problem.Problem {
	if !db.isSharedUnasked() || db.Present().Data.SystemID == "" {
		return nil
	}
	return []problem.Problem{problem.NoOwnKey.With(problem.Keyless{Alias: db.name})}
}

// keyProblems returns the hosts that the primary ignores because of their keys. Those hosts may not
// report it themselves.
func (db *Database) keyProblems() []problem.Problem {
	if db.Present().Phase != rules.Primary {
		return nil
	}
	view := db.Catalog.View()
	var ignored []netip.Addr
	for _, host := range withOtherKey(view, db.name, db.duty.Settings().Keyring()) {
		if m, _ := view.Member(host); m.Status == catalog.Alive {
			ignored = append(ignored, host)
		}
	}
	if ignored == nil {
		return nil
	}
	return []problem.Problem{problem.KeyDiffers.With(problem.KeyOf{Alias: db.name, Peers: ignored})}
}
