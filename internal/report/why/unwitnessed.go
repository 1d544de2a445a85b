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

// ownCutsIn returns when the host of some events has lacked a link, or was outside of the cluster. Both ends are late by up to [cutShows].
func ownCutsIn(events []*Event) (all []span) {
	codes := []problem.Code{problem.LinkDown.Code, problem.AddressMissing.Code, problem.Outside.Code, problem.KeyRefused.Code}
	isOfCut := func(e *Event) bool { return slices.Contains(codes, problem.Code(e.Entry.Cause.Code)) }
	for _, p := range troublesOf(selected(events, isOfCut)) {
		all = append(all, p.span)
	}
	return all
}

// ownCutsAt returns those of a host that touch a span, unless it has taken over in spite of them. That link
// can be a cable between two hosts, which needs the power of both.
func (s *story) ownCutsAt(host netip.Addr, when span) []span {
	isTakeover := func(e *Event) bool { return e.Node == host && (e.is(journal.Taking) || e.isTakeover()) }
	return selected(s.ownCuts[host], func(cut span) bool {
		surely := span{cut.from.Add(-cutShows), cut.to.Add(-cutShows)}
		return cut.touches(when) && !slices.ContainsFunc(during(s.timeline.events[s.alias], surely), isTakeover)
	})
}

// cutOffUntil returns until when the host that listens on a path was cut off, if that began with a silence; else the beginning of that silence.
func (s *story) cutOffUntil(p path, silentSince time.Time) time.Time {
	until, noticing := silentSince, span{silentSince, silentSince.Add(cutShows)}
	for _, cut := range selected(s.ownCutsAt(p.by, noticing), func(cut span) bool { return noticing.has(cut.from) }) {
		until = latest(until, cut.to)
	}
	for _, m := range s.missedByThird(p.by, p.node, silentSince.Add(heardLately)) {
		until = latest(until, m.to)
	}
	return until
}

// couldHear reports whether a silence did not begin with a cut of the host that listened.
func (s *story) couldHear(p path, silentSince time.Time) bool {
	return s.cutOffUntil(p, silentSince).Equal(silentSince)
}

// listensSince returns since when a host has been able to hear the one that it has replaced for its silence.
func (s *story) listensSince(t *tenure) time.Time {
	since, took := t.took.began(), t.took.Time
	until := s.cutOffUntil(path{t.node, t.took.Entry.Cause.Node}, since)
	if until.Sub(took) > cutShows { // it has taken over without having heard anybody
		return since
	}
	return latest(since, earliest(until, took.Add(-unnoticed)))
}

// withUnwitnessed adds to the unseen parts of an outage the beginning that no witness has had.
func (s *story) withUnwitnessed(o *outage, parts []*lapse) []*lapse {
	first := &lapse{span{o.from, s.unwitnessedUntil(o.reasons[0], o.span)}, o.reasons[0]}
	if !first.to.After(first.from) {
		return parts
	}
	first.why.isUnwitnessed = true
	all := []*lapse{first}
	for _, part := range selected(parts, func(p *lapse) bool { return p.to.After(first.to) }) {
		all = append(all, &lapse{span{latest(part.from, first.to), part.to}, part.why})
	}
	return all
}

// unwitnessedUntil returns until when only hosts that were cut off have missed the host of a reason, from the beginning of a span.
func (s *story) unwitnessedUntil(r Reason, silent span) time.Time {
	if r.Code != Silence && r.Code != Unheard {
		return silent.from
	}
	var witnessed []time.Time // since when, by each host
	for _, m := range s.silencesOf(r.Node, silent) {
		witnessed = append(witnessed, s.cutOffUntil(path{m.by, m.node}, m.from))
	}
	for _, t := range s.tenures {
		replacesIt := t.followsSilence() && t.took.Entry.Cause.Node == r.Node && silent.widened(moment).has(t.took.Time)
		if replacesIt && s.listensSince(t).After(t.took.began()) {
			witnessed = append(witnessed, s.listensSince(t))
		}
	}
	slices.SortFunc(witnessed, time.Time.Compare)
	if witnessed == nil || witnessed[0].Sub(silent.from) < unnoticed {
		return silent.from
	}
	return earliest(witnessed[0], s.servedUntil(r, silent))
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
func (s *story) hasCutAt(host netip.Addr, at time.Time) bool {
	return s.ownCutsAt(host, span{at, at}) != nil
}
