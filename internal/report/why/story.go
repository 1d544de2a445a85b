package why

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file joins the records of several hosts by their references.

// story is what happened to one alias.
type story struct {
	*timeline
	alias          string
	service        roster.Service // as of now; without candidates if that is not known
	isStateUnknown bool           // see [Past.Unknown]
	known          bool           // service is known: without candidates, it is gone
	events         []*Event       // of the alias and of hosts
	tenures        []*tenure      // in the order of their beginnings
	// dutiless reports that each healthy host serves the alias. Before its first round, a host with
	// activity-check looks like that, too.
	dutiless bool
	// ofAlias has the records of all hosts, without those of a static name.
	ofAlias []*record
	// witnessed has the states of active hosts that only others have recorded.
	witnessed []*record
}

// story returns that of an alias. Without candidates, nothing is known of its present.
func (t *timeline) story(alias string, service roster.Service) *story {
	return (&story{timeline: t, alias: alias, service: service}).read()
}

// read finds the tenures of the story, with their lapses.
func (s *story) read() *story {
	s.events = append(s.hostEvents(), s.timeline.events[s.alias]...)
	sortEvents(s.events)
	s.ofAlias = selected(s.records[availability.OfService(s.alias)], func(r *record) bool { return !r.event.Entry.Static })
	s.dutiless = !s.service.HasDuty() && !slices.ContainsFunc(s.events, (*Event).isTakeover)
	for _, node := range s.narrators() {
		s.replay(node)
	}
	s.extendHarmsToCrashes()
	s.addEarlyService()
	s.watchOthers()
	slices.SortStableFunc(s.tenures, func(a, b *tenure) int { return a.began().Compare(b.began()) })
	for _, t := range s.tenures {
		s.addSilence(t)
		s.addStalls(t)
	}
	for _, t := range s.tenures {
		s.addCutBeforeEnd(t)
		s.addDeafCuts(t)
		s.addFailedTests(t)
		s.addLastingSilence(t)
	}
	s.witnessed = append(s.testedRecords(), s.deafRecords()...)
	s.excuseChecks()
	s.addHarms()
	s.addIdleHosts()
	s.addCutsOfName()
	return s
}

// hostEvents returns the events of hosts, without what they have noted about hosts that have no part
// in the story. In a large cluster, those are nearly all.
func (s *story) hostEvents() []*Event {
	hasPart := map[netip.Addr]bool{{}: true}
	for _, c := range s.service.Candidates {
		hasPart[c.Address] = true
	}
	for _, e := range s.timeline.events[s.alias] {
		hasPart[e.Node], hasPart[e.Entry.Peer], hasPart[e.Entry.Cause.Node] = true, true, true
	}
	return selected(s.timeline.events[""], func(e *Event) bool { return hasPart[e.Entry.Peer] || len(s.service.Candidates) == 0 })
}

// narrators returns the hosts whose journals can have a tenure. In a large cluster, they are few.
func (s *story) narrators() []netip.Addr {
	hosts := map[netip.Addr]bool{}
	for _, c := range s.service.Select(func(c roster.Candidate) bool { return s.runs[c.Address] != nil }) {
		hosts[c.Address] = true
	}
	for _, e := range s.events {
		if e.Entry.Alias != "" || slices.Contains(e.Entry.Resumed, s.alias) {
			hosts[e.Node] = true
		}
	}
	for _, r := range s.serviceRecords() {
		hosts[r.event.Node] = true
	}
	return slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare)
}

// follows returns the tenure to which a takeover refers; nil: no journal has it. A host can raise
// the number of its own tenure without an entry.
func (s *story) follows(t *tenure) *tenure {
	if t.took == nil || !t.took.Entry.Cause.Node.IsValid() {
		return nil
	}
	c := t.took.Entry.Cause
	return last(s.tenures, func(o *tenure) bool {
		named := o.number == c.Transition || o.number < c.Transition && !o.seen
		return o.node == c.Node && named && o.began().Before(t.took.Time.Add(time.Second))
	})
}

func (t *tenure) followsSilence() bool { return t.took != nil && t.took.Entry.Cause.Is(cause.Silent) }

// awaitedEndOf reports whether a host that heard the former one did not take over until a trouble was over.
func (t *tenure) awaitedEndOf(trouble span) bool {
	return t.took != nil && !t.followsSilence() && t.took.Time.Sub(trouble.from) > unnoticed && trouble.to.Sub(t.took.Time) < cutShows
}

