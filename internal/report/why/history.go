package why

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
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
	// Periods are the times in which a subject was down or degraded, the oldest first.
	Periods []availability.Period `json:"periods"`
	// Uptimes are those of the subjects of which something is known.
	Uptimes []Uptime `json:"uptimes"`
	// Related are the services that clients use through a listener, and whose own histories have faults.
	Related []string `json:"related,omitempty"`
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
	// Unknown has the services of which the status of this host does not know the state. Its journal has that only
	// when gossip has found the other hosts dead, and only of its own services.
	Unknown map[string]bool
}

// Review returns what the journals have about a time.
func Review(p Past) History {
	t := newTimeline(p.Nodes, p.Now)
	t.zoned, t.asked = true, p.Since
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
			h.Missing = append(h.Missing, n.labelAmong(p.Nodes))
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

// leavesOut reports whether the history has only the later one of two times. They are no one incident
// then: its sum and its cause would be those of a time that nobody has asked about.
func (t *timeline) leavesOut(earlier, later span) bool {
	return earlier.to.Before(t.asked) && !later.to.Before(t.asked)
}

// begins returns since when the journals lack nothing.
func begins(nodes []Node) time.Time {
	var first, cut time.Time
	for _, n := range nodes {
		if len(n.Journal) > 0 && (first.IsZero() || n.Journal[0].Time.Before(first)) {
			first = n.Journal[0].Time
		}
		for _, e := range n.Journal {
			if e.Cut || e.Gap {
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
		s := &story{timeline: t, alias: alias, service: services[alias], known: p.Services != nil, isStateUnknown: p.Unknown[alias]}
		all = append(all, s.read())
	}
	return all
}

// incidents returns those of aliases, listeners, resolvers and hosts, the oldest first.
func (t *timeline) incidents(p Past, stories []*story) (all []*Incident) {
	troubles, has := t.troubles(stories), func(netip.Addr) bool { return true }
	harms := t.localHarms(p.Alias)
	for _, s := range stories {
		all = append(all, selected(s.incidents(troubles), func(in *Incident) bool { return !s.isGone() || !in.lasts() })...)
		if why := s.removedFromLast(); why != nil {
			all = append(all, s.removalIncident(*why))
		}
		all = append(all, s.droppedAddresses()...)
		harms = append(append(harms, s.degradations()...), s.staticHarms()...)
		if p.Alias != "" {
			has = s.involves
		}
	}
	sortIncidents(all)
	all = grouped(all)
	noteGlitches(all, troubles)
	all = append(all, t.harmIncidents(harms, troubles)...)
	all = append(all, t.hostIncidents(troubles, stories, all, has)...)
	if p.Alias == "" {
		all = append(all, t.haltIncidents()...)
		all = append(all, t.lostNames()...)
	}
	for _, trouble := range t.untold(troubles) {
		ofOther := p.Alias != "" && (trouble.Alias != "" && trouble.Alias != p.Alias || trouble.Code == problem.NameLost.Code)
		hitsName := p.Alias != "" && stories[0].dutiless && trouble.failsName(p.Alias)
		if hitsName || !ofOther && slices.ContainsFunc(trouble.hosts, has) {
			in := t.troubleIncident(trouble, stories)
			in.Unsure = in.Unsure || hitsName || trouble.MayHarm && (p.Alias == "" || trouble.Alias == p.Alias)
			all = append(all, in)
		}
	}
	sortIncidents(all)
	return all
}

// failsName reports whether a resolver has had clients that did not get a name, or no name of the table. It need not be on a host of their service.
func (p *trouble) failsName(name string) bool {
	isFormerDomain := p.Code == problem.NamesLost.Code && strings.HasSuffix(p.Arguments["name"], "."+p.Arguments["source"])
	return p.lostName() == name || isFormerDomain || p.Code == problem.LockedOut.Code && p.Arguments["key"] == "allow-query"
}
