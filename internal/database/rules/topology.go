package rules

import (
	"net/netip"
	"reflect"
	"slices"

	"murakumo/internal/database"
)

// Topology is what the arbiter stores about a database, in the value of its lease.
type Topology struct {
	// SystemID identifies the data; "": no operator has adopted any yet.
	SystemID string `json:"system,omitempty"`
	// Primary is the host of the primary, and Timeline the number of its promotion.
	Primary  netip.Addr `json:"host,omitzero"`
	Timeline uint64     `json:"timeline,omitempty"`
	Home
	// Token identifies the lease under which the primary got or kept the database. A lease with a
	// higher token belongs to a host that is still taking over.
	Token uint64 `json:"token,omitempty"`
	// DataHosts are the hosts with the database, ascending. Stored data of 0.10 may have none.
	DataHosts []netip.Addr `json:"data,omitempty"`
	// SyncGroups has the newest group last. There is only one, except while it is being changed.
	// With none, commits wait for no replica.
	SyncGroups []database.SyncGroup `json:"groups,omitempty"`
	// Lineage has the latest promotions. Stored data of 0.9 have none.
	Lineage Lineage `json:"lineage,omitzero"`
	// Floor is how far commits were confirmed a few seconds ago. Stored data of 0.10 have none.
	Floor Floor `json:"floor,omitzero"`
	// Promise is what commits have to wait for. Stored data of 0.11 have none.
	Promise StoredPromise `json:"promise,omitzero"`
}

// equalExceptFloor reports whether two topologies differ at most in their floors.
func (t Topology) equalExceptFloor(other Topology) bool {
	t.Floor = other.Floor
	return reflect.DeepEqual(t, other)
}

// newest returns the sync group that commits should wait for.
func (t Topology) newest() database.SyncGroup {
	if len(t.SyncGroups) == 0 {
		return database.SyncGroup{}
	}
	return t.SyncGroups[len(t.SyncGroups)-1]
}

// CountsOn reports whether a host is in a sync group, so that a takeover may need its data.
func (t Topology) CountsOn(host netip.Addr) bool {
	return slices.ContainsFunc(t.SyncGroups, func(g database.SyncGroup) bool { return g.Has(host) })
}

// leavesOut reports whether there are sync groups, and a host is in none of them.
func (t Topology) leavesOut(host netip.Addr) bool { return len(t.SyncGroups) > 0 && !t.CountsOn(host) }

// hasGroupWithoutAcks reports whether some confirmed commits may have waited for no replica.
func (t Topology) hasGroupWithoutAcks() bool {
	return slices.ContainsFunc(t.SyncGroups, func(g database.SyncGroup) bool { return g.Acks == 0 })
}

func (t Topology) awaitedHosts(isAvailable func(netip.Addr) bool) []netip.Addr {
	return database.AwaitedHosts(t.SyncGroups, isAvailable)
}

// maxListed is how many hosts all sync groups may list together. The value of the lease has room
// for these.
const maxListed = 18

// roomForPromotions returns how many promotions the value of the lease has room for. With the most data hosts,
// the name of the site takes the place of two.
func (t Topology) roomForPromotions() int {
	if t.Site != "" && 2*len(t.DataHosts) >= maxListed {
		return maxPromotions - 2
	}
	return maxPromotions
}

// with returns the topology with a new newest sync group. If replicas come and go faster than the
// groups settle, the oldest groups are merged.
func (t Topology) with(g database.SyncGroup) Topology {
	t.SyncGroups = append(without(t.SyncGroups, g.Equal), g)
	for len(t.SyncGroups) > 2 && t.listed() > maxListed {
		t.SyncGroups[1] = t.SyncGroups[0].Merge(t.SyncGroups[1])
		t.SyncGroups = t.SyncGroups[1:]
	}
	return t
}

func (t Topology) listed() (hosts int) {
	for _, g := range t.SyncGroups {
		hosts += len(g.Hosts)
	}
	return hosts
}

// lineage returns the promotions of the topology. In stored data of 0.9, any promotion
// up to its timeline may have happened, also one that lost transactions.
func (t Topology) lineage() Lineage {
	if t.Lineage.isZero() {
		return Lineage{Unnamed: t.Timeline, Loss: t.Timeline}
	}
	return t.Lineage
}
