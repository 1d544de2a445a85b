package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
	"murakumo/internal/report/journal"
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
	// Periods are the times in which a subject was down or degraded, the oldest first.
	Periods []availability.Period `json:"periods"`
	// Uptimes are those of the subjects of which something is known.
	Uptimes []Uptime `json:"uptimes"`
	// Related are the services that clients use through a listener, and whose own histories have faults.
	Related []string `json:"related,omitempty"`
	// Until is when the history was made.
	Until time.Time `json:"until,omitzero"`
}

// Inquiry is a past, with what it takes to put it into words.
type Inquiry struct {
	sighting.Past
	Alias string // "" for all
	// Nodes are all members. Only stories, and the takeovers of a chronicle, need their journals.
	Nodes []Node
	// Services are the aliases as of now; nil: they are not known.
	Services []roster.Service
	Story    Story
}

// Story says which incidents of a history get their events. By default, the latest 200 do.
type Story struct {
	None bool
	// At leaves only the incidents of that second. A full minute stands for all of its seconds.
	At time.Time
}

// maxIncidents bounds those of a history, and maxStories those that have events.
const maxIncidents, maxStories = 10_000, 200

// Witnessed adds to stored outages what the journals of some hosts have, and returns that past.
func Witnessed(stored *sighting.Archive, nodes []Node, since, now time.Time) sighting.Past {
	e := sighting.Evidence{Now: now}
	for _, n := range nodes {
		if n.Missing == 0 {
			e.Logs = append(e.Logs, journal.Sightings(n.Address, n.Journal, now))
		}
	}
	NoteAbsent(&e, nodes)
	stored.File(e)
	return stored.Past(e, since)
}

// NoteAbsent adds to evidence the members that have not answered.
func NoteAbsent(e *sighting.Evidence, nodes []Node) {
	for _, n := range nodes {
		if n.Missing != 0 && n.Missing != Removed {
			e.Absent = append(e.Absent, n.Address)
		}
		if n.Missing == Silent || n.Missing == NoResponse || n.Missing == NotAsked {
			e.Missing++
		}
	}
}

// teller words an inquiry. It does not change once it is made.
type teller struct {
	*timeline
	past     sighting.Past
	alias    string
	services map[string]roster.Service // nil: they are not known
}

func newTeller(q Inquiry) *teller {
	t := &teller{timeline: newTimeline(q.Nodes, q.Now), past: q.Past, alias: q.Alias}
	if q.Services != nil {
		t.services = map[string]roster.Service{}
	}
	for _, s := range q.Services {
		t.services[s.Name] = s
	}
	if q.Alias != "" {
		t.past.Subjects = []sighting.Course{courseOf(q.Past, q.Alias)}
	}
	return t
}

// courseOf returns the past of a service. It is empty if nobody has seen the service.
func courseOf(p sighting.Past, alias string) sighting.Course {
	subject := availability.OfService(alias)
	if i, found := slices.BinarySearchFunc(p.Subjects, subject, sighting.Course.Compare); found {
		return p.Subjects[i]
	}
	return sighting.Course{Subject: subject}
}

// Review returns the history.
func Review(q Inquiry) History {
	t := newTeller(q)
	h := History{Alias: q.Alias, Since: q.Since, Until: q.Now, Missing: missing(q.Nodes), Incidents: t.incidents()}
	t.measure(&h)
	if more := len(h.Incidents) - maxIncidents; more > 0 {
		h.Incidents = h.Incidents[more:]
		h.Begins = latest(h.Begins, h.Incidents[0].Begin)
	}
	if !h.Begins.After(h.Since) {
		h.Begins = time.Time{}
	}
	if !q.Story.At.IsZero() {
		h.Incidents = slices.DeleteFunc(h.Incidents, func(in Incident) bool { return !in.touches(q.Story.span()) })
	}
	if !q.Story.None {
		for i := max(0, len(h.Incidents)-maxStories); i < len(h.Incidents); i++ {
			t.addEvents(&h.Incidents[i])
		}
	}
	return h
}

func (s Story) span() span {
	if s.At.Second() == 0 {
		return span{s.At, s.At.Add(time.Minute - 1)}
	}
	return span{s.At, s.At.Add(time.Second - 1)}
}

// missing returns the members that have not answered.
func missing(nodes []Node) []string {
	all := []string{}
	for _, n := range nodes {
		if n.Missing != 0 && n.Missing != Removed {
			all = append(all, n.labelAmong(nodes))
		}
	}
	return all
}

// addEvents gives an incident the events around it. What people did may take effect later, so that reaches back further.
func (t *teller) addEvents(in *Incident) {
	hasPart := func(host netip.Addr) bool {
		return slices.Contains(in.hosts, host) || slices.ContainsFunc(in.Aliases, func(alias string) bool { return isHostOf(t.services[alias], host) })
	}
	around := span{in.from.Add(-together), in.to.Add(calm)}.within(in.room)
	all := slices.DeleteFunc(t.events(around, in.Aliases, hasPart), func(e Event) bool {
		isOfPeople := e.Entry.Event == journal.Commanded || e.Entry.Event == journal.Reloaded
		return !isOfPeople && in.from.Sub(e.Time) > calm
	})
	in.Events, in.Omitted = all[:min(len(all), maxEvents)], max(0, len(all)-maxEvents)
}