// whyTaken returns why a host took over.
func (s *story) whyTaken(t *tenure) Reason {
	if t.took == nil {
		gaveWay := func(o *tenure) bool { return !o.seen && o.end.Other == t.node && t.from.Sub(o.to).Abs() < together }
		if before := last(s.tenures, gaveWay); before != nil && !t.found {
			return before.end
		}
		return Reason{Code: Unknown, Node: t.node}
	}
	c, before := t.took.Entry.Cause, s.follows(t)
	switch {
	case t.followsSilence():
		return s.silence(t, before)
	case c.Is(cause.TakenBack):
		return Reason{Code: Free, Node: t.node}
	case isOneOf(c, cause.Free, cause.Started) && (before == nil || before.to.After(t.took.Time.Add(time.Second))):
		return Reason{Code: Free, Node: t.node}
	case c.Is(cause.Relieves) && (before == nil || before.end.Code == ""):
		return Reason{Code: HookFailed, Node: c.Node}
	case before == nil:
		return Reason{Code: Unknown, Node: c.Node}
	case c.Is(cause.Outranks):
		if l := last(before.lapses, func(l *lapse) bool { return l.has(t.took.Time) }); l != nil {
			return l.why
		}
		return Reason{Code: Preempted, Node: c.Node, Other: t.node}
	}
	// The table has the highest number, and after a partition or a restart that can be an old tenure.
	if slices.ContainsFunc(s.tenures, func(o *tenure) bool {
		return o != before && o.from.Before(t.took.Time) && o.to.After(before.to.Add(time.Second))
	}) {
		return Reason{Code: Free, Node: t.node}
	}
	return before.ending()
}

// ending returns why a tenure ended.
func (t *tenure) ending() Reason {
	if t.end.Code == "" {
		return Reason{Code: Unknown, Node: t.node}
	}
	return t.end
}

// silence returns what the silent host has recorded for the time from its last heartbeat to a
// takeover. before is its tenure, or nil.
func (s *story) silence(t, before *tenure) Reason {
	node, silent := t.took.Entry.Cause.Node, span{s.listensSince(t), t.took.Time}
	if before == nil || before.seen {
		why := Reason{Code: Silence, Node: node}
		if s.wasOutlasted(t) {
			why.Other = t.node
		}
		return why
	}
	explains := func(l *lapse) bool {
		return (l.why.Code == LinkDown || l.why.Code == Stopped) && silent.isMostlyIn(l.span)
	}
	if l := last(before.lapses, explains); l != nil {
		return l.why
	}
	switch {
	case s.stoodStill(before, silent):
		return Reason{Code: Stalled, Node: node}
	case s.ran(node, silent):
		return Reason{Code: Unheard, Node: node, Other: t.node}
	case slices.Contains([]Code{Crashed, PowerLost, Stopped, HostRemoved}, before.end.Code) && !before.to.After(silent.to):
		return before.end
	}
	return Reason{Code: Silence, Node: node}
}

// wasOutlasted reports whether the daemon that a host has replaced for its silence was heard again. Then the fault can be at either end.
func (s *story) wasOutlasted(t *tenure) bool {
	silent := t.took.Entry.Cause.Node
	m := s.silenceAt(path{t.node, silent}, t.took.Time)
	if m == nil || !s.mayBeCut(m) {
		return false
	}
	yieldedAtReturn := t.end.Code == Yielded && t.end.Other == silent && t.to.Sub(m.to).Abs() < calm
	return m.isShort || yieldedAtReturn
}

// stoodStill reports whether a standstill explains a silence. A daemon dates one from the first timer that it has missed.
func (s *story) stoodStill(t *tenure, silent span) bool {
	return slices.ContainsFunc(s.stallsOf(t), func(stall span) bool {
		return stall.touches(silent) && silent.isMostlyIn(span{stall.from.Add(-unnoticed), stall.to})
	})
}

// stallsOf returns when the daemon of a tenure stood still, with the times that it has not recorded as a part of that tenure.
func (s *story) stallsOf(t *tenure) []span {
	all := slices.Clone(t.stalls)
	for _, still := range s.standstills[t.node] {
		if !still.mayBeClock && !slices.ContainsFunc(t.stalls, still.touches) {
			all = append(all, still.span)
		}
	}
	return all
}

