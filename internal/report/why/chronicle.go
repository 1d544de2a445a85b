package why

import (
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/journal"
)

// Chronicle is what the page shows of the past of all aliases.
type Chronicle struct {
	Made time.Time `json:"made"`
	// Taken has the latest takeover of each alias, and Lanes the lane of its clients.
	Taken     map[string]Taken `json:"taken"`
	Lanes     map[string]Lane  `json:"lanes"`
	Incidents []Illustrated    `json:"incidents"` // the latest first
	// Uptimes are by alias, and for the last 1m, 1h, 24h and 30d.
	Uptimes map[string]map[string]availability.Uptime `json:"uptimes"`
	// Missing are the nodes that did not send their journals.
	Missing []string `json:"missing"`
}

// Taken is a takeover. Why is what follows "because", without errors and other details.
type Taken struct {
	Node string    `json:"node"`
	Time time.Time `json:"time"`
	Why  string    `json:"why"`
	Code Code      `json:"code"`
}

// Illustrated is an incident with the picture of its first alias. One of hosts has no picture.
type Illustrated struct {
	Incident
	Picture *Picture `json:"picture,omitempty"`
	// Commands are those in the sentences of Again.
	Commands []string `json:"commands,omitempty"`
}

// A chronicle has at most so many incidents, and so many stretches in a lane of clients.
const chartedIncidents, maxStretches = 60, 200

// Chart returns the chronicle of all aliases.
func Chart(p Past) Chronicle {
	t := newTimeline(p.Nodes, p.Now)
	stories := t.stories(p)
	h := t.review(p, stories)
	c := Chronicle{Made: p.Now, Taken: map[string]Taken{}, Lanes: map[string]Lane{}, Incidents: []Illustrated{}, Missing: h.Missing}
	for _, s := range stories {
		if taken, found := s.taken(); found {
			c.Taken[s.alias] = taken
		}
	}
	c.Uptimes = map[string]map[string]availability.Uptime{}
	for _, s := range stories {
		lane := s.clients().part(span{to: forever})
		c.Lanes[s.alias], c.Uptimes[s.alias] = lane[max(0, len(lane)-maxStretches):], lane.uptimes(s.alias, p.Now)
	}
	for _, in := range slices.Backward(h.Incidents[max(0, len(h.Incidents)-chartedIncidents):]) {
		shown := Illustrated{Incident: in.abridged(), Commands: terminal.Commands(in.Again...)}
		if i := slices.IndexFunc(stories, func(s *story) bool { return len(in.Aliases) > 0 && s.alias == in.Aliases[0] }); i >= 0 {
			shown.Picture = stories[i].picture(&in, stories[i].clients())
		}
		c.Incidents = append(c.Incidents, shown)
	}
	return c
}

// HasOutage reports whether a service is down now, so that its uptime falls by the second.
func (c Chronicle) HasOutage() bool {
	for _, lane := range c.Lanes {
		if len(lane) > 0 && lane[len(lane)-1].State == Out {
			return true
		}
	}
	return false
}

// taken returns the takeover of the host that is active, and whether a journal has it.
func (s *story) taken() (Taken, bool) {
	t := last(s.tenures, func(t *tenure) bool { return t.active != nil && t.lasts() })
	if t == nil {
		return Taken{}, false
	}
	why := s.whyTaken(t)
	text := terminal.Printable(s.short(why))
	if why.Code == Unknown {
		text = "of a cause that is not known"
	}
	return Taken{s.name(t.node), t.active.Time, text, why.Code}, true
}

// abridged returns an incident with its first events, without their entries.
func (in Incident) abridged() Incident {
	more := max(0, len(in.Events)-shownEvents)
	in.Events, in.Omitted = slices.Clone(in.Events[:len(in.Events)-more]), in.Omitted+more
	for i := range in.Events {
		in.Events[i].Entry = journal.Entry{Alias: in.Events[i].Entry.Alias}
	}
	return in
}
