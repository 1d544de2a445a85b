// Package why explains which node is active for an alias, what happened, and what would happen next.
// It reads no clock and sends no request.
//
// The present is a view of [doctor.Assessment]. The past comes from the journals, in these steps:
//
//	timeline.go, states.go           all entries in one order, with the runs of each daemon and the states that it recorded
//	tenure.go, seen.go, story.go     who was active when, joined by the references that hosts recorded
//	outage.go, removal.go, harm.go   when clients were not served
//	unseen.go, halts.go              which parts of that nobody knows, and when no daemon ran
//	disputes.go, unrecorded.go       such parts in a partition, and beside a missing journal
//	incident.go, hosts.go, ended.go  incidents, with coded reasons, and how problems ended
//	lanes.go, uptime.go              what clients got at each time, and the sums of that
//	history.go, chronicle.go         all of it for mrkmctl why --since, and for the page
//
// Sentences are made last, in reason.go and words.go. What no host has recorded is "not known".
package why

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// Facts are what is known about an alias.
type Facts struct {
	Alias      string
	Now        time.Time
	Assessment doctor.Assessment
	Voters     []netip.Addr
	Nodes      []Node // all members: the alias may have been on any of them
	// Excluded is why this host takes no part in the cluster, and what to do; "" if it does.
	Excluded string
}

// Answer explains a [Subject]. Only that about an alias has Alias, Active, Next, Events and Nodes.
type Answer struct {
	Kind  Kind   `json:"kind"`
	Name  string `json:"name,omitempty"`
	Alias string `json:"alias"`
	// Active are the nodes that are active, Next the one that would take over from them.
	Active []netip.Addr `json:"active"`
	Next   netip.Addr   `json:"next,omitzero"`
	// News is set while the subject, or a part of it, is down or degraded.
	News *doctor.Verdict `json:"news,omitempty"`
	// Summary has the most important sentences.
	Summary []string `json:"summary"`
	// Findings are what needs attention. Problems has the text and the remedy of each.
	Findings []doctor.Finding `json:"findings"`
	Problems []string         `json:"problems"`
	Events   []Event          `json:"events"` // the oldest first
	Nodes    []About          `json:"nodes"`
	// Incidents are the latest ones of another subject, the oldest first.
	Incidents []Incident `json:"incidents,omitempty"`
}

// WithNote returns the answer with a sentence before its summary, unless that is empty.
func (a Answer) WithNote(note string) Answer {
	if note != "" {
		a.Summary = slices.Insert(a.Summary, 0, note)
	}
	return a
}

// present is an alias now, with its story.
type present struct {
	*story
	Facts
	findings []doctor.Finding
	news     *doctor.Verdict // see [Answer.News]
	summary  []string
}

// Explain returns the explanation.
func Explain(f Facts) Answer {
	service, _ := f.Assessment.Service(f.Alias)
	p := &present{story: newTimeline(f.Nodes, f.Now).story(f.Alias, service.Service), Facts: f, findings: f.Assessment.About(service, f.Voters)}
	p.isStateUnknown = p.state() == availability.Unknown
	p.news = f.Assessment.News(func(s availability.Subject) bool { return s == availability.OfService(f.Alias) })
	a := Answer{Kind: OfAlias, Name: f.Alias, Alias: f.Alias, Active: []netip.Addr{}, Findings: p.findings, Problems: toDo(p.findings), Events: p.latestEvents(), Nodes: []About{}}
	for _, c := range service.Candidates {
		if a.Nodes = append(a.Nodes, p.about(c)); c.HasDuty() {
			a.Active = append(a.Active, c.Address)
		}
	}
	if next, found := p.failover().Next(); found && service.HasDuty() && next.Readiness == roster.Ready {
		a.Next = next.Address
	}
	p.summarize()
	a.News, a.Summary = p.news, p.summary
	return a
}

// report returns what a host has reported; it is empty if the host was not asked.
func (p *present) report(c roster.Candidate) *Node {
	return cmp.Or(p.nodes[c.Address], &Node{Address: c.Address, Missing: NotAsked})
}

// latestEvents returns the events of the last change of the duty, and all later ones.
func (s *story) latestEvents() []Event {
	var from time.Time
	if t := last(s.tenures, func(t *tenure) bool { return t.active != nil }); t != nil && t.lasts() {
		from = t.began()
	} else if t != nil {
		from = t.to
	}
	// What led to it came shortly before, and after an earlier change was complete.
	for _, e := range slices.Backward(during(s.events, span{to: from.Add(-1)})) {
		if e.is(journal.Active) || from.Sub(e.Time) > together {
			break
		}
		if e.Text != "" {
			from = e.Time
		}
	}
	all := s.lines(span{from, forever})
	return all[max(0, len(all)-maxEvents):]
}
