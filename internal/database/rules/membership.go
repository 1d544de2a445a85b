package rules

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/database"
)

// This file decides which replicas a primary wants in its sync group.

// wantedSyncGroup returns the group of this primary and the replicas that are present.
//
// With strict, commits never wait for fewer replicas than before. So strict takes effect once enough
// replicas have followed. Switching it on does not stop a running service, or one whose data are
// still being copied.
func (s *step) wantedSyncGroup() database.SyncGroup {
	newest := s.Lease.Topology.newest()
	var present []Peer
	for _, p := range s.env.Hosts {
		follows := s.isStreaming(p.Host) || newest.Has(p.Host) && !s.isSilentTooLong(p)
		if follows && !s.holdsUpCommits(p.Host) {
			present = append(present, p)
		}
	}
	wanted := s.groupWith(s.bySite(s.withoutUnwanted(present), s.withoutLagging))
	switch {
	case !s.cfg.Strict || wanted.Acks >= min(newest.Acks, s.cfg.Synchronous) && !s.givesUpZones(wanted):
		return wanted
	case slices.ContainsFunc(newest.Without(s.cfg.Self), s.isAsynchronous), s.givesUpZones(newest):
		// A daemon has restarted with another file.
		return s.strictGroup()
	}
	return newest // commits wait, or a member that differs confirms them
}

// withoutLagging removes the replicas that lag or still catch up from a list, if enough other
// replicas stream. A takeover needs reports from the sync group, and a replica reports only after
// it has applied everything.
//
// With GTID sets, a lagging member stays. It would be halted to leave the group, and that
// disconnects a client that holds a lock, such as a backup. A replica that cannot acknowledge
// yet stays outside even if it is needed, because commits would wait until it has caught up.
func (s *step) withoutLagging(replicas []Peer) []Peer {
	prompt := without(replicas, s.isCatchingUp)
	if s.Server.GTIDSet != "" {
		replicas = without(replicas, s.cannotAcknowledge)
	} else {
		prompt = without(prompt, func(p Peer) bool { return slices.Contains(s.env.Lagging, p.Host) })
	}
	streaming := without(prompt, func(p Peer) bool { return !s.isStreaming(p.Host) })
	if len(streaming) < s.cfg.Synchronous {
		return replicas
	}
	return prompt
}

// isStreaming reports whether a replica follows this primary. The connection to a host without
// power stays open for a minute, so the replica's daemon has to be alive too.
func (s *step) isStreaming(host netip.Addr) bool {
	return slices.Contains(s.Server.Replicas, host) && s.isAlive(host)
}

func (s *step) isAlive(host netip.Addr) bool {
	inTable := slices.Contains(s.env.Hosts, Peer{Host: host, Alive: true})
	return inTable && !slices.Contains(s.env.Silent, host)
}

// trackSilentReplicas records since when each replica of the newest sync group has not streamed.
func (s *step) trackSilentReplicas() {
	var silent []silence
	for _, host := range s.Lease.Topology.newest().Without(s.cfg.Self) {
		if s.isStreaming(host) {
			continue
		}
		since, ok := s.AsPrimary.silentSince(host)
		if !ok {
			since = s.now
		}
		silent = append(silent, silence{host: host, since: since})
	}
	s.AsPrimary.Silent = silent
}

func (p PrimaryState) silentSince(host netip.Addr) (since time.Time, isSilent bool) {
	for _, s := range p.Silent {
		if s.host == host {
			return s.since, true
		}
	}
	return time.Time{}, false
}

// isSilentTooLong reports whether commits should stop waiting for a silent replica.
func (s *step) isSilentTooLong(p Peer) bool {
	since, isSilent := s.AsPrimary.silentSince(p.Host)
	timeout := silenceTimeout
	if !s.AsPrimary.CommitTested {
		timeout = TestCommitTimeout // clients wait for the takeover
	}
	isGone := !p.Alive && !slices.Contains(s.Server.Replicas, p.Host)
	return isSilent && (isGone || s.now.Sub(since) >= timeout)
}
