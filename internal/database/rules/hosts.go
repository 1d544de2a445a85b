package rules

import (
	"net/netip"
	"slices"

	"murakumo/internal/database"
)

// This file lists the data hosts, and forms sync groups of them.

// otherHosts returns the other data hosts. Besides the hosts in the cluster's table, these are the
// hosts that only the topology lists, because they have been silent since this daemon started.
func (s *step) otherHosts() []Peer {
	all := slices.Clip(s.env.Hosts)
	add := func(hosts []netip.Addr) {
		for _, host := range hosts {
			if host != s.cfg.Self && !hasPeer(all, host) {
				all = append(all, Peer{Host: host})
			}
		}
	}
	add(s.Lease.Topology.DataHosts)
	for _, group := range s.Lease.Topology.SyncGroups { // stored data of 0.10 may have no DataHosts
		add(group.Hosts)
	}
	return all
}

func hasPeer(peers []Peer, host netip.Addr) bool {
	return slices.ContainsFunc(peers, func(p Peer) bool { return p.Host == host })
}

// without returns a copy of a list without the elements that match.
func without[E any](list []E, matches func(E) bool) []E {
	return slices.DeleteFunc(slices.Clone(list), matches)
}

// dataHosts returns the value for Topology.DataHosts. A host that has left the cluster's table is
// dropped once a primary has everything that the host can have.
func (s *step) dataHosts() []netip.Addr {
	mayDrop := s.Phase == Primary && s.AsPrimary.CommitTested
	all := []netip.Addr{s.cfg.Self}
	for _, p := range s.otherHosts() {
		if !mayDrop || hasPeer(s.env.Hosts, p.Host) || s.Lease.Topology.CountsOn(p.Host) {
			all = append(all, p.Host)
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}

// groupWith returns the sync group of this host and some replicas.
func (s *step) groupWith(replicas []Peer) database.SyncGroup {
	hosts := []netip.Addr{s.cfg.Self}
	for _, p := range replicas {
		hosts = append(hosts, p.Host)
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return database.SyncGroup{Hosts: hosts, Acks: min(s.cfg.Synchronous, len(replicas))}
}

// soloGroup returns the sync group of this host alone. No takeover can do without its report.
func (s *step) soloGroup() database.SyncGroup { return s.groupWith(nil) }

// isAsynchronous reports whether commits never wait for a host.
func (s *step) isAsynchronous(host netip.Addr) bool {
	return slices.Contains(s.env.Asynchronous, host) || s.isRemoteReplica(host)
}

// withoutAsynchronous returns the hosts for which commits may wait.
func (s *step) withoutAsynchronous(hosts []Peer) []Peer {
	return without(hosts, func(p Peer) bool { return s.isAsynchronous(p.Host) })
}

// isUnwanted reports whether commits wait for a host at most because strict needs it.
func (s *step) isUnwanted(host netip.Addr) bool {
	return s.isAsynchronous(host) || slices.Contains(s.env.LastResorts, host)
}

// withoutUnwanted returns the hosts for which commits should wait.
func (s *step) withoutUnwanted(hosts []Peer) []Peer {
	return without(hosts, func(p Peer) bool { return s.isUnwanted(p.Host) })
}
