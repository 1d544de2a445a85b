package database

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// SyncGroup is a primary and the replicas that may acknowledge its commits.
type SyncGroup struct {
	Hosts []netip.Addr `json:"hosts"` // ascending, with the primary
	// Acks is how many of the replicas acknowledge each commit.
	Acks int `json:"need"`
}

// UnknownSyncGroup stands for the group of a server that may not do what it was told.
var UnknownSyncGroup = SyncGroup{Acks: -1}

// Has reports whether a host is a member.
func (g SyncGroup) Has(host netip.Addr) bool { return slices.Contains(g.Hosts, host) }

// Equal reports whether two groups have the same members and the same Acks.
func (g SyncGroup) Equal(other SyncGroup) bool {
	return g.Acks == other.Acks && slices.Equal(g.Hosts, other.Hosts)
}

// WaitsLike reports whether commits wait for the same replicas under both groups.
func (g SyncGroup) WaitsLike(other SyncGroup) bool {
	return g.Acks == other.Acks && (g.Acks <= 0 || slices.Equal(g.Hosts, other.Hosts))
}

// AwaitedHosts returns the unavailable members if a takeover needs at least one of them. If it returns
// nil, each confirmed transaction is on an available member (rule 3, enough reports).
func (g SyncGroup) AwaitedHosts(isAvailable func(netip.Addr) bool) []netip.Addr {
	unavailable := slices.DeleteFunc(slices.Clone(g.Hosts), isAvailable)
	if len(unavailable) <= g.Acks {
		return nil
	}
	return unavailable
}

// AwaitedHosts returns [SyncGroup.AwaitedHosts] of the first group that has too few hosts available.
func AwaitedHosts(groups []SyncGroup, isAvailable func(netip.Addr) bool) []netip.Addr {
	for _, g := range groups {
		if hosts := g.AwaitedHosts(isAvailable); hosts != nil {
			return hosts
		}
	}
	return nil
}

// Without returns the members except one.
func (g SyncGroup) Without(host netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(g.Hosts), func(h netip.Addr) bool { return h == host })
}

// Merge returns a group that can replace two: enough reports for it are enough for both.
func (g SyncGroup) Merge(other SyncGroup) SyncGroup {
	hosts := slices.Concat(g.Hosts, other.Hosts)
	slices.SortFunc(hosts, netip.Addr.Compare)
	return SyncGroup{Hosts: slices.Compact(hosts), Acks: min(g.Acks, other.Acks)}
}

// String returns a text such as "1 of 10.0.0.1, 10.0.0.2".
func (g SyncGroup) String() string {
	var names []string
	for _, host := range g.Hosts {
		names = append(names, host.String())
	}
	return fmt.Sprintf("%d of %s", g.Acks, strings.Join(names, ", "))
}
