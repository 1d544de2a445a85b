package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// This file measures the lanes of the past.

// Uptime is that of a subject, with its name for people.
type Uptime struct {
	availability.Uptime
	Label string `json:"label"`
	// Gaps are the latest times in which its state is unknown, the oldest first.
	Gaps []availability.Gap `json:"gaps,omitempty"`
}

// maxPeriods bounds those of a history, and maxGaps those of one subject.
const maxPeriods, maxGaps = 10_000, 20

// measure adds to a history the periods and the uptime of each subject, and since when any of them is known.
func (t *teller) measure(h *History) {
	h.Periods, h.Uptimes = []availability.Period{}, []Uptime{}
	for _, course := range t.past.Subjects {
		var known []availability.Period
		for _, s := range course.Lane.Between(h.Since, t.now) {
			p := availability.Period{Subject: course.Subject, State: s.Saw, From: s.From}
			if s.To.Before(t.now) {
				p.To = s.To
			}
			if p.State != availability.Unknown {
				known = append(known, p)
			}
			if p.State.IsHarm() {
				h.Periods = append(h.Periods, p)
			}
		}
		if known == nil {
			continue
		}
		if from := course.Lane[0].From; len(h.Uptimes) == 0 || from.Before(h.Begins) {
			h.Begins = from
		}
		gaps := availability.Gaps(known, h.Since, t.now)
		h.Uptimes = append(h.Uptimes, Uptime{
			Uptime: availability.UptimeOf(course.Subject, known, h.Since, t.now),
			Label:  t.describe([]availability.Subject{course.Subject}),
			Gaps:   gaps[max(0, len(gaps)-maxGaps):],
		})
	}
	slices.SortStableFunc(h.Periods, func(a, b availability.Period) int { return a.From.Compare(b.From) })
	if more := len(h.Periods) - maxPeriods; more > 0 {
		h.Periods = h.Periods[more:]
		h.Begins = latest(h.Begins, h.Periods[0].From)
	}
}

// uptimeLine returns the lowest uptime of a history in words, "" if none is known.
func (h History) uptimeLine() string {
	known := selected(h.Uptimes, func(u Uptime) bool { return u.Percent != nil })
	if len(known) == 0 {
		return ""
	}
	lowest := slices.MinFunc(known, func(a, b Uptime) int { return cmp.Compare(*a.Percent, *b.Percent) })
	isUnsure := h.Related != nil || slices.ContainsFunc(h.Incidents, func(i Incident) bool { return i.Unsure || i.Halted > 0 })
	if isUnsure && *lowest.Percent == 100 {
		return "" // it would deny what may have been an outage
	}
	text := fmt.Sprintf("Uptime: %v %%", *lowest.Percent)
	if isOfOther := h.Name != "" && h.Name != lowest.Name; len(known) > 1 || isOfOther {
		text = fmt.Sprintf("Lowest uptime: %v %% (%s)", *lowest.Percent, lowest.Label)
	}
	if degraded := seconds(lowest.Degraded); degraded >= time.Second {
		text += fmt.Sprintf(", with %s degraded", exactly(degraded))
	}
	if unknown := seconds(lowest.Unknown); unknown >= time.Second {
		text += fmt.Sprintf(", without %s in which the state is unknown", exactly(unknown))
	}
	return text + ".\n"
}
