package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file covers a history on a host that has lost all others at once. They can be off, or serve clients without it.

// isOnlyOwnView reports whether an outage is only the time from that loss to the prompt takeover of such a host.
func (s *story) isOnlyOwnView(o *outage) bool {
	isTakeover := len(o.reasons) == 1 && o.reasons[0].Code == Silence && o.next != nil && o.next.followsSilence()
	if !isTakeover || len(s.runs) != 1 || o.next.took.Time.Sub(o.from) > calm {
		return false
	}
	lostThird := false
	for host, n := range s.nodes {
		switch {
		case host == o.next.node, host == o.reasons[0].Node:
		case s.isLostWith(o, host):
			lostThird = true
		case n.Missing != Gone && n.Missing != Removed && s.silenceAt(path{o.next.node, host}, o.from) == nil:
			return false // it may still have been heard
		}
	}
	return lostThird
}

// isLostWith reports whether the contact with a host has ended around the beginning of an outage, at least in one direction.
func (s *story) isLostWith(o *outage, host netip.Addr) bool {
	showsLoss := func(e *Event) bool {
		if e.is(journal.Lost) {
			return e.Entry.Peer == host && e.began().Sub(o.from).Abs() <= calm
		}
		return e.is(journal.Trouble) && e.Entry.Cause.Code == string(problem.Deaf.Code) && slices.Contains(e.Entry.Peers, host)
	}
	sendsNoHeartbeats := o.next.took.Entry.Isolated || !s.involves(host)
	awaitsGossip := s.nodes[host].Missing == NoResponse && sendsNoHeartbeats && s.now.Sub(o.from) < together
	return awaitsGossip || slices.ContainsFunc(during(s.timeline.events[""], span{o.from, o.from}.widened(together)), showsLoss)
}

// goesMissingIn reports whether a host without a journal is found dead in a span, or has not been yet.
func (t *timeline) goesMissingIn(host netip.Addr, when span) bool {
	isLoss := func(e *Event) bool { return e.is(journal.Lost) && e.Entry.Peer == host }
	return t.runs[host] == nil && (t.nodes[host].Missing == NoResponse || slices.ContainsFunc(during(t.events[""], when), isLoss))
}

// isKnownDown reports whether a host records an outage now. That it finds no active host does not count if
// another one has found since that a silent host may serve.
func (s *story) isKnownDown() bool {
	doubt := s.lastingRecord((*record).isUnknown)
	isOverruled := func(r *record) bool {
		return doubt != nil && r.event.Entry.Vacant && len(s.runs) < len(s.nodes) && doubt.event.Time.Sub(r.event.Time) > unnoticed
	}
	return s.lastingRecord(func(r *record) bool { return r.isDown() && !isOverruled(r) }) != nil
}

// splitAtIsolation keeps the part of a lasting outage that a host has recorded while it could know the state. Only the rest is unsure.
// One that had unseen parts before stays unsure as a whole.
func (s *story) splitAtIsolation(o *outage) []*outage {
	known := span{o.from, s.knownDownUntil(o.from)}
	if known.length(s.now) < calm || o.unseen != nil {
		return []*outage{o}
	}
	before := &outage{span: known, atMost: o.atMost || s.beginsWithoutJournal(o), outlastsWatch: true}
	before.reasons = slices.Concat(o.reasons[:1], selected(o.reasons[1:], func(r Reason) bool { return r.Time.Before(known.to) }))
	o.from, o.continues = known.to, before
	return []*outage{before, o}
}

// knownDownUntil returns the end of the records that have an outage from its beginning on, without the time
// in which their host had not noticed its isolation yet.
func (s *story) knownDownUntil(began time.Time) time.Time {
	recorded := began
	for _, r := range s.serviceRecords() {
		if r.isDown() && r.widened(unnoticed).has(recorded) {
			recorded = latest(recorded, earliest(r.to, s.now))
		}
	}
	if doubt := s.lastingRecord((*record).isUnknown); doubt != nil {
		recorded = earliest(recorded, doubt.from)
	}
	until := recorded.Add(-calm)
	for _, e := range during(s.timeline.events[""], span{recorded.Add(-2 * calm), forever}) { // gossip loses the hosts one by one
		if e.is(journal.Lost) {
			until = earliest(until, e.began().Add(-estimateLags))
		}
	}
	return until
}
