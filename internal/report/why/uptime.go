package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// This file measures the lanes of clients. The outages of a history, their sum and each uptime come from them.

// Uptime is that of a subject, with its name for people.
type Uptime struct {
	availability.Uptime
	Label string `json:"label"`
	// Gaps are the latest times in which its state is unknown, the oldest first.
	Gaps []availability.Gap `json:"gaps,omitempty"`
}

// availability returns the state of a subject whose clients experience this.
func (s Stretch) availability() availability.State {
	if s.Assumed {
		return availability.Unknown
	}
	switch s.State {
	case Served, Handover, Split:
		return availability.Up
	case Degraded:
		return availability.Degraded
	case Out:
		return availability.Down
	}
	return availability.Unknown
}

// stretchOf returns what clients experience while a subject has a state.
func stretchOf(state availability.State) Stretch {
	switch state {
	case availability.Up:
		return Stretch{State: Served}
	case availability.Degraded:
		return Stretch{State: Degraded, Code: PartlyServed}
	case availability.Down:
		return Stretch{State: Out, Code: Unserved}
	}
	return Stretch{}
}

// localClients returns the lane of the clients of a listener or a resolver.
func (t *timeline) localClients(subject availability.Subject) (l Lane) {
	for _, r := range t.records[subject] {
		l.paint(r.span, stretchOf(r.state))
		if r.state == availability.Down { // a daemon that stands still serves no part of its clients either
			continue
		}
		for _, still := range t.standstills[subject.Host] {
			l.paint(still.within(r.span), Stretch{})
		}
	}
	return l
}

// periods returns the times in which the clients of a lane had one known state.
func (l Lane) periods(subject availability.Subject) (all []availability.Period) {
	for i := 0; i < len(l); {
		state, when := l[i].availability(), span{l[i].From, forever}
		for i < len(l) && l[i].availability() == state {
			i++
		}
		if i < len(l) {
			when.to = l[i].From
		}
		if state != availability.Unknown {
			all = append(all, periodOf(subject, state, when))
		}
	}
	return all
}

func periodOf(subject availability.Subject, state availability.State, when span) availability.Period {
	p := availability.Period{Subject: subject, State: state, From: when.from}
	if !when.lasts() {
		p.To = when.to
	}
	return p
}

// maxPeriods bounds those of a history, and maxGaps those of one subject.
const maxPeriods, maxGaps = 10_000, 20

// measure adds to a history the periods and the uptime of each subject.
func (t *timeline) measure(h *History, stories []*story) {
	add := func(subject availability.Subject, clients Lane) {
		periods := selected(clients.periods(subject), func(p availability.Period) bool { return p.To.IsZero() || p.To.After(h.Since) })
		if len(periods) == 0 {
			return
		}
		gaps := availability.Gaps(periods, h.Since, t.now)
		h.Uptimes = append(h.Uptimes, Uptime{
			Uptime: availability.UptimeOf(subject, periods, h.Since, t.now),
			Label:  t.describe([]availability.Subject{subject}),
			Gaps:   gaps[max(0, len(gaps)-maxGaps):],
		})
		h.Periods = append(h.Periods, selected(periods, func(p availability.Period) bool { return p.State != availability.Up })...)
	}
	h.Periods, h.Uptimes = []availability.Period{}, []Uptime{}
	for _, s := range stories {
		add(availability.OfService(s.alias), s.clients())
	}
	for _, subject := range t.localSubjects() {
		isAtAlias := func(r *record) bool { return r.event.Entry.At == h.Alias }
		if h.Alias == "" || slices.ContainsFunc(t.records[subject], isAtAlias) {
			add(subject, t.localClients(subject))
		}
	}
	slices.SortStableFunc(h.Periods, func(a, b availability.Period) int { return a.From.Compare(b.From) })
	if more := len(h.Periods) - maxPeriods; more > 0 {
		h.Periods = h.Periods[more:]
		h.Begins = latest(h.Begins, h.Periods[0].From)
	}
}

// chartedTimes are those for which a chronicle has uptimes, by the names that it has for them.
var chartedTimes = map[string]time.Duration{"1m": time.Minute, "1h": time.Hour, "24h": 24 * time.Hour, "30d": 30 * 24 * time.Hour}

// uptimes returns those of the clients of a service, for each of the charted times.
func (l Lane) uptimes(alias string, now time.Time) map[string]availability.Uptime {
	subject := availability.OfService(alias)
	periods, all := l.periods(subject), map[string]availability.Uptime{}
	for name, length := range chartedTimes {
		all[name] = availability.UptimeOf(subject, periods, now.Add(-length), now)
	}
	return all
}

// uptimeLine returns the lowest uptime of a history in words, "" if none is known.
func (h History) uptimeLine() string {
	known := selected(h.Uptimes, func(u Uptime) bool { return u.Percent != nil })
	if len(known) == 0 {
		return ""
	}
	lowest := slices.MinFunc(known, func(a, b Uptime) int { return cmp.Compare(*a.Percent, *b.Percent) })
	isUnsure := h.Related != nil || slices.ContainsFunc(h.Incidents, func(i Incident) bool { return i.Unsure && !i.isGlitch() || i.Halted > 0 })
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
	if slices.ContainsFunc(h.Incidents, func(i Incident) bool { return i.isGlitch() }) {
		text += ". That leaves out the single failures below"
	}
	return text + ".\n"
}
