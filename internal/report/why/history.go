package why

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
)

// History is what happened to an alias, or to all, since a time.
type History struct {
	Alias string `json:"alias,omitempty"`
	// Name is the host or the listener that it is about.
	Name  string    `json:"name,omitempty"`
	Since time.Time `json:"since"`
	// Begins is since when everything is known, if that is later.
	Begins time.Time `json:"begins,omitzero"`
	// Missing are the nodes that did not send their journals.
	Missing   []string   `json:"missing"`
	Incidents []Incident `json:"incidents"` // the oldest first
	// Periods are the times in which a subject was down or degraded, the oldest first. An earlier release sends none.
	Periods []availability.Period `json:"periods"`
	// Uptimes are those of the subjects of which something is known.
	Uptimes []Uptime `json:"uptimes"`
	// Until is when the history was made.
	Until time.Time `json:"until,omitzero"`
}

// Past is what is known of a time that has passed.
type Past struct {
	Now, Since time.Time
	Alias      string // "" for all
	Nodes      []Node // all members
	// Services are the aliases as of now; nil: they are not known.
	Services []roster.Service
}

// Review returns what the journals have about a time.
func Review(p Past) History {
	t := newTimeline(p.Nodes, p.Now)
	t.zoned = true
	stories := t.stories(p)
	h := t.review(p, stories)
	t.measure(&h, stories)
	return h
}

func (t *timeline) review(p Past, stories []*story) History {
	h := History{Alias: p.Alias, Since: p.Since, Until: p.Now, Missing: []string{}, Incidents: []Incident{}}
	heard := selected(p.Nodes, func(n Node) bool { return n.Missing != Silent && n.Missing != NoResponse })
	for _, in := range t.incidents(p, stories) {
		if in.to.Before(p.Since) {
			continue
		}
		done := t.finish(in)
		if in.Out > 0 && in.Subjects == nil && in.lasts() && len(heard) == 1 && len(p.Nodes) > 1 {
			done.Title += ", as far as " + heard[0].Label() + " knows, which hears no other host"
		}
		h.Incidents = append(h.Incidents, done)
	}
	for _, n := range p.Nodes {
		if n.Missing != 0 && n.Missing != Removed {
			h.Missing = append(h.Missing, n.Label())
		}
	}
	h.Begins = begins(p.Nodes)
	if more := len(h.Incidents) - maxIncidents; more > 0 {
		h.Incidents = h.Incidents[more:]
		h.Begins = latest(h.Begins, h.Incidents[0].Begin)
	}
	if h.Begins.Before(h.Since) {
		h.Begins = time.Time{}
	}
	return h
}

// begins returns since when the journals lack nothing.
func begins(nodes []Node) time.Time {
	var first, cut time.Time
	for _, n := range nodes {
		if len(n.Journal) > 0 && (first.IsZero() || n.Journal[0].Time.Before(first)) {
			first = n.Journal[0].Time
		}
		for _, e := range n.Journal {
			if e.Cut {
				cut = latest(cut, e.Time)
			}
		}
	}
	return latest(first, cut)
}

// stories returns the story of the alias, or those of all aliases that exist or are in a journal.
func (t *timeline) stories(p Past) (all []*story) {
	services := map[string]roster.Service{}
	for alias := range t.events {
		services[alias] = roster.Service{}
	}
	for subject := range t.records {
		if subject.Kind == availability.Service {
			services[subject.Name] = roster.Service{}
		}
	}
	for _, s := range p.Services {
		services[s.Name] = s
	}
	delete(services, "")
	aliases := slices.Sorted(maps.Keys(services))
	if p.Alias != "" {
		aliases = []string{p.Alias}
	}
	for _, alias := range aliases {
		s := &story{timeline: t, alias: alias, service: services[alias], known: p.Services != nil}
		all = append(all, s.read())
	}
	return all
}

