package sighting

import (
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// Past is all that is known of the time since Since. Reports read nothing else to tell what clients got.
type Past struct {
	Since, Now time.Time
	// Subjects are those that were seen in that time, in order.
	Subjects []Course
	// Causes are those of all logs, also those that harmed no client, by their beginnings.
	Causes []Sighting[Cause]
}

// Course is the past of one subject.
type Course struct {
	availability.Subject
	// Lane begins when the subject was first seen, or at [Past.Since]. It ends now, or when the last host gave the subject up.
	Lane    Lane
	Outages []Outage // the oldest first
}

// Past returns what is known since a time.
func (e Evidence) Past(since time.Time) Past {
	p := Past{Since: since, Now: e.Now, Causes: e.Causes(since)}
	first := map[availability.Subject]time.Time{}
	for _, l := range e.Logs {
		for _, s := range l.Subjects {
			if at, isKnown := first[s.Subject]; len(s.Views) > 0 && (!isKnown || s.Views[0].From.Before(at)) {
				first[s.Subject] = s.Views[0].From
			}
		}
	}
	for subject, at := range first {
		at = latest(at, since)
		p.Subjects = append(p.Subjects, Course{subject, e.Lane(subject, at), e.Outages(subject, at)})
	}
	slices.SortFunc(p.Subjects, func(a, b Course) int { return a.Compare(b.Subject) })
	return p
}
