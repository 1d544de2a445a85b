package why

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
)

// This file makes incidents of the harms that are no outage of a service: a service that was
// degraded, and listeners and resolvers that were degraded or down.

// localSubjects returns the listeners and resolvers of which a journal has a record.
func (t *timeline) localSubjects() []availability.Subject {
	all := slices.SortedFunc(maps.Keys(t.records), availability.Subject.Compare)
	return selected(all, func(s availability.Subject) bool { return s.Kind != availability.Service })
}

// localHarms returns those of listeners and resolvers. With an alias, they are those of the listeners at its virtual IPs.
func (t *timeline) localHarms(alias string) (all []*record) {
	for _, subject := range t.localSubjects() {
		for _, r := range t.records[subject] {
			if r.isHarm() && (alias == "" || alias == r.event.Entry.At) {
				all = append(all, r)
			}
		}
	}
	return all
}

// harmIncidents returns one incident for the harms with one cause that began together, or kept returning.
// A harm of one subject that goes on without a pause stays one incident, whatever its cause and its host become.
// Several subjects have one length, so a cause that may harm only some of them begins another incident,
// and subjects that fail or recover at another time have their own.
func (t *timeline) harmIncidents(harms []*record, troubles []*trouble) (all []*Incident) {
	slices.SortStableFunc(harms, func(a, b *record) int { return a.from.Compare(b.from) })
	var groups []*harmGroup
	for _, r := range harms {
		g := last(groups, func(g *harmGroup) bool { return len(g.latest) == 1 && r.continues(g.latest[r.subject]) })
		if g == nil {
			g = last(groups, func(g *harmGroup) bool { return r.belongsTo(g) && !t.leavesOut(g.span, r.span) })
		}
		if g == nil {
			g = newHarmGroup(r)
			groups = append(groups, g)
		}
		g.add(r)
	}
	for _, g := range groups {
		for _, part := range g.byTimes() {
			all = append(all, t.harmIncident(part, troubles))
		}
	}
	return all
}

// harmGroup has the records of one incident.
type harmGroup struct {
	span
	first   *record
	records []*record
	latest  map[availability.Subject]*record
	// continued has for a record the one that it continues.
	continued map[*record]*record
}

// newHarmGroup returns a group to which its first record has yet to be added.
func newHarmGroup(first *record) *harmGroup {
	return &harmGroup{span: first.span, first: first, latest: map[availability.Subject]*record{}, continued: map[*record]*record{}}
}

// byTimes divides a group into those whose subjects have failed together, and have recovered together or not at all.
func (g *harmGroup) byTimes() (parts []*harmGroup) {
	partOf := map[availability.Subject]*harmGroup{}
	for _, r := range g.records {
		isAlike := func(part *harmGroup) bool {
			return r.from.Sub(part.from) < atOnce && g.latest[part.first.subject].to.Sub(g.latest[r.subject].to).Abs() < atOnce
		}
		part := partOf[r.subject]
		if part == nil {
			part = last(parts, isAlike)
		}
		if part == nil {
			part = newHarmGroup(r)
			parts = append(parts, part)
		}
		partOf[r.subject] = part
		part.add(r)
	}
	return parts
}

func (g *harmGroup) add(r *record) {
	if before := g.latest[r.subject]; r.continues(before) {
		g.continued[r] = before
	}
	g.span, g.latest[r.subject] = g.join(r.span), r
	g.records, r.told = append(g.records, r), true
}

// continues reports whether a record begins where another one of its subject and state ends, which may
// be nil. Two hosts look at different times.
func (r *record) continues(before *record) bool {
	if before == nil || before.state != r.state {
		return false
	}
	isHandedOver := before.event.Node != r.event.Node && r.from.Sub(before.to).Abs() <= availability.HandOver
	return isHandedOver || r.resumes == before.event || before.to.Equal(r.from)
}

func (r *record) belongsTo(g *harmGroup) bool {
	first, latestOne := g.first, g.records[len(g.records)-1]
	if r.state != first.state || r.subject.Kind != first.subject.Kind {
		return false
	}
	hasCauseOf := func(other *record) bool { return r.event.Entry.Cause == other.event.Entry.Cause }
	if before := g.latest[r.subject]; before != nil {
		blamesSame := slices.Equal(before.event.Entry.Peers, r.event.Entry.Peers)
		return (hasCauseOf(first) || hasCauseOf(before)) && blamesSame && r.from.Sub(g.to) < flapping
	}
	return hasCauseOf(first) && hasCauseOf(latestOne) && r.from.Sub(latestOne.from) < atOnce
}

// reasonOf returns the reason of a record. One that continues another has its length: it can have taken most of the time.
func (g *harmGroup) reasonOf(r *record) Reason {
	why := r.reason()
	if g.continued[r] != nil {
		why.until = r.to
	}
	return why
}

