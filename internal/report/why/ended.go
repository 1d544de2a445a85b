package why

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file says how a trouble has ended. A host also stops to see a problem if it becomes another
// one, if the service leaves, or if the other end is away. None of that is a repair.

// sameLook is how far apart a journal can have two things that happened at once.
const sameLook = lookInterval + time.Second

// conclude notes in a trouble whether it is resolved, and otherwise what to do. raised are all troubles.
func (t *timeline) conclude(p *trouble, raised []*trouble, stories []*story) {
	remedy := withoutStop(p.remedy)
	switch {
	case p.resolved.Equal(p.to):
		p.again = cmp.Or(t.sequel(p, raised), t.lostPrimary(p, stories))
		if p.again == "" {
			p.again, p.isRepaired = t.resolution(p), true
		} else {
			p.events = selected(p.events, func(e *Event) bool { return !e.is(journal.Over) || !e.Time.Equal(p.to) })
		}
	case remedy == "", p.replaced:
	case p.lasts():
		p.again = "Not resolved. " + remedy
	default:
		p.again = "The daemon ended before this was resolved. Only if mrkmctl doctor still shows it: " + remedy
	}
}

// resolution says when a trouble was repaired. Some end only after a quiet time, long after that.
func (t *timeline) resolution(p *trouble) string {
	text := "Resolved at " + t.clock(p.to)
	if row, _ := problem.Lookup(p.Code); row.EndsLate || max(row.Lasts, row.Lingers) > 0 {
		return text + ", or earlier"
	}
	return text
}

// sequel returns what has ended a trouble, or may have, if that is no repair; else "".
func (t *timeline) sequel(p *trouble, raised []*trouble) string {
	at := t.clock(p.to)
	around := span{p.to, p.to}.widened(sameLook)
	following := inSpan(raised, around, func(o *trouble) time.Time { return o.from })
	isWorse := func(o *trouble) bool { return p.turnsInto(o) && o.Harm() > p.Harm() }
	if worse := last(following, isWorse); worse != nil {
		return "At " + at + " it became worse: " + worse.text
	}
	if next := last(following, p.turnsInto); next != nil {
		if t.staysHarmed(p) { // the fault can have gone on under another name, so the next problem need not be what clients met
			return "It was no longer reported from " + at + " on, but clients were still affected. This was reported at that time: " + next.text
		}
		return "It ended at " + at + ", and another problem began: " + next.text
	}
	isThere := func(peer netip.Addr) bool { return !t.wasAway(peer, p.hosts, p.to) }
	if len(p.Peers) > 0 && !slices.ContainsFunc(p.Peers, isThere) {
		return "It was no longer seen at " + at + ", but nothing came from " + brief(t.names(p.Peers)) + " then"
	}
	if p.Alias == "" {
		return ""
	}
	before := during(t.events[p.Alias], span{to: p.to})
	for _, host := range p.hosts {
		if failedCheckIn(before, host, p.to) != nil {
			then := last(before, func(e *Event) bool { return e.Node == host && e.is(journal.Unhealthy, journal.StillUnhealthy) })
			return with("It was no longer seen at "+at+", but the health check on "+then.Name+" failed then", then.Entry.Error)
		}
	}
	justBefore := selected(during(before, around), func(e *Event) bool { return slices.Contains(p.hosts, e.Node) })
	if e := last(justBefore, func(e *Event) bool { return e.is(journal.Inactive) }); e != nil {
		return "It was no longer seen at " + at + ", but " + e.Name + " had just released the service"
	}
	if e := last(justBefore, (*Event).isTakeover); e != nil && p.Code == problem.Unready.Code {
		return "It was no longer seen at " + at + ", but " + e.Name + " had just taken over"
	}
	if p.Code == problem.StillUnreached.Code {
		return "It ended at " + at + ": a test had succeeded, or no host could test any more"
	}
	return ""
}

// lostPrimary is like sequel, for a trouble of a database that ended without a primary, or with the
// tenure of one. Hosts judge their servers against the primary, and not at all during a takeover.
func (t *timeline) lostPrimary(p *trouble, stories []*story) string {
	s := last(stories, func(s *story) bool { return s.alias == p.Alias })
	if s == nil || p.Kind != problem.KindDatabase {
		return ""
	}
	former := last(s.tenures, func(o *tenure) bool { return o.from.Before(o.to) && !o.to.After(p.to) })
	unseen := "It was no longer seen at " + t.clock(p.to) + ", but "
	switch {
	case former == nil:
		return ""
	case !slices.ContainsFunc(s.tenures, func(o *tenure) bool { return o.has(p.to) }):
		return unseen + p.Alias + " had no primary then"
	case former.to.After(p.from) && p.endsAround(former.to):
		return unseen + "the primary on " + t.name(former.node) + " had just ended"
	}
	return ""
}

// endsAround reports whether the look that has ended a trouble is the first one before or after a time.
func (p *trouble) endsAround(at time.Time) bool {
	return at.Sub(p.to).Abs() <= sameLook
}

// staysHarmed reports whether a trouble has harmed clients, and their state was no better after its end.
func (t *timeline) staysHarmed(p *trouble) bool {
	return p.Harm() != problem.Harmless && slices.ContainsFunc(t.records[availability.Harmed(p.At(p.hosts[0]))], func(r *record) bool {
		return r.state == availability.After(p.Harm()) && r.has(p.to.Add(time.Second))
	})
}

// turnsInto reports whether a trouble ended as another one of the same kind began about the same thing.
func (p *trouble) turnsInto(o *trouble) bool {
	if o.Kind != p.Kind || !slices.Contains(p.hosts, o.hosts[0]) {
		return false
	}
	return p.endsAround(o.from) && o.to.After(p.to) && availability.Harmed(o.Problem) == availability.Harmed(p.Problem)
}

// wasAway reports whether one of some hosts missed a peer at a time, or had its goodbye.
func (t *timeline) wasAway(peer netip.Addr, by []netip.Addr, at time.Time) bool {
	isMissed := func(m *miss) bool { return slices.Contains(by, m.by) && m.to.After(at) }
	news := last(during(t.events[""], span{to: at}), func(e *Event) bool {
		return e.Entry.Peer == peer && slices.Contains(by, e.Node) && e.is(journal.Left, journal.Joined, journal.Removed)
	})
	return slices.ContainsFunc(t.missesOf(peer, span{at, at}), isMissed) || news != nil && !news.is(journal.Joined)
}
