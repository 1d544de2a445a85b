package why

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file has the incidents of hosts: problems that lasted, daemons that crashed, and hosts that
// were missed. It knows no rows: their fields say how they relate.

// lookInterval is how long a problem can have lasted when a journal has it.
const lookInterval = 5 * time.Second

// trouble is a problem of one host or several, for a time.
type trouble struct {
	problem.Problem
	span
	hosts       []netip.Addr
	text, again string
	remedy      string
	events      []*Event
	times       int
	resolved    time.Time // when a host last recorded its end
	isRepaired  bool      // no other problem has followed that end
	told        bool      // an outage has it
	replaced    bool      // its problem went on with other faults, or in another manner
	whole       *span     // of its problem, with the troubles that it has replaced or that replace it
	// consequences are the troubles that are left out because they follow from this one.
	consequences []*trouble
}

// troubles returns them, the oldest first. One that follows from another is left out.
// A problem that returns is another trouble: its error can differ, and it explains nothing in between.
func (t *timeline) troubles(stories []*story) (all []*trouble) {
	var raised []*trouble
	for _, events := range t.events {
		raised = append(raised, troublesOf(events)...)
	}
	slices.SortFunc(raised, func(a, b *trouble) int {
		return cmp.Or(a.from.Compare(b.from), a.hosts[0].Compare(b.hosts[0]), cmp.Compare(a.text, b.text))
	})
	causes := map[problem.Code][]*trouble{}
	for _, p := range raised {
		for _, code := range p.Explains {
			causes[code] = append(causes[code], p)
		}
	}
	var own []*trouble
	for _, p := range raised {
		if i := slices.IndexFunc(causes[p.Code], p.followsFrom); i >= 0 {
			cause := causes[p.Code][i]
			cause.consequences = append(cause.consequences, p)
		} else {
			own = append(own, p)
		}
	}
	t.centrePaths(own)
	all = t.joinTroubles(own, lookInterval)
	for _, p := range all {
		t.conclude(p, raised, stories)
	}
	return all
}

// untold returns the troubles that no incident has, each with its returns.
func (t *timeline) untold(troubles []*trouble) []*trouble {
	asked := selected(troubles, func(p *trouble) bool { return !p.to.Before(t.asked) })
	for _, p := range asked {
		p.told = p.told || t.isRecorded(p) || p.isPassing()
	}
	return selected(t.joinTroubles(asked, flapping), func(p *trouble) bool { return !p.told })
}

// isPassing reports whether a trouble that is noted at once was over within two looks. It can explain an outage, and is no incident by itself.
func (p *trouble) isPassing() bool { return p.NotedAtOnce && p.to.Before(p.from.Add(2*lookInterval)) }

// joinTroubles makes one of the troubles that are the same fault, and return within a pause.
func (t *timeline) joinTroubles(troubles []*trouble, pause time.Duration) (all []*trouble) {
	var recent []*trouble
	for _, p := range troubles {
		recent = slices.DeleteFunc(recent, func(o *trouble) bool { return p.from.Sub(o.to) > max(pause, calm) })
		same := last(recent, func(o *trouble) bool { return p.isPartOf(o, pause) })
		if same == nil || same.told != p.told {
			all = append(all, p)
			recent = append(recent, p)
			continue
		}
		if p.from.After(same.to) {
			same.times += p.times
		} else {
			same.events = append(same.events, p.events...)
		}
		if p.to.After(same.to) {
			same.again = p.again
			same.replaced = p.replaced
		}
		same.consequences = append(same.consequences, p.consequences...)
		same.resolved = latest(same.resolved, p.resolved)
		if same.span = same.join(p.span); p.Code != "" {
			same.hosts, same.Peers = union(same.hosts, p.hosts), union(same.Peers, p.Peers)
			same.text = t.wordsOf(same).Text()
		}
	}
	return all
}

// wordsOf returns the texts of a trouble with all its hosts and peers.
func (t *timeline) wordsOf(p *trouble) problem.Words {
	peers := brief(t.names(p.Peers))
	if p.hasEqualEnds() && len(p.Peers) <= briefNames { // its title joins the ends with "and"
		peers = strings.Join(slices.Sorted(slices.Values(t.names(p.Peers))), ", ")
	}
	return p.Words(brief(t.names(p.hosts)), peers)
}

// hasEqualEnds reports whether the trouble is that of a path whose other end would report the same.
func (p *trouble) hasEqualEnds() bool { return p.Spread == problem.Path && p.Reverse == p.Code }