func (t *timeline) harmIncident(g *harmGroup, troubles []*trouble) *Incident {
	in := &Incident{span: g.span, node: g.first.event.Node}
	in.Subjects = slices.SortedFunc(maps.Keys(g.latest), availability.Subject.Compare)
	var periods []availability.Period
	var lines []*Event
	told := map[*Event]bool{}
	for _, r := range g.records {
		when := r.span
		if before := g.continued[r]; before != nil {
			when.from = earliest(when.from, before.to)
		}
		periods = append(periods, periodOf(r.subject, r.state, when))
		if !told[r.event] {
			told[r.event], lines = true, append(lines, r.line())
			in.add(t.withListenersOf(r, g.reasonOf(r))...)
			in.add(t.failuresBehind(r)...)
		}
	}
	if restarts := t.unitRestarts(g); len(restarts) > 0 {
		lines = append(lines, restarts...)
		sortEvents(lines)
	}
	if reload := t.mentionChange(in, g.first); reload != nil {
		lines = slices.Insert(lines, 0, reload)
	}
	t.mentionDeparture(in, g.first)
	times, length := availability.Total(periods, g.first.state, t.now)
	if in.Times = times; g.first.state == availability.Down {
		in.Out = length.Seconds()
		in.Unsure = followsDegradation(t.records[g.first.subject], g.from) || g.records[len(g.records)-1].endsWithDaemon()
	} else {
		in.Degraded = length.Seconds()
	}
	row := g.first.event.Entry.Problem().Row
	in.Unsure = in.Unsure || row.NoticedLate || g.isIntermittent(troubles)
	for _, r := range g.records {
		e := r.event.Entry
		in.Unsure, in.AtMost = in.Unsure || e.Late, in.AtMost || e.Early || e.Problem().Row.EndsLate
	}
	in.AtMost = in.AtMost || g.first.event.Entry.Static // it begins with the last good check
	if g.hasSingleResets(troubles) {
		in.Unsure, in.AtMost = true, true
	}
	if row.Lasts > 0 {
		in.Again = append(in.Again, fmt.Sprintf("This problem counts until no client has met it for %s", exactly(row.Lasts)))
	}
	if g.first.subject.Kind == availability.Service {
		in.Aliases = namesOf(in.Subjects)
		t.doubtEnd(in, g.first.subject.Name, g.records[len(g.records)-1].event.Node)
	}
	in.Title, in.Events = t.harmTitle(in, g.first.state, length), shown(lines)
	return in
}

// unitRestarts returns those around the harms of services, on the same hosts. Nothing proves that they are the cause.
func (t *timeline) unitRestarts(g *harmGroup) (all []*Event) {
	for _, r := range g.records {
		all = append(all, selected(during(t.events[r.subject.Name], r.widened(calm)), func(e *Event) bool {
			return r.subject.Kind == availability.Service && e.is(journal.UnitRestarted) && e.Node == r.event.Node && !slices.Contains(all, e)
		})...)
	}
	return all
}

func (t *timeline) harmTitle(in *Incident, state availability.State, length time.Duration) string {
	what, was, is := t.describe(in.Subjects), "was", "is"
	if len(namesOf(in.Subjects)) > 1 {
		was, is = "were", "are"
	}
	lasted := bounded(length, in.Unsure, in.AtMost)
	switch {
	case in.Times > 1 && in.lasts():
		return fmt.Sprintf("%s %s %v again: %d times, for %s in total", what, is, state, in.Times, lasted)
	case in.Times > 1:
		return fmt.Sprintf("%s %s %v %d times, for %s in total", what, was, state, in.Times, lasted)
	case in.lasts():
		return fmt.Sprintf("%s %s %v", what, is, state)
	}
	return fmt.Sprintf("%s %s %v for %s", what, was, state, lasted)
}

// describe returns subjects of one kind in words, such as "the listener web on srv1 and srv2".
func (t *timeline) describe(subjects []availability.Subject) string {
	var hosts []netip.Addr
	for _, s := range subjects {
		hosts = union(hosts, []netip.Addr{s.Host})
	}
	switch names := namesOf(subjects); {
	case subjects[0].Kind == availability.Service:
		return brief(names)
	case subjects[0].Kind == availability.Resolver:
		return "DNS on " + brief(t.names(hosts))
	case len(names) > 1:
		return fmt.Sprintf("the listeners %s on %s", brief(names), brief(t.names(hosts)))
	default:
		return fmt.Sprintf("the listener %s on %s", names[0], brief(t.names(hosts)))
	}
}

// namesOf returns each name of sorted subjects once.
func namesOf(subjects []availability.Subject) (names []string) {
	for _, s := range subjects {
		names = append(names, s.Name)
	}
	return slices.Compact(names)
}
