package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/journal"
)

// This file puts the entries of all journals in one order, for people to read. It judges nothing.

const (
	// together is the longest time between two events of one failover.
	together = time.Minute
	// calm is how long nothing happens between two incidents.
	calm = 15 * time.Second
	// maxEvents is how many events an incident or an explanation has.
	maxEvents = 100
)

// Event is one line of a story.
type Event struct {
	Time  time.Time     `json:"time"`
	Node  netip.Addr    `json:"node"`
	Name  string        `json:"name,omitempty"`
	Text  string        `json:"text"`
	Again int           `json:"again,omitempty"` // how often the same followed at once
	Entry journal.Entry `json:"entry"`
}

// entry is a line of the journal of a host.
type entry struct {
	*journal.Entry
	host netip.Addr
	// followsCrash reports, of a start, that the daemon before did not stop by itself.
	followsCrash bool
}

func (e *entry) is(kinds ...journal.Event) bool { return slices.Contains(kinds, e.Event) }

// isTakeover reports whether the host became active, and was not before.
func (e *entry) isTakeover() bool { return e.is(journal.Active) && e.Reason != "reassert" }

// isFailure reports whether an attempt to take over failed: on-activate, what comes before it, or a virtual IP.
func (e *entry) isFailure() bool {
	if e.is(journal.HookEnded) {
		return e.Status == "active" && e.Outcome != "ok" && e.Outcome != "superseded"
	}
	return e.is(journal.Attention) && isOneOf(e.Cause, cause.VIPFailed, cause.TakeoverFailed)
}

func isOneOf(c cause.Cause, all ...cause.Cause) bool { return slices.ContainsFunc(all, c.Is) }

// timeline has the members, and the entries of those that have sent their journals.
type timeline struct {
	now     time.Time
	nodes   map[netip.Addr]*Node
	entries map[string][]*entry // by alias, the oldest first; "" has those of hosts
}

func newTimeline(nodes []Node, now time.Time) *timeline {
	t := &timeline{now: now, nodes: map[netip.Addr]*Node{}, entries: map[string][]*entry{}}
	for i := range nodes {
		t.nodes[nodes[i].Address] = &nodes[i]
		t.read(&nodes[i])
	}
	for _, all := range t.entries {
		sortEntries(all)
	}
	return t
}

// read adds the entries of a host. A daemon that starts meets all others, which is no news.
func (t *timeline) read(n *Node) {
	var started time.Time
	runs, lost := false, map[netip.Addr]bool{}
	for i := range n.Journal {
		e := &entry{Entry: &n.Journal[i], host: n.Address}
		switch {
		case e.is(journal.Started):
			started, e.followsCrash = e.Time, runs
		case e.is(journal.Lost):
			lost[e.Peer] = true
		case e.is(journal.Joined) && !lost[e.Peer] && e.Time.Sub(started) < together:
			continue
		case e.is(journal.State):
			continue
		}
		runs = !e.is(journal.Stopped)
		t.entries[e.Alias] = append(t.entries[e.Alias], e)
	}
}

// sortEntries sorts by time. Health comes first: a duty may change in the same moment.
func sortEntries(all []*entry) {
	rank := func(e *entry) int {
		if e.is(journal.Healthy, journal.Unhealthy, journal.Chosen, journal.NotChosen) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b *entry) int {
		if order := a.Time.Compare(b.Time); order != 0 {
			return order
		}
		return rank(a) - rank(b)
	})
}

// during returns those of sorted entries that lie in a span, with both of its ends.
func during(sorted []*entry, s span) []*entry {
	index := func(t time.Time) int {
		i, _ := slices.BinarySearchFunc(sorted, t, func(e *entry, t time.Time) int { return e.Time.Compare(t) })
		return i
	}
	first := index(s.from)
	return sorted[first:max(first, index(s.to.Add(1)))]
}

// name returns the name of a host, or its address.
func (t *timeline) name(a netip.Addr) string {
	if n := t.nodes[a]; n != nil {
		return n.Label()
	}
	return a.String()
}

func (t *timeline) names(hosts []netip.Addr) (names []string) {
	for _, a := range hosts {
		names = append(names, t.name(a))
	}
	return names
}

// hasJournal reports whether the journal of a host covers a time.
func (t *timeline) hasJournal(host netip.Addr, at time.Time) bool {
	n := t.nodes[host]
	return n != nil && len(n.Journal) > 0 && !n.Journal[0].Time.After(at.Add(time.Second))
}

// isHostOf reports whether a host has a service. If its hosts are not known, all have.
func isHostOf(s roster.Service, host netip.Addr) bool {
	_, publishes := s.Candidate(host)
	return publishes || len(s.Candidates) == 0
}

// events returns what happened in a time to some aliases, and to the hosts that have a part in it.
func (t *timeline) events(when span, aliases []string, hasPart func(netip.Addr) bool) []Event {
	all := selected(during(t.entries[""], when), func(e *entry) bool {
		if e.Peer.IsValid() { // any host can miss another one; for an alias, only its own hosts matter
			return hasPart(e.Peer) && (len(aliases) == 0 || hasPart(e.host))
		}
		return e.Target.IsValid() || hasPart(e.host)
	})
	for _, alias := range aliases {
		all = append(all, during(t.entries[alias], when)...)
	}
	sortEntries(all)
	return t.shown(all, aliases)
}

// shown returns the events that people read, without those that repeat others.
func (t *timeline) shown(entries []*entry, aliases []string) []Event {
	all, seen := []Event{}, map[string]time.Time{}
	for _, e := range entries {
		text := terminal.Printable(t.sentence(e, aliases))
		if e.Peer.IsValid() { // several hosts notice the same
			at, known := seen[e.Alias+text]
			if seen[e.Alias+text] = e.Time; known && e.Time.Sub(at) < calm {
				continue
			}
		}
		before := &Event{}
		if len(all) > 0 && all[len(all)-1].Node == e.host {
			before = &all[len(all)-1]
		}
		switch b := &before.Entry; {
		case text == "":
		case b.Error != "" && b.Event == journal.HookEnded && isOneOf(e.Cause, cause.ActivateFailed, cause.InactivateFailed):
		case b.Error != "" && b.Event == e.Event && b.Alias == e.Alias && b.Error == e.Error:
			before.Again++
		default:
			all = append(all, Event{Time: e.Time, Node: e.host, Name: t.name(e.host), Text: text, Entry: *e.Entry})
		}
	}
	return all
}