// centrePaths gives each trouble with equal ends to the end in which more such paths meet, as the
// doctor does: that host probably has the cause. If they are as many, the first report decides.
func (t *timeline) centrePaths(troubles []*trouble) {
	paths := selected(troubles, func(p *trouble) bool { return p.hasEqualEnds() && len(p.Peers) == 1 })
	for _, p := range paths {
		host, peer := p.hosts[0], p.Peers[0]
		together := selected(paths, func(o *trouble) bool { return o.Code == p.Code && o.widened(calm).touches(p.span) })
		first := together[slices.IndexFunc(together, func(o *trouble) bool { return o.otherEnd(host) == peer })]
		more := countPaths(together, peer) - countPaths(together, host)
		if more > 0 || more == 0 && first.hosts[0] == peer {
			p.hosts, p.Peers = []netip.Addr{peer}, []netip.Addr{host}
			words := t.wordsOf(p)
			p.text, p.remedy = words.Text(), words.Remedy
		}
	}
}

// otherEnd returns where a path leads from a host, or the zero value if it does not end there.
func (p *trouble) otherEnd(host netip.Addr) netip.Addr {
	switch host {
	case p.hosts[0]:
		return p.Peers[0]
	case p.Peers[0]:
		return p.hosts[0]
	}
	return netip.Addr{}
}

// countPaths returns to how many others these paths lead from a host.
func countPaths(paths []*trouble, host netip.Addr) int {
	ends := map[netip.Addr]bool{}
	for _, p := range paths {
		if end := p.otherEnd(host); end.IsValid() {
			ends[end] = true
		}
	}
	return len(ends)
}

// troublesOf pairs the entries of each host. A trouble ends with its daemon at the latest.
func troublesOf(events []*Event) (all []*trouble) {
	for _, e := range events {
		isOpen := func(p *trouble) bool { return len(p.events) == 1 && !p.replaced && p.events[0].run == e.run }
		isEnded := func(p *trouble) bool { return isOpen(p) && p.events[0].Entry.Why == e.Entry.Why }
		if e.is(journal.Trouble) {
			p := &trouble{Problem: e.Entry.Problem(), span: span{e.Time, latest(e.Time, e.run.to)}, hosts: []netip.Addr{e.Node}, text: e.Text, remedy: e.Entry.Remedy, events: []*Event{e}, times: 1}
			p.whole = new(p.span)
			canReplace := p.Faults.Any() || p.Manner != ""
			isReplaced := func(o *trouble) bool { return canReplace && isOpen(o) && o.Key() == p.Key() }
			if earlier := last(all, isReplaced); earlier != nil {
				earlier.to = e.Time
				earlier.replaced = true
				p.whole = earlier.whole
			}
			all = append(all, p)
		} else if e.is(journal.Over) {
			if p := last(all, isEnded); p != nil {
				p.to, p.resolved, p.events = e.Time, e.Time, append(p.events, e)
				p.whole.to = e.Time
			}
		}
	}
	return all
}

// followsFrom reports whether a trouble whose row explains this one did so: on its host, or on a path to it.
func (p *trouble) followsFrom(o *trouble) bool {
	within := o.whole.widened(calm)
	meanwhile := p.from.Before(o.whole.to) && within.has(p.from) && within.has(p.to)
	if !meanwhile || slices.Contains(p.Explains, o.Code) {
		return false
	}
	return o.CanExplain(p.Problem) && (o.hosts[0] == p.hosts[0] || slices.Contains(p.Peers, o.hosts[0]))
}

// isPartOf reports whether an earlier trouble is the same fault: once more on the same host, on
// another host that shares it, or on a path to the same host or from it.
func (p *trouble) isPartOf(o *trouble, pause time.Duration) bool {
	ownHost, meanwhile := slices.Contains(o.hosts, p.hosts[0]), o.widened(calm).has(p.from)
	hasOtherManner := p.Manner != o.Manner && p.Manner != "" && o.Manner != "" // earlier releases record none
	switch {
	case p.Code == "" || p.Code != o.Code:
		return ownHost && p.text == o.text && p.from.Sub(o.to) < pause
	case !slices.Equal(p.Faults.Codes(), o.Faults.Codes()), hasOtherManner:
		return false
	case p.Key() == o.Key() && ownHost:
		return p.from.Sub(o.to) < pause && p.errorKey() == o.errorKey()
	case p.Spread == problem.Path:
		return meanwhile && (slices.Equal(p.Peers, o.Peers) && !p.hasEqualEnds() || ownHost && len(o.hosts) == 1)
	}
	return p.Spread == problem.Shared && meanwhile && p.Key() == o.Key()
}

// errorKey is equal for reasons that differ only in what changes with each attempt.
func (p *trouble) errorKey() string { return journal.ErrorKey(p.Words("", "").Reason) }

func union(a, b []netip.Addr) []netip.Addr {
	return slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(a, b)), netip.Addr.Compare))
}

