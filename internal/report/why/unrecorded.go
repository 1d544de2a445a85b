package why

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file covers outages during which the only running hosts of a service were those whose journals are missing.

// unrecordedHosts returns the hosts without a journal that may have served during an outage, after the last host
// with a journal went away. That makes its length an upper bound, and no shorter: they can have been frozen, or without a quorum.
func (s *story) unrecordedHosts(o *outage) []netip.Addr {
	if host, found := s.unrecordedPredecessor(o); found {
		return []netip.Addr{host}
	}
	first := o.reasons[0]
	own := last(s.runs[first.Node], func(r *run) bool { return r.from.Before(o.from) })
	if first.Code != Stopped && first.Code != Crashed || own == nil || own.lasts() {
		return nil
	}
	gone := latest(o.from, own.to).Add(moment)
	unrecorded := span{gone, earliest(o.to, s.firstRunAfter(gone))}
	if unrecorded.length(s.now) <= 0 {
		return nil
	}
	hasAll := func(away span) bool { return away.has(unrecorded.from) && !away.to.Before(unrecorded.to) }
	return selected(slices.SortedFunc(maps.Keys(s.nodes), netip.Addr.Compare), func(host netip.Addr) bool {
		isAssumed := s.dutiless && s.involves(host) // see assumeServing
		return s.runs[host] == nil && !isAssumed && s.mayBeCandidate(host) && !slices.ContainsFunc(s.givenUp(host, o.from), hasAll)
	})
}

// unrecordedPredecessor returns the host that has released the service to the one that ended an outage, if no journal has its tenure.
func (s *story) unrecordedPredecessor(o *outage) (host netip.Addr, found bool) {
	if o.next == nil || o.next.took == nil || o.next.followsSilence() {
		return host, false
	}
	host = o.next.took.Entry.Cause.Node
	hasTenure := slices.ContainsFunc(s.tenures, func(t *tenure) bool { return t.node == host && t.touches(o.widened(moment)) })
	return host, s.nodes[host] != nil && s.runs[host] == nil && !hasTenure && o.next.took.Entry.Cause.Is(cause.Released)
}

// beginsWithoutJournal reports whether an outage begins with the silence of a host whose journal is missing. Only that has its earlier faults.
func (s *story) beginsWithoutJournal(o *outage) bool {
	first := o.reasons[0]
	return first.Code == Silence && !s.hasJournal(first.Node, o.from)
}

// firstRunAfter returns the earliest start of a daemon with the service that ran after a time.
func (s *story) firstRunAfter(at time.Time) time.Time {
	first := forever
	for host, runs := range s.runs {
		for _, r := range selected(runs, func(r *run) bool { return r.to.After(at) && s.involves(host) }) {
			first = earliest(first, r.from)
		}
	}
	return first
}

// mayBeCandidate is also true of a host that no running daemon has met: the table lacks its records.
func (s *story) mayBeCandidate(host netip.Addr) bool {
	isMeeting := func(e *Event) bool { return e.is(journal.Joined) && e.Entry.Peer == host && e.run.lasts() }
	return s.involves(host) || !slices.ContainsFunc(s.timeline.events[""], isMeeting)
}

// lossOfAllHosts returns the outage of a service whose hosts are all gone with their journals, or nil.
func (s *story) lossOfAllHosts() *outage {
	hosts := s.service.Candidates
	if len(hosts) == 0 || slices.ContainsFunc(hosts, roster.Candidate.IsAlive) {
		return nil
	}
	lastOne := slices.MaxFunc(hosts, func(a, b roster.Candidate) int { return a.Since.Compare(b.Since) })
	if lastOne.Since.IsZero() {
		return nil
	}
	mayBeIsolated := 2*len(s.runs) <= len(s.nodes) && slices.ContainsFunc(hosts, roster.Candidate.IsSilent)
	return &outage{span: span{lastOne.Since, forever}, reasons: []Reason{{Code: Unknown, Time: lastOne.Since}}, unsure: mayBeIsolated}
}

// bordersOnUnknown reports whether the state of the clients is unknown just before or after an outage, which can then be longer.
func (s *story) bordersOnUnknown(o *outage, clients Lane) bool {
	isUnknown := func(t time.Time) bool { return t.Before(s.now) && clients.at(t).availability() == availability.Unknown }
	// The silent host has run until its last heartbeat. Only the journal of the host that takes over has that time.
	followsHeartbeat := o.reasons[0].Code == Silence && (o.next == nil || !o.next.seen)
	hasExisted := slices.ContainsFunc(clients[:clients.index(o.from)], func(before Stretch) bool { return before.State != "" })
	mayBeOlder := hasExisted && !followsHeartbeat && isUnknown(o.from.Add(-moment))
	return mayBeOlder || !o.lasts() && isUnknown(o.to.Add(moment))
}