// addSilence notes that a host which was silent served nobody, from its last heartbeat until it
// was heard again. If only the new host lost touch with a third one, it is the reverse.
func (s *story) addSilence(t *tenure) {
	before := s.follows(t)
	if before == nil || !t.followsSilence() {
		return
	}
	at := span{t.took.Time, t.took.Time}
	ofNew := s.missedByThird(t.node, before.node, t.took.Time)
	if s.onlyNewMissedThird(t, before) {
		ofNew = append(ofNew, selected(s.missesOf(t.node, at), func(m *miss) bool { return m.by == before.node })...)
	}
	if ofNew != nil && s.missedByThird(before.node, t.node, t.took.Time) == nil {
		why := Reason{Code: Silence, Node: t.node, endsLate: !s.involves(ofNew[0].by)} // only candidates get heartbeats
		t.lapses = append(t.lapses, &lapse{ofNew[0].join(at), why})
		return
	}
	ofSilent := s.missesOf(before.node, at)
	byThird := func(m *miss) bool {
		return m.by != t.node && m.by != before.node && !m.heard && !s.wasCutOffAlone(m.by, at)
	}
	l := &lapse{span{s.silentSince(before.node, t), earliest(t.from, t.to)}, s.silence(t, before)}
	if ended, found := before.ownEndIn(span{l.from, t.took.Time}); found && l.from.Equal(t.took.began()) && s.listensSince(t).After(l.from) {
		l.from = ended
	}
	if l.why.Code == Unheard && !slices.ContainsFunc(ofSilent, byThird) && s.wasIsolatedAlone(t.took) {
		return
	}
	for _, m := range ofSilent {
		l.to = latest(l.to, m.to)
	}
	if t.end.Code == Yielded && t.end.Other == before.node {
		l.to = t.to
	}
	if back, isProved := s.heardAgainBeside(before.node, t.took.Time); isProved {
		l.to = earliest(l.to, back)
	}
	hasJustFailed := t.end.Code != Yielded && s.now.Sub(t.to) <= calm
	if s.lastsUnanswered(before) && (t.lasts() || hasJustFailed) {
		l.to = forever // it is still silent, and nobody has declared it dead yet
	}
	before.lapses = append(before.lapses, l)
}

// lastsUnanswered reports whether other hosts still have a tenure as lasting, and its host has not answered the request for its journal.
func (s *story) lastsUnanswered(t *tenure) bool {
	n := s.nodes[t.node]
	return t.seen && t.lasts() && n != nil && n.Missing == NoResponse
}

// addStalls notes that a host served nobody while it stood still: if its lease ended, if another host was
// seen to take over, or from when its kernel removed the virtual IPs. addSilence needs the journal of another host.
func (s *story) addStalls(t *tenure) {
	why := Reason{Code: Stalled, Node: t.node}
	for _, stall := range t.stalls {
		tookOver := func(next *tenure) bool { return next.seen && !next.found && stall.has(next.from) }
		switch {
		case t.end.Code == LeaseLost && stall.widened(time.Second).has(t.to): // no quorum was missing
			t.end = why
			t.lapses = append(t.lapses, &lapse{span{stall.from, forever}, why})
		case slices.ContainsFunc(s.tenures, tookOver):
			t.lapses = append(t.lapses, &lapse{stall, why})
		case s.hasVirtualIP(t.node) && stall.length(s.now) > restartKeeps:
			t.lapses = append(t.lapses, &lapse{span{stall.from.Add(restartKeeps), stall.to}, why})
		}
	}
}

// hasVirtualIP reports whether a host publishes the alias with one now.
func (s *story) hasVirtualIP(host netip.Addr) bool {
	c, _ := s.service.Candidate(host)
	return c.Form == roster.Single && slices.ContainsFunc(c.Addresses, func(a netip.Addr) bool { return a != host })
}

// How long a host can be silent without a record of another one: with heartbeats and the default
// of takeover-after, and without heartbeats.
const unnoticed, unnoticedByGossip = 3 * time.Second, 12 * time.Second

// crashTime returns when a daemon that crashed is known to have run last.
func (s *story) crashTime(node netip.Addr, r *run) time.Time {
	at, _ := s.dateCrash(node, r)
	return at
}

