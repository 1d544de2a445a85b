package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// This file finds the lengths that are uncertain because a fault came and went. The state of a
// service comes from looks and tests, and a failure that is over before the next one is in no record.

// noteGlitches marks the outages around which the client check of a service failed now and then. Their length is no
// lower bound either: each ends only with the next test, and clients can be served between two that fail.
func noteGlitches(all []*Incident, troubles []*trouble) {
	for _, in := range all {
		if in.Out > 0 && slices.ContainsFunc(troubles, func(p *trouble) bool { return p.isGlitchIn(in.Aliases, in.span) }) {
			in.Unsure, in.AtMost = true, true
		}
	}
}

// isGlitch reports whether an incident has only single failures of a client check. Any long history has some.
func (i *Incident) isGlitch() bool {
	return len(i.Events) > 0 && !slices.ContainsFunc(i.Events, func(e Event) bool { return !e.Entry.IsGlitch() })
}

// hasGlitches reports whether the client check of the service failed now and then in a time.
func (s *story) hasGlitches(when span) bool {
	return slices.ContainsFunc(troublesOf(s.timeline.events[s.alias]), func(p *trouble) bool { return p.isGlitchIn([]string{s.alias}, when) })
}

// isGlitchIn reports whether a trouble stands for single failures of one of some aliases in a time. They precede its beginning.
func (p *trouble) isGlitchIn(aliases []string, when span) bool {
	failing := span{p.from.Add(-availability.GlitchWindow), p.to}
	return p.Code == problem.FailsAtTimes.Code && slices.Contains(aliases, p.Alias) && failing.touches(when)
}

// isIntermittent reports whether a service had a harm again before it counted as quiet, or single failures beside it.
func (g *harmGroup) isIntermittent(troubles []*trouble) bool {
	ended := map[availability.Subject]*record{}
	for _, r := range g.records {
		if r.subject.Kind != availability.Service {
			continue
		}
		before := ended[r.subject]
		returns := before != nil && r.from.After(before.to) && r.from.Sub(before.to) < problem.QuietTime
		if returns || slices.ContainsFunc(troubles, func(p *trouble) bool { return p.isGlitchIn([]string{r.subject.Name}, r.span) }) {
			return true
		}
		ended[r.subject] = r
	}
	return false
}

// hasSingleResets reports whether a listener served some of its clients, and reset others, at the time of its harms.
func (g *harmGroup) hasSingleResets(troubles []*trouble) bool {
	return slices.ContainsFunc(troubles, func(p *trouble) bool {
		isHarmed := func(host netip.Addr) bool {
			return g.latest[availability.OfListener(p.Arguments["listener"], host)] != nil
		}
		return p.Code == problem.ClientsReset.Code && p.touches(g.span) && slices.ContainsFunc(p.hosts, isHarmed)
	})
}

// firstFailure is how long a host can need to notice that a service has never worked there.
const firstFailure = 4 * time.Second

// failsAgainSoon reports whether the host that took over after an outage had a fault at once, or a tester
// still failed at the one that had recovered. It may have served nobody.
func (s *story) failsAgainSoon(o *outage) bool {
	if o.next == nil {
		return false
	}
	soon := span{o.to.Add(lookDelay), o.to.Add(firstFailure)}
	return slices.ContainsFunc(s.allRecords(), func(r *record) bool {
		isNew := o.next.node != o.reasons[0].Node || r.hasCause(problem.PartlyUnreached.Code)
		return isNew && r.state.IsHarm() && !r.event.Entry.Vacant && r.event.Node == o.next.node && r.touches(soon)
	})
}
