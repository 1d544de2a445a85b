// Package why explains which node is active for an alias, what happened, and what would happen next.
// It reads no clock, sends no request, and decides nothing about what clients got.
//
// The present is a view of [doctor.Assessment], and the past is a view of [sighting.Past]:
//
//	why.go, summary.go, about.go, …   the present of an alias; subject.go has that of all else
//	incident.go, reason.go            each outage, with its causes
//	notices.go                        the causes that harmed no client
//	uptime.go, lanes.go               the states of each subject, summed up and drawn
//	history.go, chronicle.go          all of it for mrkmctl why --since, and for the page
//
// The entries of journals only tell the story, in events.go, and name the latest takeover.
package why

import (
	"cmp"
	"net/netip"
	"slices"
	"sort"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// Facts are what is known about an alias.
type Facts struct {
	Alias      string
	Self       netip.Addr // the host that explains
	Now        time.Time
	Assessment doctor.Assessment
	Voters     []netip.Addr
	Nodes      []Node // all members: the alias may have been on any of them
	// Past reaches back to the latest outage of the alias.
	Past sighting.Past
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
	// FailedUnits are those of the host that answers. Their logs can have secrets, so only mrkmctl reads them, for root.
	FailedUnits []string `json:"failed_units,omitempty"`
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

// present is an alias now.
type present struct {
	*timeline
	Facts
	service  roster.Service
	findings []doctor.Finding
	news     *doctor.Verdict // see [Answer.News]
	summary  []string
}

// Explain returns the explanation.
func Explain(f Facts) Answer {
	service, _ := f.Assessment.Service(f.Alias)
	p := &present{timeline: newTimeline(f.Nodes, f.Now), Facts: f, service: service.Service, findings: f.Assessment.About(service, f.Voters)}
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
	a.News, a.Summary, a.FailedUnits = p.news, p.summary, failedUnits(p.findings, f.Self)
	return a
}

// failedUnits returns the units of a host to whose logs the findings refer.
func failedUnits(findings []doctor.Finding, host netip.Addr) (units []string) {
	for _, f := range findings {
		unit := f.Arguments["unit"]
		if f.NamesUnitLog && f.IsOn(host) && !slices.Contains(units, unit) {
			units = append(units, unit)
		}
	}
	return units
}

// report returns what a host has reported; it is empty if the host was not asked.
func (p *present) report(c roster.Candidate) *Node {
	return cmp.Or(p.nodes[c.Address], &Node{Address: c.Address, Missing: NotAsked})
}

// latestOn returns the latest entry of a host about the alias of which something is true, or nil.
func (p *present) latestOn(host netip.Addr, is func(*entry) bool) *entry {
	return last(p.entries[p.Alias], func(e *entry) bool { return e.host == host && is(e) })
}

// latestChange returns the first entry of the latest takeover, or that with which its host released the service, or nil.
func (p *present) latestChange() *entry {
	active := last(p.entries[p.Alias], (*entry).isTakeover)
	if active == nil {
		return nil
	}
	if t := p.takeoverOf(p.Alias, active.host); t.active == active {
		return t.first()
	}
	return cmp.Or(p.latestOn(active.host, func(e *entry) bool { return e.is(journal.Inactive) }), active)
}

// latestEvents returns the events of the last change of the duty, and all later ones.
func (p *present) latestEvents() []Event {
	all := p.events(always, []string{p.Alias}, func(host netip.Addr) bool { return isHostOf(p.service, host) })
	var change time.Time
	if e := p.latestChange(); e != nil {
		change = e.Time
	}
	first := sort.Search(len(all), func(i int) bool { return !all[i].Time.Before(change) })
	// What led to it came shortly before, and after an earlier change was complete.
	for first > 0 && all[first-1].Entry.Event != journal.Active && change.Sub(all[first-1].Time) <= together {
		first--
		change = all[first].Time
	}
	return all[max(first, len(all)-maxEvents):]
}