// dateCrash is crashTime. isBound reports that no host has noticed the crash, so the daemon may have
// run for seconds more.
func (s *story) dateCrash(node netip.Addr, r *run) (at time.Time, isBound bool) {
	down, heard := span{r.to, r.back}, time.Time{}
	for _, m := range s.missesThatDate(node, r) {
		heard = latest(heard, m.from)
	}
	witnessed, bound := false, r.back.Add(-unnoticed)
	if c, _ := s.service.Candidate(node); c.Form == roster.Rounds {
		bound = r.back.Add(-unnoticedByGossip)
	}
	for _, e := range s.timeline.events[s.alias] {
		switch {
		case e.Node == node:
		case e.Entry.Cause.Is(cause.Silent) && e.Entry.Cause.Node == node && down.touches(span{e.began(), e.Time}):
			if e.run.has(down.from) && s.couldHear(path{e.Node, node}, e.began()) { // a daemon that started later may never have had a heartbeat
				heard = latest(heard, e.began())
			}
		case e.is(journal.Waited) && e.lasted().touches(down):
			bound = earliest(bound, e.lasted().from.Add(-unnoticed/2))
		}
		witnessed = witnessed || e.Node != node && s.involves(e.Node) && e.run.has(down.from) && e.run.has(down.to)
	}
	var sign time.Time
	lacksJournal := func(c roster.Candidate) bool { return !s.hasJournal(c.Address, r.to) }
	if !slices.ContainsFunc(s.service.Candidates, lacksJournal) {
		_, sign = s.allCrashed(r) // otherwise nothing shows that they went together
	}
	if tests := s.testsOfSilent(node, down); tests != nil { // the others have outlived it
		sign = earliest(sign, tests[0].began())
	}
	// A host that was missed from then on may have lost the duty, and the end of its journal later.
	heartbeat := s.lastHeartbeat(node, r.back)
	if wasMissed := heard.After(r.to.Add(-unnoticed)); !wasMissed {
		sign = latest(sign, heartbeat)
	}
	isBound = heard.IsZero() && r.signed
	switch {
	case !heard.IsZero():
	case !r.signed:
		heard = r.back
	case witnessed && heartbeat.IsZero(): // a guess: others would have taken over, unless they were frozen
		heard = bound
	}
	return latest(latest(r.to, sign), heard), isBound
}

// missesThatDate returns the misses that tell when a daemon crashed. Hosts without the service get no heartbeats, nor may a daemon
// that started later, and their estimate is seconds late. It counts only for a name, or if the journal has no signs of life.
func (s *story) missesThatDate(node netip.Addr, r *run) []*miss {
	all := selected(s.missesOf(node, span{r.to, r.back}), func(m *miss) bool { return s.couldHear(path{m.by, node}, m.from) })
	byCandidates := selected(all, func(m *miss) bool { return s.involves(m.by) && !s.startedIn(m.by, span{r.to, m.from}) })
	if byCandidates == nil && (s.dutiless || !r.signed) {
		return all
	}
	return byCandidates
}

// startedIn reports whether a daemon of a host has started in a span.
func (t *timeline) startedIn(host netip.Addr, when span) bool {
	return slices.ContainsFunc(t.runs[host], func(r *run) bool { return when.has(r.from) })
}

// crash returns the reason for a daemon that did not stop by itself.
func (t *timeline) crash(node netip.Addr, r *run) Reason {
	if hosts, _ := t.allCrashed(r); hosts != nil {
		return Reason{Code: PowerLost, Hosts: hosts}
	}
	return Reason{Code: Crashed, Node: node}
}

// stopped returns the reason for a daemon that stops by itself.
func (t *timeline) stopped(node netip.Addr, r *run) Reason {
	if r.stop != nil && r.stop.Entry.Reason == string(journal.Removed) {
		return t.removal(node, r.to)
	}
	return Reason{Code: Stopped, Node: node}
}

// isRemovedAround reports whether a journal has the removal of a host within a moment of a time.
func (t *timeline) isRemovedAround(host netip.Addr, at time.Time) bool {
	isRemoval := func(e *Event) bool { return e.is(journal.Removed) && e.Entry.Peer == host }
	return slices.ContainsFunc(during(t.events[""], span{at, at}.widened(moment)), isRemoval)
}

// removal returns the reason for a host that was removed, with the command for it if a journal has that.
func (t *timeline) removal(node netip.Addr, at time.Time) Reason {
	why := Reason{Code: HostRemoved, Node: node}
	isCommand := func(e *Event) bool { return e.Entry.Reason == journal.Remove && e.Entry.Target == node }
	if e := last(during(t.events[""], span{at, at}.widened(together)), isCommand); e != nil {
		why.User, why.From = e.Entry.User, e.Node
	}
	return why
}

// involves reports whether a host has or had to do with the alias. If that is not known, all have.
func (s *story) involves(host netip.Addr) bool {
	_, publishes := s.service.Candidate(host)
	return publishes || len(s.service.Candidates) == 0
}

// lines returns the events of a time that belong to the story.
func (s *story) lines(of span) []Event {
	var all []*Event
	for _, e := range during(s.events, of) {
		switch peer, target := e.Entry.Peer, e.Entry.Target; {
		case e.Entry.Alias != "", target.IsValid():
		case !s.involves(e.Node), peer.IsValid() && !s.involves(peer):
			continue
		case e.is(journal.Reloaded) && e.Entry.Error == "":
			reload := *e
			reload.Text = reloadText(keysOf(e.Entry.Keys, s.alias))
			e = &reload
		}
		all = append(all, e)
	}
	return shown(all)
}
