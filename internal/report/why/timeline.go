package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/journal"
)

// This file merges the journals of all hosts into one timeline. It judges nothing.

const (
	// together is the longest time between two events of one failover.
	together = time.Minute
	// calm is how long nothing happens between two incidents.
	calm = 15 * time.Second
	// heardLately is the age of the last heartbeat of a lost node that was still heard. That of a dead
	// node is older.
	heardLately = 1500 * time.Millisecond
)

// Event is one line of the timeline.
type Event struct {
	Time  time.Time     `json:"time"`
	Node  netip.Addr    `json:"node"`
	Name  string        `json:"name,omitempty"`
	Text  string        `json:"text"`
	Again int           `json:"again,omitempty"` // how often the same followed at once
	Entry journal.Entry `json:"entry"`

	run *run // of the daemon that wrote it
}

func (e *Event) is(kinds ...journal.Event) bool { return slices.Contains(kinds, e.Entry.Event) }

// isTakeover reports whether the node became active, and was not before.
func (e *Event) isTakeover() bool { return e.is(journal.Active) && e.Entry.Reason != "reassert" }

// isFailure reports whether an attempt to take over failed: on-activate, what comes before it, or a virtual IP.
func (e *Event) isFailure() bool {
	if e.is(journal.HookEnded) {
		return e.Entry.Status == "active" && e.Entry.Outcome != "ok" && e.Entry.Outcome != "superseded"
	}
	return e.is(journal.Attention) && isOneOf(e.Entry.Cause, cause.VIPFailed, cause.TakeoverFailed)
}

// began returns when that may have begun which the event notes.
func (e *Event) began() time.Time { return e.Time.Add(-seconds(e.Entry.Unnoticed)) }

// wasHeard reports whether the heartbeats of a lost node still came.
func (e *Event) wasHeard() bool { return seconds(e.Entry.Unnoticed) < heardLately }

// lasted returns the time of a hook, a wait or a stall.
func (e *Event) lasted() span { return span{e.Time.Add(-seconds(e.Entry.Seconds)), e.Time} }

func isOneOf(c cause.Cause, all ...cause.Cause) bool { return slices.ContainsFunc(all, c.Is) }

// run is the life of one daemon. That of a daemon which crashed ends with its last sign of life.
type run struct {
	span
	previous *run
	stop     *Event // nil: it runs, or has crashed
	crashed  bool
	signed   bool // its journal had signs of life, as those of the first release did not
	// firstServices is when it first recorded states of services; zero: it has not.
	firstServices time.Time
	hasStates     bool      // it has recorded states, as earlier releases did not
	back          time.Time // when the next one started
	takeovers     []*Event  // from silent hosts
}

// down returns from when to when a daemon that crashed may not have run.
func (r *run) down() span {
	if !r.signed {
		return span{r.back, r.back}
	}
	return span{r.to, r.back}
}

// miss is a time in which one host got no response from another.
type miss struct {
	span
	by, node netip.Addr
	noted    time.Time // when gossip found the node dead; zero if the miss is short
	heard    bool      // the heartbeats of the node still came
	isShort  bool      // it ended before gossip found the node dead
}

// standstill is a time in which a daemon did not watch its states.
type standstill struct {
	span
	mayBeClock bool // perhaps only the clock was set
}

// timeline has all that the journals record.
type timeline struct {
	now    time.Time
	asked  time.Time // since when a history is wanted
	zoned  bool      // times in sentences have their zone, because somebody reads them elsewhere
	nodes  map[netip.Addr]*Node
	events map[string][]*Event // by alias, the oldest first; "" has those of hosts
	runs   map[netip.Addr][]*run
	gaps   map[netip.Addr]time.Time // before which the journal of a host lacks entries
	misses []*miss
	// silences has by host the misses in which no heartbeats came from it, also the short ones. See cuts for agreed.
	silences, agreed map[netip.Addr][]*miss
	paths            map[path][]*miss         // the same silences
	silentTests      map[string][]*silentTest // by alias, those of one tester in order
	isolated         map[netip.Addr][]*miss   // see isolations
	linkReturns      map[netip.Addr][]*Event
	ownCuts          map[netip.Addr][]span   // see ownCutsIn
	provedDeaf       map[netip.Addr][]*Event // see [journal.Deaf]
	// deaf has by host the times in which it alone heard nobody. See findDeaf.
	deaf        map[netip.Addr][]span
	changeovers map[netip.Addr][]span // from the last heartbeat of a daemon to the first one of the next
	standstills map[netip.Addr][]standstill
	// records has the states of each subject, those of one host in order.
	records     map[availability.Subject][]*record
	testedHarms map[string][]*record // those of listeners that were not up, by the services that test them
	lacksStates map[netip.Addr]bool  // the hosts that have had no room for all
}