// troubleIncident returns a trouble as an incident. If it is a fault of a path to or from a host that served an
// alias, or keeps that host from testing its service, only the clients know whether they were out.
func (t *timeline) troubleIncident(p *trouble, stories []*story) *Incident {
	sortEvents(p.events)
	in := &Incident{Title: p.text, Times: p.times, Noticed: true, Events: shown(p.events), span: p.span, listener: p.Arguments["listener"]}
	if name := cmp.Or(p.Alias, p.lostName()); name != "" {
		in.Aliases = []string{name}
	}
	if p.Code == problem.NoVoters.Code { // the hosts beyond a cut may have had one
		in.Title = "as seen from " + brief(t.names(p.hosts)) + ", " + in.Title
	}
	if in.isGlitch() { // it was over when it was noticed
		in.Title = strings.Replace(in.Title, problem.HasFailedLately, "failed for a moment", 1)
	} else if p.again != "" {
		in.Again = []string{p.again}
	}
	serves := func(host netip.Addr) bool { return served(stories, p.Alias, host, p.from) }
	isUntested := p.Severity == problem.Unknown && p.Alias != "" && slices.ContainsFunc(p.hosts, serves)
	hitsServer := slices.ContainsFunc(p.Peers, serves) || p.Spread == problem.Path && slices.ContainsFunc(p.hosts, serves)
	in.Unsure = isUntested || p.Severity >= problem.Warning && hitsServer
	return in
}

// served reports whether a host served an alias at a time; "" stands for any.
func served(stories []*story, alias string, host netip.Addr, at time.Time) bool {
	return slices.ContainsFunc(stories, func(s *story) bool {
		return (alias == "" || alias == s.alias) && slices.ContainsFunc(s.tenures, func(t *tenure) bool { return t.node == host && t.has(at) })
	})
}

// crashes returns the daemons that did not stop by themselves.
func (t *timeline) crashes() (all []*Incident) {
	for _, e := range t.events[""] {
		r := e.run.previous
		if !e.is(journal.Started) || r == nil || !r.crashed {
			continue
		}
		why, down := t.crash(e.Node, r), r.down()
		down.from = latest(down.from, t.lastHeartbeat(e.Node, r.back))
		if in := last(all, func(in *Incident) bool {
			return why.Code == PowerLost && in.kind == string(PowerLost) && in.touches(down)
		}); in != nil {
			in.span = in.join(down)
			continue
		}
		in := &Incident{
			Title: t.short(why), Again: []string{t.fill(words[why.Code].again, why, "")}, Times: 1, AtMost: r.signed,
			span: down, kind: string(why.Code), node: why.Node, absent: []netip.Addr{e.Node},
		}
		if in.AtMost {
			in.Title += " (dated from the last sign of life)"
		}
		all = append(all, in)
	}
	return all
}

// absences returns when hosts missed each other, unless a daemon had ended or a trouble explains it.
func (t *timeline) absences(troubles []*trouble, stories []*story) (all []*Incident) {
	misses := selected(slices.Concat(t.misses, t.shortCuts(), shortDisputedSilences(stories)), func(m *miss) bool { return !t.isExplained(m, troubles) })
	slices.SortStableFunc(misses, func(a, b *miss) int { return a.from.Compare(b.from) })
	for len(misses) > 0 {
		n := 1
		for n < len(misses) && misses[n].from.Sub(misses[0].from) < calm {
			n++
		}
		for _, group := range byReturn(misses[:n]) {
			in := t.absence(group)
			in.Unsure = slices.ContainsFunc(group, func(m *miss) bool { return m.heard && served(stories, "", m.node, m.from) })
			all = append(all, in)
		}
		misses = misses[n:]
	}
	return all
}

// byReturn divides misses into those of hosts that are back, and those of hosts that are still missed. No group is empty.
func byReturn(misses []*miss) [][]*miss {
	isMissed := map[netip.Addr]bool{}
	for _, m := range misses {
		isMissed[m.node] = isMissed[m.node] || m.lasts()
	}
	back := selected(misses, func(m *miss) bool { return !isMissed[m.node] })
	away := selected(misses, func(m *miss) bool { return isMissed[m.node] })
	return selected([][]*miss{back, away}, func(group []*miss) bool { return len(group) > 0 })
}

