package database

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Note is what the arbiter stores about a database, in the value of its lease.
type Note struct {
	// System identifies the data; "": no operator has chosen them yet.
	System string `json:"system,omitempty"`
	// Host is the primary, Timeline that of its promotion, and Token that of the lease under which it got or kept the
	// database. A lease with a higher token belongs to a host that is still taking over.
	Host     netip.Addr `json:"host,omitzero"`
	Timeline uint64     `json:"timeline,omitempty"`
	Token    uint64     `json:"token,omitempty"`
	// Data are the hosts with the database, ascending. Notes of earlier releases have none.
	Data []netip.Addr `json:"data,omitempty"`
	// Groups has the newest one last. There is one, unless it is being changed. With none, commits wait for no replica.
	Groups []Group `json:"groups,omitempty"`
	// Lineage has the latest promotions. Notes of earlier releases have none.
	Lineage Lineage `json:"lineage,omitzero"`
}

// Group is a set of hosts of which one is the primary. Need is how many of the others confirm each commit.
type Group struct {
	Hosts []netip.Addr `json:"hosts"` // ascending
	Need  int          `json:"need"`
}

func (g Group) has(h netip.Addr) bool { return slices.Contains(g.Hosts, h) }

func (g Group) equal(o Group) bool { return g.Need == o.Need && slices.Equal(g.Hosts, o.Hosts) }

// confirmsAs reports whether commits wait for the same replicas.
func (g Group) confirmsAs(o Group) bool {
	return g.Need == o.Need && (g.Need <= 0 || slices.Equal(g.Hosts, o.Hosts))
}

// unknown is the group of a server that may do something else than it was told.
var unknown = Group{Need: -1}

// missing returns the hosts of which a takeover needs at least one more, besides those that it has. With none, one of these
// must have every transaction that the group has confirmed (rule 3).
func (g Group) missing(has func(netip.Addr) bool) []netip.Addr {
	silent := slices.DeleteFunc(slices.Clone(g.Hosts), has)
	if len(silent) <= g.Need {
		return nil
	}
	return silent
}

// others returns the hosts without one.
func (g Group) others(than netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(g.Hosts), func(h netip.Addr) bool { return h == than })
}

// String returns the group in words.
func (g Group) String() string {
	var names []string
	for _, h := range g.Hosts {
		names = append(names, h.String())
	}
	return fmt.Sprintf("%d of %s", g.Need, strings.Join(names, ", "))
}

// counts reports whether a takeover may need the data of a host.
func (n Note) counts(h netip.Addr) bool {
	return slices.ContainsFunc(n.Groups, func(g Group) bool { return g.has(h) })
}

// missing returns the hosts that are missing in one of the groups, see [Group.missing].
func (n Note) missing(has func(netip.Addr) bool) []netip.Addr {
	for _, g := range n.Groups {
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
func (n Note) with(g Group) Note {
	n.Groups = append(slices.DeleteFunc(slices.Clone(n.Groups), g.equal), g)
	for len(n.Groups) > 2 && n.listed() > maxListed {
		n.Groups[1] = n.Groups[0].and(n.Groups[1])
		n.Groups = n.Groups[1:]
	}
	return n
}

func (n Note) listed() (hosts int) {
	for _, g := range n.Groups {
		hosts += len(g.Hosts)
	}
	return hosts
}

// and returns a group that stands for two: enough reports of it are enough of both.
func (g Group) and(o Group) Group {
	hosts := slices.Concat(g.Hosts, o.Hosts)
	slices.SortFunc(hosts, netip.Addr.Compare)
	return Group{Hosts: slices.Compact(hosts), Need: min(g.Need, o.Need)}
}

// newest returns the group that commits wait for.
func (n Note) newest() Group {
	if len(n.Groups) == 0 {
		return Group{}
	}
	return n.Groups[len(n.Groups)-1]
}
