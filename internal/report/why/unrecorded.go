package why

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/roster"
)

// This file has the times in which no host of a service ran that has sent its journal. Nobody else records who is active.

// unrecordedPart returns the beginning of an outage in which a host without a journal may have served, or nil.
// r is why the last host with a journal went away.
func (s *story) unrecordedPart(r Reason, when span) *lapse {
	own := last(s.runs[r.Node], func(run *run) bool { return run.from.Before(when.from) })
	if r.Code != Stopped && r.Code != Crashed || s.dutiless || own == nil || own.lasts() {
		return nil
	}
	gone := latest(when.from, own.to).Add(moment)
	when.to = earliest(when.to, s.firstRunAfter(gone))
	part := &lapse{span: span{when.from, when.from}}
	for _, host := range s.possibleServers(gone) {
		until := when.to
		for _, away := range s.givenUp(host, when.from) {
			if away.touches(span{when.to, when.to}) {
				until = away.from
			}
		}
		if until.After(part.to) {
			part.to, part.why = until, Reason{Code: Unknown, Node: host}
		}
	}
	if length := part.length(s.now); length <= moment || r.Code == Crashed && length <= unnoticed { // too short for a takeover
		return nil
	}
	return part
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

// possibleServers returns the hosts without a journal that may have had the service at a time.
func (s *story) possibleServers(at time.Time) []netip.Addr {
	off, areCandidatesKnown := 0, false
	for _, runs := range s.runs {
		if r := last(runs, func(r *run) bool { return r.has(at) }); r == nil {
			off++
		} else if r.lasts() { // a daemon that starts later lacks the records of a lost host
			areCandidatesKnown = true
		}
	}
	if lacksQuorum := s.service.IsExclusive() && 2*off >= len(s.nodes); lacksQuorum {
		return nil
	}
	return selected(slices.SortedFunc(maps.Keys(s.nodes), netip.Addr.Compare), func(host netip.Addr) bool {
		return s.runs[host] == nil && (s.involves(host) || !areCandidatesKnown)
	})
}

// beginsUnrecorded reports whether an outage begins with such a part.
func (o *outage) beginsUnrecorded() bool {
	return len(o.unseen) > 0 && o.unseen[0].why.Code == Unknown && o.unseen[0].from.Equal(o.from)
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
	mayBeIsolated := len(s.runs) == 1 && lastOne.IsSilent()
	return &outage{span: span{lastOne.Since, forever}, reasons: []Reason{{Code: Unknown, Time: lastOne.Since}}, unsure: mayBeIsolated}
}
