package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file finds the silences that prove nothing, because the host that listened was cut off itself.
// A standby can be without its cable for days before the active host fails.

// cutShows is how long a host needs to record that it is cut off.
const cutShows = lookInterval + unnoticed

// ownCutsIn returns when the host of some events has lacked its link or its address. Both ends are late by up to [cutShows].
func ownCutsIn(events []*Event) (all []span) {
	isOfCut := func(e *Event) bool {
		code := problem.Code(e.Entry.Cause.Code)
		return code == problem.LinkDown.Code || code == problem.AddressMissing.Code
	}
	for _, p := range troublesOf(selected(events, isOfCut)) {
		all = append(all, p.span)
	}
	return all
}

// cutOffUntil returns until when the listener of a path was cut off, if that began with a silence; else the beginning of that silence.
func (s *story) cutOffUntil(p path, silentSince time.Time) time.Time {
	until, noticing := silentSince, span{silentSince, silentSince.Add(cutShows)}
	for _, cut := range selected(s.ownCuts[p.by], func(cut span) bool { return noticing.has(cut.from) }) {
		until = latest(until, cut.to)
	}
	for _, m := range s.missedByThird(p.by, p.node, silentSince.Add(heardLately)) {
		until = latest(until, m.to)
	}
	return until
}

// couldHear reports whether a silence did not begin with a cut of the listener.
func (s *story) couldHear(p path, silentSince time.Time) bool {
	return s.cutOffUntil(p, silentSince).Equal(silentSince)
}

// listensSince returns since when a host has been able to hear the one that it has replaced for its silence.
// A link that stays down after the takeover can be a cable between the two, which needs the power of both.
func (s *story) listensSince(t *tenure) time.Time {
	since, took := t.took.began(), t.took.Time
	until := s.cutOffUntil(path{t.node, t.took.Entry.Cause.Node}, since)
	if until.Sub(took) > cutShows {
		return since
	}
	return latest(since, earliest(until, took.Add(-unnoticed)))
}

// unwitnessedUntil returns until when only hosts that were cut off have missed the host of a reason, from the beginning of a span.
func (s *story) unwitnessedUntil(r Reason, silent span) time.Time {
	if r.Code != Silence && r.Code != Unheard {
		return silent.from
	}
	until := forever
	for _, m := range s.silencesOf(r.Node, silent) {
		until = earliest(until, s.cutOffUntil(path{m.by, m.node}, m.from))
	}
	for _, t := range s.tenures {
		if t.followsSilence() && t.took.Entry.Cause.Node == r.Node && silent.widened(moment).has(t.took.Time) && s.listensSince(t).After(t.took.began()) {
			until = earliest(until, s.listensSince(t))
		}
	}
	if until.Equal(forever) || until.Sub(silent.from) < unnoticed {
		return silent.from
	}
	return earliest(until, s.servedUntil(r, silent))
}

// servedUntil returns until when in a span no journal rules out that a silent host has served.
func (s *story) servedUntil(r Reason, silent span) time.Time {
	if r.Code == Silence {
		isGoodbye := func(e *Event) bool { return e.is(journal.Left) && e.Entry.Peer == r.Node }
		if goodbyes := selected(during(s.events, silent), isGoodbye); goodbyes != nil {
			return goodbyes[0].Time
		}
		return silent.to
	}
	if parts := s.disputedParts(r, silent); parts != nil && parts[0].from.Equal(silent.from) {
		return parts[0].to
	}
	return silent.from
}

// ownEndIn returns when a host has stopped serving during a silence, if its own journal explains the rest of that silence.
func (t *tenure) ownEndIn(silent span) (at time.Time, found bool) {
	if l := last(t.lapses, func(l *lapse) bool { return l.why.Code == LinkDown && l.has(silent.to) }); l != nil {
		return latest(l.from, silent.from), true
	}
	return t.to, !t.seen && silent.has(t.to) && slices.Contains([]Code{Stopped, Crashed, PowerLost}, t.end.Code)
}

// hasCutAt reports whether a host has recorded that it was cut off at a time.
func (t *timeline) hasCutAt(host netip.Addr, at time.Time) bool {
	return slices.ContainsFunc(t.ownCuts[host], func(cut span) bool { return cut.has(at) })
}