func (t *timeline) isExplained(m *miss, troubles []*trouble) bool {
	ended := slices.ContainsFunc(t.runs[m.node], func(r *run) bool { return r.to.Before(earliest(m.from.Add(calm), m.to)) && r.back.After(m.from) })
	return ended || slices.ContainsFunc(troubles, func(p *trouble) bool {
		ends := slices.Concat(p.hosts, p.Peers)
		onPath := p.Spread == problem.Path && p.Severity >= problem.Warning && slices.Contains(ends, m.node) && slices.Contains(ends, m.by)
		cutOff := slices.Contains(p.Explains, problem.Dead.Code) && (slices.Contains(p.hosts, m.node) || slices.Contains(p.hosts, m.by))
		return (onPath || cutOff) && p.widened(calm).touches(m.span)
	})
}

// absence returns misses that began together as one incident. It names the hosts that most others missed.
func (t *timeline) absence(misses []*miss) *Incident {
	by, most, when := map[netip.Addr][]netip.Addr{}, 0, misses[0].span
	for _, m := range misses {
		by[m.node] = union(by[m.node], []netip.Addr{m.by})
		most, when = max(most, len(by[m.node])), when.join(m.span)
	}
	missed := selected(slices.SortedFunc(maps.Keys(by), netip.Addr.Compare), func(a netip.Addr) bool { return len(by[a]) == most })
	var others []netip.Addr
	for _, a := range missed {
		others = union(others, by[a])
	}
	in := &Incident{Times: 1, span: when, node: missed[0], absent: missed}
	switch lasted := exactly(when.length(t.now)); {
	case when.lasts():
		in.Title = "no response from " + brief(t.names(missed))
	case len(union(missed, others)) < len(missed)+len(others):
		in.Title = t.splitText(union(missed, others), by) + " for " + lasted
	default:
		in.Title = fmt.Sprintf("%s had no response from %s for %s", brief(t.names(others)), brief(t.names(missed)), lasted)
	}
	if !when.lasts() {
		in.Again = []string{"It can recur until you know why. " + testPaths}
	}
	return in
}

// maxSplit is the most hosts among which all pairs are compared.
const maxSplit = 32

// splitText says which of some hosts have missed each other: as two sides, if each pair agrees with that. by has for each host those that missed it.
func (t *timeline) splitText(hosts []netip.Addr, by map[netip.Addr][]netip.Addr) string {
	areApart := func(a, b netip.Addr) bool { return slices.Contains(by[a], b) || slices.Contains(by[b], a) }
	isFar := map[netip.Addr]bool{}
	for _, h := range hosts {
		isFar[h] = areApart(hosts[0], h)
	}
	breaksSides := func(a netip.Addr) bool {
		return slices.ContainsFunc(hosts, func(b netip.Addr) bool { return areApart(a, b) != (isFar[a] != isFar[b]) })
	}
	hearsSome := func(a netip.Addr) bool {
		return slices.ContainsFunc(hosts, func(b netip.Addr) bool { return a != b && !areApart(a, b) })
	}
	switch {
	case len(hosts) <= maxSplit && !slices.ContainsFunc(hosts, hearsSome):
		return brief(t.names(hosts)) + " did not hear each other"
	case len(hosts) > maxSplit || slices.ContainsFunc(hosts, breaksSides):
		return "some of " + brief(t.names(hosts)) + " did not hear each other"
	}
	near := selected(hosts, func(h netip.Addr) bool { return !isFar[h] })
	far := selected(hosts, func(h netip.Addr) bool { return isFar[h] })
	return brief(t.names(near)) + " had no contact with " + brief(t.names(far))
}

// hostIncidents returns those that no incident of an alias tells. has reports whether a host is of interest.
func (t *timeline) hostIncidents(troubles []*trouble, stories []*story, known []*Incident, has func(netip.Addr) bool) (all []*Incident) {
	for _, in := range slices.Concat(t.crashes(), t.absences(troubles, stories)) {
		tells := func(r Reason) bool {
			about := r.Node == in.node || r.Other == in.node && r.Code == Unheard
			return about && slices.Contains([]Code{Crashed, PowerLost, Silence, Unheard, Stalled, LinkDown}, r.Code)
		}
		told := slices.ContainsFunc(known, func(o *Incident) bool { return o.widened(calm).has(in.from) && slices.ContainsFunc(o.Reasons, tells) })
		for _, host := range in.absent {
			t.addHiddenNames(in, host, stories)
		}
		if told || in.node.IsValid() && !has(in.node) && !in.Unsure {
			continue
		}
		t.addDoubts(in, stories)
		events := selected(during(t.events[""], in.widened(calm)), func(e *Event) bool {
			return !in.node.IsValid() || e.Node == in.node || e.Entry.Peer == in.node
		})
		if len(stories) == 1 { // the results do not name their service
			for _, host := range in.absent {
				events = append(events, stories[0].testsOfSilent(host, in.span)...)
			}
			sortEvents(events)
		}
		in.Events = shown(events)
		all = append(all, in)
	}
	return all
}