func newTimeline(nodes []Node, now time.Time) *timeline {
	t := &timeline{
		now: now, nodes: map[netip.Addr]*Node{}, events: map[string][]*Event{}, runs: map[netip.Addr][]*run{},
		gaps: map[netip.Addr]time.Time{}, records: map[availability.Subject][]*record{}, lacksStates: map[netip.Addr]bool{},
		standstills: map[netip.Addr][]standstill{}, changeovers: map[netip.Addr][]span{}, silentTests: map[string][]*silentTest{},
		isolated: map[netip.Addr][]*miss{}, linkReturns: map[netip.Addr][]*Event{}, provedDeaf: map[netip.Addr][]*Event{},
		silences: map[netip.Addr][]*miss{}, agreed: map[netip.Addr][]*miss{}, testedHarms: map[string][]*record{},
		ownCuts: map[netip.Addr][]span{},
	}
	for i := range nodes {
		t.nodes[nodes[i].Address] = &nodes[i]
	}
	for i := range nodes {
		if n := &nodes[i]; len(n.Journal) > 0 {
			events := t.readStates(t.read(n))
			t.findMisses(events)
			t.findSilentTests(events)
			t.ownCuts[n.Address] = ownCutsIn(events)
			t.linkReturns[n.Address] = selected(events, isLinkReturn)
			for _, e := range events {
				t.events[e.Entry.Alias] = append(t.events[e.Entry.Alias], e)
			}
		}
	}
	for _, events := range t.events {
		sortEvents(events)
	}
	t.findStrayHeartbeats()
	t.findCuts()
	t.findDeaf()
	return t
}

// read returns the events of a node, and notes the runs of its daemon.
func (t *timeline) read(n *Node) (events []*Event) {
	r, sign := &run{span: span{to: forever}, back: forever}, time.Time{}
	for i, entry := range translated(n) {
		e := &Event{Time: entry.Time, Node: n.Address, Name: n.Label(), Entry: entry}
		if entry.Cut {
			t.gaps[n.Address] = e.Time
		}
		if entry.Gap || entry.Cut && e.is(journal.State) { // an earlier release cuts states with the entries of its host
			t.lacksStates[n.Address] = true
		}
		if e.is(journal.Taking) && entry.Cause.Is(cause.Silent) {
			r.takeovers = append(r.takeovers, e)
		}
		switch {
		case e.is(journal.Alive):
			sign, r.signed = latest(sign, e.Time), true
			continue
		case e.is(journal.Replaced):
			t.changeovers[entry.Peer] = append(t.changeovers[entry.Peer], span{e.began(), e.Time})
			continue
		case e.is(journal.Missed):
			t.silences[entry.Peer] = append(t.silences[entry.Peer], &miss{span: e.lasted(), by: n.Address, node: entry.Peer, isShort: true})
			continue
		case e.is(journal.Deaf):
			t.provedDeaf[n.Address] = append(t.provedDeaf[n.Address], e)
			continue
		case e.is(journal.Unseen):
			t.standstills[n.Address] = append(t.standstills[n.Address], standstill{e.lasted(), entry.Reason == journal.WallClock})
			continue
		case e.is(journal.Stopped):
			r.stop, r.to = e, e.Time
		case e.is(journal.Started) && i == 0:
			r.from = e.Time
		case e.is(journal.Started):
			if r.back, r.crashed = e.Time, r.stop == nil; r.crashed {
				r.to = earliest(sign, e.Time)
			}
			t.runs[n.Address] = append(t.runs[n.Address], r)
			r, sign = &run{span: span{e.Time, forever}, previous: r, back: forever}, e.Time
		}
		e.run, sign = r, latest(sign, e.Time)
		e.Text = terminal.Printable(t.sentence(e))
		events = append(events, e)
	}
	t.runs[n.Address] = append(t.runs[n.Address], r)
	return events
}

// findMisses notes when a host missed others. A daemon that starts meets all others, which is no news.
func (t *timeline) findMisses(events []*Event) {
	open := map[netip.Addr]*miss{}
	for _, e := range events {
		switch peer := e.Entry.Peer; {
		case e.is(journal.Lost):
			open[peer] = &miss{span: span{e.began(), e.run.to}, by: e.Node, node: peer, noted: e.Time, heard: e.wasHeard()}
			t.misses = append(t.misses, open[peer])
			if !e.wasHeard() {
				t.silences[peer] = append(t.silences[peer], open[peer])
			}
		case e.is(journal.Joined, journal.Removed) && open[peer] != nil:
			open[peer].to = earliest(open[peer].to, e.Time)
			delete(open, peer)
		case e.is(journal.Joined) && e.Time.Sub(e.run.from) < together:
			e.Text = ""
		}
	}
}

// findStrayHeartbeats adds the silences that a heartbeat through a flapping link hides: it ended one silence just before
// gossip gave up, which then found the host heard. If that host were back, gossip would have had it again at once.
func (t *timeline) findStrayHeartbeats() {
	for _, m := range selected(t.misses, func(m *miss) bool { return m.heard && m.length(t.now) > 2*heardLately }) {
		isBefore := func(o *miss) bool { return o.by == m.by && o.isShort && o.to.Sub(m.from).Abs() < heardLately }
		if slices.ContainsFunc(t.silences[m.node], isBefore) {
			m.heard, t.silences[m.node] = false, append(t.silences[m.node], m)
		}
	}
}

