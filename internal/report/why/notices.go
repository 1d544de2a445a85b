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
var asides = []Code{sighting.Changed, sighting.CheckChanged, sighting.Free, sighting.Unknown}

// notices returns an incident for each cause that is no part of an outage. Its repeats share it.
func (t *teller) notices() (all []Incident) {
	var joined []seenCause
	var times []int
	type repeat struct {
		gist
		of availability.Subject
	}
	before := map[repeat]int{}
	for _, c := range t.past.Causes {
		isAside := c.Saw.IsWait() || slices.Contains(asides, c.Saw.Code)
		if isAside || c.To.Before(t.past.Since) || !t.isAskedFor(c.Saw) || t.isPartOfOutage(c) {
			continue
		}
		same := repeat{gist{code: c.Saw.Code, problem: c.Saw.Problem, host: c.Saw.Host}, c.Saw.Subject}
		i, isKnown := before[same]
		if !isKnown || c.From.Sub(joined[i].To) > flapping {
			before[same], joined, times = len(joined), append(joined, c), append(times, 1)
			continue
		}
		if c.From.After(joined[i].To) { // otherwise several hosts have seen the same
			times[i]++
		}
		if !c.To.Before(joined[i].To) {
			joined[i].Saw, joined[i].To = c.Saw, c.To
		}
	}
	for i, c := range joined {
		all = append(all, t.notice(c, times[i]))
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

// isPartOfOutage reports whether an outage that a cause concerns names it, or began with it.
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
			if o.From.Sub(c.From).Abs() < atOnce || slices.ContainsFunc(o.Causes, isNamed) {
				return true
			}
		}
	}
	return false
}

// notice returns the incident of one cause. That of a fault is its title; the incident of an order is only its moment.
func (t *teller) notice(c seenCause, times int) Incident {
	r, when := reasonOf(c), span{c.From, c.To}
	if c.Saw.IsOrder() {
		when.to = when.from
	} else if c.Saw.Lasts {
		when.to = forever
	}
	var subjects []availability.Subject
	if c.Saw.Subject.Name != "" {
		subjects = append(subjects, c.Saw.Subject)
	}
	in := newIncident(when, subjects)
	in.Times, in.Title = times, r.long(t.name)
	in.involve(c.Saw.Host, c.Saw.Other)
	if c.Saw.Subject.Kind != availability.Service {
		in.Subjects = subjects
	}
	if row, isProblem := problem.Lookup(problem.Code(c.Saw.Problem)); isProblem && c.Saw.Detail != "" {
		in.Title, in.Noticed, in.Unsure = withoutStop(c.Saw.Detail), true, row.MayHarm
	} else if subjects != nil {
		in.Title = t.describe(subjects) + ": " + in.Title
	}
	if c.Saw.IsOrder() {
		in.Reasons, in.Causes = []Reason{r}, []string{terminal.Printable(r.long(t.name))}
	} else {
		t.advise(&in, r)
	}
	if times > 1 {
		in.Title += fmt.Sprintf(" (%d times)", times)
	}
	in.Title = terminal.Printable(in.Title)
	return in
}

// removals returns the incidents of the services whose lanes have ended, because their last hosts gave them up.
func (t *teller) removals() (all []Incident) {
	gone := map[time.Time][]availability.Subject{} // by the second
	for _, course := range t.past.Subjects {
		if n := len(course.Lane); course.Kind == availability.Service && n > 0 && course.Lane[n-1].To.Before(t.now) {
			end := course.Lane[n-1].To.Truncate(time.Second).UTC()
			gone[end] = append(gone[end], course.Subject)
		}
	}
	for end, subjects := range gone {
		in := newIncident(span{end, end}, subjects)
		in.Title, in.Removed = terminal.Printable("no host publishes "+t.describe(subjects)+" any more"), true
		all = append(all, in)
	}
	return all
}
