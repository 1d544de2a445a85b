package rules

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// This file finds the members of the sync group that stay connected and acknowledge nothing, as with a
// full disk. The primary sees only that commits wait. So it asks the members how much they have received:
// one that is still receiving a large transaction holds nothing up. One that answers no query during the whole
// stall counts as stuck: MariaDB reports no status while it waits for room on its disk.

// StallState lives while the same commits wait for the same sync group.
type StallState struct {
	// PendingAcks is [database.Status.PendingAcks]; "": no commit waits.
	PendingAcks string
	Members     []receiver
}

// receiver is a member of the sync group during a stall.
type receiver struct {
	host     netip.Addr
	received uint64    // its latest answer; 0: there is none
	movedAt  time.Time // when that last changed, or when the stall began
	isUntold bool      // it answers without that number
}

// trackStall follows each status of a primary. groupHasChanged is about the group of the server.
func (s *step) trackStall(groupHasChanged bool) {
	stall := &s.AsPrimary.Stall
	switch pending := s.Server.PendingAcks; {
	case pending == "" || s.Server.Stall.Any():
		*stall = StallState{}
	case pending != stall.PendingAcks || groupHasChanged:
		*stall = StallState{PendingAcks: pending}
		for _, host := range s.Lease.Topology.newest().Without(s.cfg.Self) {
			stall.Members = append(stall.Members, receiver{host: host, movedAt: s.now})
		}
	default:
		for _, member := range stall.Members {
			s.emit(QueryReplica{Host: member.host})
		}
	}
}

// noteReceived records how much a member has received.
func (s *step) noteReceived(ev ReplicaQueried) {
	members := slices.Clone(s.AsPrimary.Stall.Members)
	for i, member := range members {
		if member.host != ev.Host {
			continue
		}
		if member.received != 0 && ev.Received > member.received {
			members[i].movedAt = s.now
		}
		members[i].received, members[i].isUntold = ev.Received, ev.Received == 0
	}
	s.AsPrimary.Stall.Members = members
}

// holdsUpCommits reports whether a member has received nothing for too long, while commits waited for it.
// If they wait for several replicas, the most advanced ones may have acknowledged everything.
func (s *step) holdsUpCommits(host netip.Addr) bool {
	mostAdvancedFirst := func(a, b receiver) int { return cmp.Compare(b.received, a.received) }
	members := slices.SortedStableFunc(slices.Values(s.AsPrimary.Stall.Members), mostAdvancedFirst)
	place := slices.IndexFunc(members, func(m receiver) bool { return m.host == host })
	mayHaveAcknowledged := place < s.EffectiveSyncGroup().Acks-1
	isKnown := place >= 0 && !members[place].isUntold
	return isKnown && !mayHaveAcknowledged && s.Polls.PolledAt.Sub(members[place].movedAt) >= silenceTimeout
}