// incidents returns those of aliases, listeners, resolvers and hosts, the oldest first.
func (t *timeline) incidents(p Past, stories []*story) (all []*Incident) {
	troubles, has := t.troubles(), func(netip.Addr) bool { return true }
	harms := t.localHarms(p.Alias)
	for _, s := range stories {
		all = append(all, selected(s.incidents(troubles), func(in *Incident) bool { return !s.isGone() || !in.lasts() })...)
		if why := s.removedFromLast(); why != nil {
			all = append(all, s.removalIncident(*why))
		}
		harms = append(harms, s.harms(availability.Degraded)...)
		if p.Alias != "" {
			has = s.involves
		}
	}
	sortIncidents(all)
	all = append(grouped(all), t.harmIncidents(harms)...)
	all = append(all, t.hostIncidents(troubles, stories, all, has)...)
	for _, trouble := range troubles {
		ofOther := p.Alias != "" && trouble.Alias != "" && trouble.Alias != p.Alias
		if !trouble.told && !t.isRecorded(trouble) && !ofOther && slices.ContainsFunc(trouble.hosts, has) {
			all = append(all, troubleIncident(trouble, stories))
		}
	}
	sortIncidents(all)
	return all
}

// Text returns the history for people, as a report that others can read, too.
func (h History) Text() string {
	text := h.heading()
	for _, i := range h.Incidents {
		text += "\n" + i.Text()
	}
	return text
}

// Short returns the history with a line for each incident that clients may have noticed.
func (h History) Short() string {
	var b strings.Builder
	b.WriteString(h.heading())
	outages := selected(h.Incidents, func(i Incident) bool { return i.Out > 0 || i.Degraded > 0 || i.Unsure || i.Removed })
	writeIncidents(&b, outages, func(t time.Time) string { return t.Local().Format(time.DateTime) })
	if others := len(h.Incidents) - len(outages); others > 0 {
		fmt.Fprintf(&b, "  and %s without an outage\n", count(others, "incident"))
	}
	return b.String()
}

// periods returns those of the history. Of an earlier release, they are its outages.
func (h History) periods() []availability.Period {
	if h.Periods != nil {
		return h.Periods
	}
	var all []availability.Period
	for _, i := range selected(h.Incidents, func(i Incident) bool { return i.Out > 0 }) {
		all = append(all, availability.Period{State: availability.Down, From: i.Begin, To: i.Begin.Add(seconds(i.Out))})
	}
	return all
}

// sum returns what clients have noticed. A time in which several subjects were down is one outage.
func (h History) sum() string {
	has := func(is func(Incident) bool) bool { return slices.ContainsFunc(h.Incidents, is) }
	outages, down := availability.Total(h.periods(), availability.Down, h.Until)
	_, degraded := availability.Total(h.periods(), availability.Degraded, h.Until)
	var parts []string
	switch {
	case outages > 0 && has(func(i Incident) bool { return i.Unsure && i.Out > 0 }):
		parts = append(parts, fmt.Sprintf("%s, at least %s in total", count(outages, "outage"), exactly(down)))
	case outages > 0:
		parts = append(parts, fmt.Sprintf("%s, %s in total", count(outages, "outage"), exactly(down)))
	case has(func(i Incident) bool { return i.Unsure }):
		parts = append(parts, "perhaps an outage: see below")
	}
	if degraded > 0 {
		parts = append(parts, "degraded for "+exactly(degraded))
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
	case len(h.Incidents) > 0:
		return "no outage"
	}
	return "nothing happened"
}

// heading returns the sum of the outages, the uptime, and what is not known.
func (h History) heading() string {
	var b strings.Builder
	date := func(t time.Time) string { return t.Local().Format("2006-01-02 15:04 MST") }
	fmt.Fprintf(&b, "%s since %s: %s.\n", cmp.Or(h.Alias, h.Name, "All services"), date(h.Since), h.sum())
	b.WriteString(h.uptimeLine())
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
		text = "since " + text + from.Format(" MST")
		if i.Out > 0 {
			text += ", for " + exactly(seconds(i.Out))
		}
		return text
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
	fmt.Fprintf(&b, "%s, %s\n", i.Title, i.when())
	once := newErrorOnce(nil, i.Events)
	if len(i.Causes) > 0 {
		fmt.Fprintf(&b, "  Cause: %s.\n", strings.Join(once.lines(i.Causes), ".\n         "))
	}
	if len(i.Again) > 0 {
		fmt.Fprintf(&b, "  %s.\n", strings.Join(i.Again, ".\n  "))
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