// sortEvents sorts by time. Health comes first: a duty may change in the same moment.
func sortEvents(events []*Event) {
	rank := func(e *Event) int {
		if e.is(journal.Healthy, journal.Unhealthy, journal.Chosen, journal.NotChosen) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(events, func(a, b *Event) int {
		if order := a.Time.Compare(b.Time); order != 0 {
			return order
		}
		return rank(a) - rank(b)
	})
}

// during returns those of sorted events that lie in a span, with both of its ends.
func during(events []*Event, s span) []*Event {
	return inSpan(events, s, func(e *Event) time.Time { return e.Time })
}

// inSpan is [during] for any list that is sorted by timeOf.
func inSpan[T any](sorted []T, s span, timeOf func(T) time.Time) []T {
	index := func(t time.Time) int {
		i, _ := slices.BinarySearchFunc(sorted, t, func(x T, t time.Time) int { return timeOf(x).Compare(t) })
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

// addressOf returns the host with this name or address; zero if there is none.
func (t *timeline) addressOf(label string) netip.Addr {
	for a, n := range t.nodes {
		if n.Label() == label {
			return a
		}
	}
	a, _ := netip.ParseAddr(label)
	return a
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

// ran reports whether one daemon of a host is known to have run all that time.
func (t *timeline) ran(host netip.Addr, s span) bool {
	return t.isWhole(host, s.from) && slices.ContainsFunc(t.runs[host], func(r *run) bool { return r.has(s.from) && r.has(s.to) })
}

// isWhole reports whether the journal of a host lacks nothing since a time. Only then does it prove
// that something has not happened.
func (t *timeline) isWhole(host netip.Addr, since time.Time) bool { return !since.Before(t.gaps[host]) }

// missesOf returns the times in which others missed a host, as far as they touch a span.
func (t *timeline) missesOf(host netip.Addr, s span) []*miss {
	return selected(t.misses, func(m *miss) bool { return m.node == host && m.touches(s) })
}

// lastHeartbeat returns that of the daemon before the one that started at a time; zero: no host has recorded it.
func (t *timeline) lastHeartbeat(host netip.Addr, start time.Time) (at time.Time) {
	for _, c := range t.changeovers[host] {
		if c.from.Before(start) && start.Before(c.to.Add(time.Second)) {
			at = latest(at, c.from)
		}
	}
	return at
}

// allCrashed returns the hosts with a journal if there are several, and all crashed together with
// this daemon. It also returns the last sign of life of any of them.
func (t *timeline) allCrashed(own *run) (hosts []netip.Addr, sign time.Time) {
	for host, runs := range t.runs {
		r := last(runs, func(r *run) bool {
			return r.crashed && r.signed && r.to.Sub(own.to).Abs() <= journal.AliveEvery+time.Second && r.down().touches(own.down())
		})
		if r == nil || len(t.runs) < 2 || t.wasMetIn(host, r.down()) || t.wasOutlived(host, r) {
			return nil, time.Time{}
		}
		hosts, sign = union(hosts, []netip.Addr{host}), latest(sign, r.to)
	}
	return hosts, sign
}

// wasOutlived reports whether another host has taken over from a daemon after its crash.
func (t *timeline) wasOutlived(host netip.Addr, crashed *run) bool {
	replacesIt := func(e *Event) bool { return e.Entry.Cause.Node == host }
	for _, runs := range t.runs {
		for _, r := range selected(runs, func(r *run) bool { return r.has(crashed.to) }) {
			if slices.ContainsFunc(during(r.takeovers, crashed.down()), replacesIt) {
				return true
			}
		}
	}
	return false
}

// wasMetIn reports whether a host that seems to be down in a span was still running: a daemon that started in that span has met it.
func (t *timeline) wasMetIn(host netip.Addr, down span) bool {
	isMeeting := func(e *Event) bool {
		return e.is(journal.Joined) && e.Entry.Peer == host && e.run.from.After(down.from)
	}
	return slices.ContainsFunc(during(t.events[""], span{down.from, down.to.Add(-moment)}), isMeeting)
}

// shown returns the events that people read, without those that repeat others.
func shown(events []*Event) []Event {
	all, seen := []Event{}, map[string]time.Time{}
	for _, e := range events {
		if e.Entry.Peer.IsValid() { // several nodes notice the same
			at, known := seen[e.Text]
			if seen[e.Text] = e.Time; known && e.Time.Sub(at) < calm {
				continue
			}
		}
		last := &Event{}
		if len(all) > 0 && all[len(all)-1].Node == e.Node {
			last = &all[len(all)-1]
		}
		switch failed := last.Entry.Error != ""; {
		case e.Text == "":
		case failed && last.is(journal.HookEnded) && isOneOf(e.Entry.Cause, cause.ActivateFailed, cause.InactivateFailed):
		case failed && last.is(e.Entry.Event) && last.Entry.Alias == e.Entry.Alias && last.Entry.Error == e.Entry.Error:
			last.Again++
		default:
			all = append(all, *e)
		}
	}
	return all
}
