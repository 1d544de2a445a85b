package duty

import (
	"fmt"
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
func (d *Duties) keyrings(alias string) map[string]proof.Keyring {
	if db := d.Database(alias); db != nil {
		return map[string]proof.Keyring{alias: db.duty.cfg.Load().Keyring()}
	}
	all := map[string]proof.Keyring{}
	for name, db := range d.databases() {
		if alias == "" || alias == db.cfg.Read {
			all[name] = db.duty.cfg.Load().Keyring()
		}
	}
	return all
}

// KeyHolders returns the hosts to which an alias belongs by a key that this host lacks, also dead ones.
// It returns nil if this host has the key, or none is needed.
func (d *Duties) KeyHolders(alias string) []netip.Addr {
	if x := d.single.Get(alias); x != nil {
		return x.keyHolders()
	}
	return withOtherKey(d.Catalog.View(), alias, proof.Keyring{})
}

// keyHolders is [Duties.KeyHolders] for an alias of this host. Any host can publish a key of its own,
// so the key of the last primary decides, once there is one.
func (x *Duty) keyHolders() []netip.Addr {
	keys := x.cfg.Load().Keyring()
	others := withOtherKey(x.Catalog.View(), x.name, keys)
	if others == nil || x.db == nil {
		return others
	}
	topology := topologyStore{x.db.dbBase}.cached()
	if slices.Contains(others, topology.Primary) || !keys.Required && x.lacksPrimary(topology, others) {
		return others
	}
	return nil
}

// lacksPrimary reports whether no primary can show which key counts, so that these hosts do: there
// was none yet, or it was removed and one of them is a data host.
func (x *Duty) lacksPrimary(t rules.Topology, withKey []netip.Addr) bool {
	if !t.Primary.IsValid() {
		return true
	}
	m, _ := x.Catalog.View().Member(t.Primary)
	isRemoved := t.Primary != x.Self && (m.Set == nil || m.Status == catalog.Removed)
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

// keyObstacle returns why this host must not take over an alias whose key it lacks, or "".
func (x *Duty) keyObstacle() string {
	if hosts := x.keyHolders(); hosts != nil {
		return fmt.Sprintf("it lacks the key that %v has for %s", hosts[0], x.name)
	}
	return ""
}

// isSharedUnasked reports whether the file gives a database no key, not even the word auth-key.
func (x *Duty) isSharedUnasked() bool { return len(x.cfg.Load().Database.Keys) == 0 }

// sharingProblems returns that a database runs without a key. A new one does not get that far: see [Orders.adopt].
func (x *Duty) sharingProblems() []problem.Problem {
	if x.db == nil || !x.isSharedUnasked() || x.db.Present().Data.SystemID == "" {
		return nil
	}
	return []problem.Problem{problem.NoOwnKey.With(problem.Keyless{Alias: x.name})}
}

// keyProblems returns that this host lacks the key of an alias. The primary returns the hosts that it
// ignores, because those may not tell it themselves.
func (x *Duty) keyProblems() (all []problem.Problem) {
	if hosts := x.keyHolders(); hosts != nil {
		return []problem.Problem{problem.KeyLacking.With(problem.KeyOf{Alias: x.name, Peers: hosts})}
	}
	if x.db == nil || x.db.Present().Phase != rules.Primary {
		return nil
	}
	view := x.Catalog.View()
	var ignored []netip.Addr
	for _, host := range withOtherKey(view, x.name, x.cfg.Load().Keyring()) {
		if m, _ := view.Member(host); m.Status == catalog.Alive {
			ignored = append(ignored, host)
		}
	}
	if ignored == nil {
		return nil
	}
	return []problem.Problem{problem.KeyDiffers.With(problem.KeyOf{Alias: x.name, Peers: ignored})}
}
