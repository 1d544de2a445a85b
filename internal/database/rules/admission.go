package rules

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/database"
)

// This file admits a replica to the sync group once, when it can stay there. The primary asks the
// replica how far it has applied the log, and admits it when it keeps up. A replica that has to
// reconnect for acknowledgements then does so by itself, and is not halted for it.

// keepUpWithin is how soon a replica has to apply a position of the primary to be admitted. It is
// so short that a replica can halt and follow again within silenceTimeout.
const keepUpWithin = 2500 * time.Millisecond

// newcomer is a streaming replica outside the newest sync group.
type newcomer struct {
	host    netip.Addr
	target  database.History // a recent position of the primary
	since   time.Time        // when the primary was there
	keepsUp bool             // the replica has applied target
	// canAcknowledge reports that the replica could acknowledge commits although it is behind.
	canAcknowledge bool
}

// trackNewcomers asks each newcomer for its position, after a poll of the primary.
func (s *step) trackNewcomers() {
	var newcomers []newcomer
	for _, host := range s.Server.Replicas {
		if !s.mayBeAdmitted(host) {
			continue
		}
		n, isKnown := s.AsPrimary.newcomer(host)
		if !isKnown || s.now.Sub(n.since) >= keepUpWithin {
			n = newcomer{host: host, target: s.Server.CrashSafe(), since: s.now}
		}
		if !n.keepsUp {
			s.emit(QueryReplica{Host: host})
		}
		newcomers = append(newcomers, n)
	}
	s.AsPrimary.Newcomers = newcomers
}

// mayBeAdmitted reports whether a replica is outside the sync group, and commits may wait for it.
func (s *step) mayBeAdmitted(host netip.Addr) bool {
	isWanted := s.cfg.Synchronous > 0 && !s.isUnwanted(host) && !s.isSpare(host)
	return isWanted && s.isStreaming(host) && !s.Lease.Topology.newest().Has(host)
}

func (p PrimaryState) newcomer(host netip.Addr) (_ newcomer, isKnown bool) {
	if i := slices.IndexFunc(p.Newcomers, func(n newcomer) bool { return n.host == host }); i >= 0 {
		return p.Newcomers[i], true
	}
	return newcomer{}, false
}

// replicaQueried records how far a newcomer or a member is, why a member is missing, or that a host could take over.
func (s *step) replicaQueried(ev ReplicaQueried) {
	s.noticeLockout(ev)
	s.noteSuccessor(ev)
	s.noteReceived(ev)
	n, isKnown := s.AsPrimary.newcomer(ev.Host)
	if !isKnown {
		return
	}
	if ev.Applied.Contains(n.target) {
		n.keepsUp = true
	}
	n.canAcknowledge = ev.CanAcknowledge
	others := without(s.AsPrimary.Newcomers, func(other newcomer) bool { return other.host == n.host })
	s.AsPrimary.Newcomers = append(others, n)
}

// isCatchingUp reports whether a replica is outside the sync group, and not known to keep up.
func (s *step) isCatchingUp(p Peer) bool {
	n, _ := s.AsPrimary.newcomer(p.Host)
	return !n.keepsUp && !s.Lease.Topology.newest().Has(p.Host)
}

// cannotAcknowledge reports whether a replica with GTID sets has to catch up further before it can
// acknowledge anything.
func (s *step) cannotAcknowledge(p Peer) bool {
	n, _ := s.AsPrimary.newcomer(p.Host)
	return s.isCatchingUp(p) && !n.canAcknowledge
}

// isAdmitted reports whether this replica is in the sync group, and acknowledges nothing yet.
func (s *step) isAdmitted() bool {
	t := s.AsReplica.Topology
	return s.Server.NeedsAdmission && s.streamsFrom(t) && t.newest().Has(s.cfg.Self)
}

// targetQueried handles the response of the primary that this replica streams from.
func (s *step) targetQueried(ev TaskDone) {
	if !s.isExpectedPrimary(ev) {
		return
	}
	s.recordPrimary(ev.Source)
	switch {
	case !s.isAdmitted() || s.env.Paused:
	case s.cfg.Strict && s.Server.Differs.Any(): // commits wait for it, and only Follow lets such a server acknowledge
		s.haltReplication()
	default:
		s.emit(StartAcknowledging{TaskID: s.startTask(Acknowledging), Source: ev.Source})
	}
}

// isConfirming reports whether a replica in the sync group of this primary acknowledges commits.
func (s State) isConfirming(host netip.Addr) bool {
	return slices.Contains(s.Server.Replicas, host) && !slices.Contains(s.Server.Joining, host)
}

// AwaitsReplica reports whether a replica is joining the sync group of this primary, or is a member
// and acknowledges nothing at the moment.
func (s State) AwaitsReplica() bool {
	t := s.Lease.Topology
	if s.Phase != Primary || len(t.SyncGroups) == 0 {
		return false
	}
	allConfirm := len(without(t.newest().Without(t.Primary), s.isConfirming)) == 0
	return len(s.AsPrimary.Newcomers) > 0 || !allConfirm || !s.EffectiveSyncGroup().WaitsLike(t.newest())
}
