package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/lib/shell"
)

// This file writes a history for people.

// Text returns the history for people, as a report that others can read, too.
func (h History) Text() string {
	if len(h.Incidents) == 0 {
		return h.heading()
	}
	return h.heading() + "\n" + h.Stories()
}

// Stories returns each incident with its causes and events.
func (h History) Stories() string {
	var all []string
	for _, i := range h.Incidents {
		all = append(all, i.Text())
	}
	return strings.Join(all, "\n")
}

// List returns the history with a line for each incident.
func (h History) List() string { return h.list(h.Incidents) }

// Short returns the history with a line for each incident that clients may have noticed.
func (h History) Short() string {
	return h.list(selected(h.Incidents, func(i Incident) bool { return i.mayHaveHarmed() }))
}

func (h History) list(listed []Incident) string {
	var b strings.Builder
	b.WriteString(h.heading())
	writeIncidents(&b, listed, func(t time.Time) string { return t.Local().Format(time.DateTime) })
	if others := len(h.Incidents) - len(listed); others > 0 {
		fmt.Fprintf(&b, "  and %s of which no outage is known\n", count(others, "incident"))
	}
	return b.String()
}

// mayHaveHarmed reports whether clients may have noticed the incident.
func (i *Incident) mayHaveHarmed() bool {
	return i.Out+i.Degraded+i.Halted > 0 || i.Unsure || i.Removed
}

// sum returns what clients have noticed.
func (h History) sum() string {
	has := func(is func(Incident) bool) bool { return slices.ContainsFunc(h.Incidents, is) }
	outages := len(selected(h.Incidents, func(i Incident) bool { return i.Out > 0 }))
	_, down := availability.Total(h.Periods, availability.Down, h.Until)
	_, degraded := availability.Total(h.Periods, availability.Degraded, h.Until)
	mayBeLonger := has(func(i Incident) bool { return i.Unsure && i.Out > 0 })
	mayBeMore := has(func(i Incident) bool { return i.Unsure && i.Out+i.Degraded == 0 })
	var parts []string
	switch {
	case outages > 0:
		parts = append(parts, fmt.Sprintf("%s, %s in total", count(outages, "outage"), bounded(down, mayBeLonger)))
		if mayBeMore {
			parts = append(parts, "perhaps more: see below")
		}
	case mayBeMore:
		parts = append(parts, "perhaps an outage: see below")
	}
	if degraded > 0 {
		atLeast := has(func(i Incident) bool { return i.Unsure && i.Degraded > 0 })
		parts = append(parts, "degraded for "+bounded(degraded, atLeast))
	}
	switch halts := selected(h.Incidents, func(i Incident) bool { return i.Halted > 0 }); {
	case len(halts) == 1:
		parts = append(parts, halts[0].Title)
	case len(halts) > 1:
		parts = append(parts, fmt.Sprintf("a listener or DNS did not answer %d times", len(halts)))
	}
	var removed []string
	for _, i := range selected(h.Incidents, func(i Incident) bool { return i.Removed }) {
		removed = append(removed, i.Aliases...)
	}
	if removed != nil {
		parts = append(parts, "no host publishes "+brief(removed)+" any more")
	}
	switch {
	case parts != nil:
		return strings.Join(parts, "; ")
	case h.Related != nil:
		return "perhaps an outage: see below"
	case len(h.Missing) > 0: // only its own host records what the clients of a subject got
		return "no outage is known"
	case len(h.Incidents) > 0 && (len(h.Uptimes) == 0 || h.Incidents[0].Begin.Before(h.Begins)):
		return "no outage is known"
	case len(h.Incidents) > 0:
		return "no outage"
	}
	return "no incident is recorded"
}

// heading returns the sum of the outages, the uptime, and what is not known.
func (h History) heading() string {
	var b strings.Builder
	date := func(t time.Time) string { return t.Local().Format("2006-01-02 15:04 MST") }
	fmt.Fprintf(&b, "%s since %s: %s.\n", cmp.Or(h.Alias, h.Name, "All services"), date(h.Since), h.sum())
	b.WriteString(h.uptimeLine())
	for _, alias := range h.Related {
		fmt.Fprintf(&b, "Clients of %s use this listener, and may have failed: mrkmctl why %s --since %s\n", alias, shell.Word(alias), shell.Word(h.Since.Local().Format("2006-01-02 15:04")))
	}
	if !h.Begins.IsZero() {
		fmt.Fprintf(&b, "Not everything is known of the time before %s.\n", date(h.Begins))
	}
	if len(h.Missing) > 0 {
		fmt.Fprintf(&b, "Without the journals of %s, which did not send them.\n", strings.Join(h.Missing, ", "))
	}
	return b.String()
}

// when returns the time of an incident, with date and zone.
func (i *Incident) when() string {
	from, to := i.Begin.Local(), i.End.Local()
	text := from.Format("2006-01-02 15:04:05")
	switch {
	case i.End.IsZero():
		return "since " + text + from.Format(" MST")
	case to.Sub(from) < time.Second && from.Second() == to.Second():
		return text + from.Format(" MST")
	case from.YearDay() != to.YearDay():
		return text + " to " + to.Format("2006-01-02 15:04:05 MST")
	}
	return text + " to " + to.Format("15:04:05 MST")
}

// Text returns the incident for people.
func (i *Incident) Text() string {
	var b strings.Builder
	when := i.when()
	if i.Noticed {
		when = "noticed " + when
	}
	fmt.Fprintf(&b, "%s, %s\n", i.Title, when)
	once := newErrorOnce(nil, i.Events, i.Reasons...)
	if len(i.Causes) > 0 && !strings.Contains(i.Title, i.Causes[0]) {
		causes := once.lines(i.Causes)
		for n, text := range causes {
			if !strings.HasSuffix(text, "?") {
				causes[n] = withoutStop(text) + "." // an error can end with one
			}
		}
		fmt.Fprintf(&b, "  Cause: %s\n", strings.Join(causes, "\n         "))
	}
	if len(i.Again) > 0 {
		fmt.Fprintf(&b, "  %s.\n", strings.Join(i.Again, ".\n  "))
		for _, line := range i.Again {
			once.note(line)
		}
	}
	layout := "15:04:05.0"
	if len(i.Events) > 0 && i.Events[0].Time.Local().YearDay() != i.Events[len(i.Events)-1].Time.Local().YearDay() {
		layout = "01-02 " + layout
	}
	writeEvents(&b, once.events(i.Events[:min(len(i.Events), shownEvents)]), len(i.Aliases) > 1, func(t time.Time) string { return t.Local().Format(layout) })
	if more := i.Omitted + max(0, len(i.Events)-shownEvents); more > 0 {
		fmt.Fprintf(&b, "  and %s like these\n", count(more, "more event"))
	}
	return b.String()
}
