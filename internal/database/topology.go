package database

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Topology is what the arbiter stores about a database, in the value of its lease.
type Topology struct {
	// SystemID identifies the data; "": no operator has chosen them yet.
	SystemID string `json:"system,omitempty"`
	// Primary is the primary, Timeline that of its promotion, and Token that of the lease under which it got or kept the
	// database. A lease with a higher token belongs to a host that is still taking over.
	Primary  netip.Addr `json:"host,omitzero"`
	Timeline uint64     `json:"timeline,omitempty"`
	Token    uint64     `json:"token,omitempty"`
	// DataHosts are the hosts with the database, ascending. Notes of earlier releases have none.
	DataHosts []netip.Addr `json:"data,omitempty"`
	// SyncGroups has the newest one last. There is one, unless it is being changed. With none, commits wait for no replica.
	SyncGroups []SyncGroup `json:"groups,omitempty"`
	// Lineage has the latest promotions. Notes of earlier releases have none.
	Lineage Lineage `json:"lineage,omitzero"`
}

// SyncGroup is a set of hosts of which one is the primary. Need is how many of the others confirm each commit.
type SyncGroup struct {
	Hosts []netip.Addr `json:"hosts"` // ascending
	Acks  int          `json:"need"`
}

func (g SyncGroup) has(h netip.Addr) bool { return slices.Contains(g.Hosts, h) }

func (g SyncGroup) equal(o SyncGroup) bool { return g.Acks == o.Acks && slices.Equal(g.Hosts, o.Hosts) }

// confirmsAs reports whether commits wait for the same replicas.
func (g SyncGroup) confirmsAs(o SyncGroup) bool {
	return g.Acks == o.Acks && (g.Acks <= 0 || slices.Equal(g.Hosts, o.Hosts))
}

// unknown is the group of a server that may do something else than it was told.
var unknown = SyncGroup{Acks: -1}

// missing returns the hosts of which a takeover needs at least one more, besides those that it has. With none, one of these
// must have every transaction that the group has confirmed (rule 3).
func (g SyncGroup) missing(has func(netip.Addr) bool) []netip.Addr {
	silent := slices.DeleteFunc(slices.Clone(g.Hosts), has)
	if len(silent) <= g.Acks {
		return nil
	}
	return silent
}

// others returns the hosts without one.
func (g SyncGroup) others(than netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(g.Hosts), func(h netip.Addr) bool { return h == than })
}

// String returns the group in words.
func (g SyncGroup) String() string {
	var names []string
	for _, h := range g.Hosts {
		names = append(names, h.String())
	}
	return fmt.Sprintf("%d of %s", g.Acks, strings.Join(names, ", "))
}

// counts reports whether a takeover may need the data of a host.
func (n Topology) counts(h netip.Addr) bool {
	return slices.ContainsFunc(n.SyncGroups, func(g SyncGroup) bool { return g.has(h) })
}

// missing returns the hosts that are missing in one of the groups, see [Group.missing].
func (n Topology) missing(has func(netip.Addr) bool) []netip.Addr {
	for _, g := range n.SyncGroups {
		if silent := g.missing(has); silent != nil {
			return silent
		}
	}
	return nil
}

// maxListed is how many hosts all groups of a note may list together: the lease has room for that.
const maxListed = 18

// with returns the note with one more group. If replicas come and go faster than the groups are settled, the oldest ones become
// one.
func (n Topology) with(g SyncGroup) Topology {
	n.SyncGroups = append(slices.DeleteFunc(slices.Clone(n.SyncGroups), g.equal), g)
	for len(n.SyncGroups) > 2 && n.listed() > maxListed {
		n.SyncGroups[1] = n.SyncGroups[0].and(n.SyncGroups[1])
		n.SyncGroups = n.SyncGroups[1:]
	}
	return n
}

func (n Topology) listed() (hosts int) {
	for _, g := range n.SyncGroups {
		hosts += len(g.Hosts)
	}
	return hosts
}

// and returns a group that stands for two: enough reports of it are enough of both.
func (g SyncGroup) and(o SyncGroup) SyncGroup {
	hosts := slices.Concat(g.Hosts, o.Hosts)
	slices.SortFunc(hosts, netip.Addr.Compare)
	return SyncGroup{Hosts: slices.Compact(hosts), Acks: min(g.Acks, o.Acks)}
}

// newest returns the group that commits wait for.
func (n Topology) newest() SyncGroup {
	if len(n.SyncGroups) == 0 {
		return SyncGroup{}
	}
	return n.SyncGroups[len(n.SyncGroups)-1]
}
