package why

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/sighting"
	"murakumo/internal/lib/terminal"
)

// This file words what was no outage: the crash of a standby, a problem, a move without a gap, a removal.

// flapping is the longest pause of a cause that is one incident.
const flapping = 10 * time.Minute

// asides are the causes that mean something only beside an outage, as all waits do.
var asides = []sighting.Code{sighting.Changed, sighting.CheckChanged, sighting.Free, sighting.Unknown}

// notice is a cause that is no part of an outage, with its repeats.
type notice struct {
	seenCause
	subjects []availability.Subject
	times    int
}

// repeat is equal for the causes of one notice. Only an error belongs to one subject.
type repeat struct {
	gist
	of availability.Subject
}

func repeatOf(c sighting.Cause) repeat {
	r := repeat{gist: gist{code: c.Code, problem: c.Problem, host: c.Host}}
	if c.Code == sighting.Moved {
		r.other = c.Other
	}
	if c.Code == sighting.Meanwhile && c.Problem == "" { // only its words say what it is
		r.detail = c.Detail
	}
	if c.Detail != "" && !c.IsOrder() {
		r.of = c.Subject
	}
	return r
}

// notices returns an incident for each cause that is no part of an outage. Its repeats share it.
func (t *teller) notices() (all []Incident) {
	var found []*notice
	before := map[repeat]*notice{}
	for _, c := range t.past.Causes {
		isAside := c.Saw.IsWait() || slices.Contains(asides, c.Saw.Code)
		if isAside || c.To.Before(t.past.Since) || !t.isAskedFor(c.Saw) || t.isPartOfOutage(c) {
			continue
		}
		n := before[repeatOf(c.Saw)]
		switch {
		case n == nil || c.From.Sub(n.To) > flapping:
			n = &notice{seenCause: c, times: 1}
			before[repeatOf(c.Saw)], found = n, append(found, n)
		case c.From.Sub(n.To) > moment: // otherwise it is the same one, as another host or service has it
			n.times++
		}
		if c.To.After(n.To) {
			n.To, n.Saw.Lasts, n.Saw.Remedy = c.To, c.Saw.Lasts, c.Saw.Remedy
		}
		if c.Saw.Subject.Name != "" {
			n.subjects = append(n.subjects, c.Saw.Subject)
		}
	}
	for _, n := range found {
		all = append(all, t.noticeIncident(n))
	}
	return all
}

// isAskedFor reports whether a cause concerns the alias of the inquiry, if it has one.
func (t *teller) isAskedFor(c sighting.Cause) bool {
	if c.Subject.Name == "" {
		return isHostOf(t.services[t.alias], c.Host)
	}
	return t.alias == "" || c.Subject == availability.OfService(t.alias)
}

// isPartOfOutage reports whether an outage that a cause concerns names it, or began with it. What happens to a
// subject in its own outage is a part of that, too, unless it is a problem.
func (t *teller) isPartOfOutage(c seenCause) bool {
	isNamed := func(named seenCause) bool {
		return named.Saw.Host == c.Saw.Host && named.Saw.Problem == c.Saw.Problem && named.Overlaps(c.From, c.To)
	}
	for _, course := range t.past.Subjects {
		if c.Saw.Subject.Name != "" && c.Saw.Subject != course.Subject {
			continue
		}
		first := sort.Search(len(course.Outages), func(i int) bool { return !course.Outages[i].To.Before(c.From.Add(-atOnce)) })
		for _, o := range course.Outages[first:] {
			if o.From.After(c.To.Add(atOnce)) {
				break
			}
			isOwn := c.Saw.Subject == o.Subject && c.Saw.Problem == "" && c.From.After(o.From)
			if isOwn || o.From.Sub(c.From).Abs() < atOnce || slices.ContainsFunc(o.Causes, isNamed) {
				return true
			}
		}
	}
	return false
}

// noticeIncident has the cause as its title. That of an order is only its moment.
func (t *teller) noticeIncident(n *notice) Incident {
	c, r, when := n.seenCause, reasonOf(n.seenCause), span{n.From, n.To}
	if c.Saw.IsOrder() {
		when.to = when.from
	} else if c.Saw.Lasts {
		when.to = forever
	}
	slices.SortFunc(n.subjects, availability.Subject.Compare)
	subjects := slices.Compact(n.subjects)
	in := newIncident(when, subjects)
	in.Times, in.Title, in.causes = n.times, r.long(t.name), []seenCause{c}
	in.involve(c.Saw.Host, c.Saw.Other)
	in.Subjects = selected(subjects, func(s availability.Subject) bool { return s.Kind != availability.Service })
	if row, isProblem := problem.Lookup(problem.Code(c.Saw.Problem)); (isProblem || c.Saw.Code == sighting.Meanwhile) && c.Saw.Detail != "" {
		in.Title, in.Noticed, in.Unsure = withoutStop(c.Saw.Detail), isProblem, row.MayHarm
	} else if subjects != nil {
		in.Title = t.describe(subjects) + ": " + in.Title
	}
	if c.Saw.IsOrder() {
		in.Reasons, in.Causes = []Reason{r}, []string{terminal.Printable(r.long(t.name))}
	} else {
		t.advise(&in, r)
	}
	if n.times > 1 {
		in.Title += fmt.Sprintf(" (%d times)", n.times)
	}
	in.Title = terminal.Printable(in.Title)
	return in
}

// removals returns the incidents of the services that no host has any more, at the ends of their lanes.
func (t *teller) removals() (all []Incident) {
	gone := map[time.Time][]availability.Subject{} // by the second
	for _, course := range t.past.Subjects {
		_, exists := t.services[course.Name]
		isGone := course.Kind == availability.Service && t.services != nil && !exists
		if n := len(course.Lane); isGone && n > 0 && course.Lane[n-1].To.Before(t.now) {
			end := course.Lane[n-1].To.Truncate(time.Second).UTC()
			gone[end] = append(gone[end], course.Subject)
		}
	}
	for end, subjects := range gone {
		in := newIncident(span{end, end}, subjects)
		isRemoval := func(c seenCause) bool {
			return c.Saw.Code == sighting.AliasRemoved && c.Saw.Subject == subjects[0] && c.From.Sub(end).Abs() < atOnce
		}
		if i := slices.IndexFunc(t.past.Causes, isRemoval); i >= 0 {
			t.explain(&in, t.past.Causes[i:i+1])
		}
		in.Title, in.Removed = terminal.Printable("no host publishes "+t.describe(subjects)+" any more"), true
		all = append(all, in)
	}
	return all
}
