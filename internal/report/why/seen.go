package why

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file has the tenures of hosts whose journals are missing, as other hosts have recorded them.

// watch is the latest tenure of one such host.
type watch struct {
	*tenure
	watchers map[netip.Addr]*run // the daemons that see it now
	// until is when a host that no longer does saw it last.
	until               time.Time
	released, withdrawn bool
	sick                *lapse
}

// watchOthers adds these tenures.
func (s *story) watchOthers() {
	all := map[netip.Addr]*watch{}
	for _, e := range s.events {
		for _, w := range all {
			w.loseCrashed(e.Time)
		}
		peer := e.Entry.Peer
		switch w := all[peer]; {
		case e.is(journal.Seen) && e.Entry.Status == string(journal.Active) && !s.hasJournal(peer, e.Time):
			all[peer] = s.sawActive(w, e)
		case e.is(journal.Stopped):
			for _, w := range all {
				w.lose(e.Node, e.Time, Reason{Code: Unknown, Node: w.node}, true)
			}
		case w != nil:
			s.saw(w, e)
		}
	}
	for node, w := range all {
		if s.hasJournal(node, s.now) && w.lasts() { // its new journal has all that follows
			w.to, w.end, w.unwatched = s.nodes[node].Journal[0].Time, Reason{Code: Unknown, Node: node}, true
		}
	}
	for _, t := range selected(s.tenures, func(t *tenure) bool { return t.seen && t.end.Code == Unknown }) {
		s.endWithLostDaemon(t)
	}
	for _, c := range s.service.Candidates {
		if s.dutiless && !s.hasJournal(c.Address, s.now) {
			s.assumeServing(c)
		}
	}
}

// endWithLostDaemon ends a tenure with the last heartbeat of its daemon, if the host came back without its journal.
func (s *story) endWithLostDaemon(t *tenure) {
	if len(s.runs[t.node]) == 0 {
		return
	}
	first := s.nodes[t.node].Journal[0]
	if first.Event != journal.Started || slices.Contains(first.Resumed, s.alias) {
		return
	}
	if last := s.lastHeartbeat(t.node, first.Time); t.has(last) {
		t.to, t.end, t.unwatched = last, Reason{Code: Silence, Node: t.node}, false
	}
}

// assumeServing adds a host that serves whenever it is healthy. Nobody records when that was.
func (s *story) assumeServing(c roster.Candidate) {
	t := &tenure{span: span{to: forever}, node: c.Address, seen: true, found: true, end: Reason{Code: Unknown, Node: c.Address}}
	if !c.IsAlive() && !c.Since.IsZero() {
		t.to = c.Since
	}
	switch {
	case c.IsSilent():
		t.end.Code = Silence
		for _, m := range s.missesOf(c.Address, span{c.Since, c.Since}) {
			t.to = earliest(t.to, m.from)
		}
	case c.Status == catalog.Left:
		t.end.Code = Stopped
	case c.Status == catalog.Removed && !s.wasAway(c.Address, c.Since.Add(-moment)):
		t.end = s.removal(c.Address, c.Since)
	}
	for _, r := range s.serviceRecords() { // another host has seen that nobody served
		if r.state == availability.Down && r.event.Entry.Vacant && r.from.Before(t.to) {
			known := span{s.seesSince(r, c.Address), r.to}
			if endsWithCut := known.from.After(r.from) && known.length(s.now) <= lookDelay; !endsWithCut {
				t.lapses = append(t.lapses, &lapse{known, Reason{Code: Unknown, Node: c.Address}})
			}
		}
	}
	s.tenures = append(s.tenures, t)
}

// seesSince returns from when on a record says something about a host. A witness that was cut off itself dates its record back into that time.
func (s *story) seesSince(r *record, host netip.Addr) time.Time {
	missed := s.silenceAt(path{r.event.Node, host}, r.from)
	around := span{r.from, r.from}.widened(estimateLags)
	if missed == nil || s.cuts(r.event.Node, around) == nil && s.isolations(r.event.Node, around) == nil {
		return r.from
	}
	return missed.to
}

// sawActive takes that a host was seen active. With a known number, it has been all the time.
func (s *story) sawActive(w *watch, e *Event) *watch {
	same := w != nil && w.number == e.Entry.Transition
	switch {
	case same && !w.released:
		if !w.lasts() && w.sick != nil { // it may have recovered while nobody watched. Otherwise the next entry says so
			w.sick.why.outlastsWatch = true
			finish(&w.sick, w.to)
		}
		w.to, w.unwatched, w.mayEndLater, w.watchers[e.Node] = forever, false, false, e.run
		return w
	case same && e.Time.Sub(w.to) < calm: // late news
		return w
	case w != nil && w.lasts():
		w.to, w.end = e.Time, Reason{Code: Unknown, Node: w.node}
	}
	t := &tenure{span: span{e.Time, forever}, node: e.Entry.Peer, number: e.Entry.Transition, seen: true, found: e.Entry.Reason == journal.Found}
	t.mayBeginEarlier = s.isLateNews(e)
	if !t.found {
		t.active = e
	}
	s.tenures = append(s.tenures, t)
	return &watch{tenure: t, watchers: map[netip.Addr]*run{e.Node: e.run}}
}

// isLateNews reports whether a host had just been without its link, or without heartbeats of the peer of its event.
func (s *story) isLateNews(seen *Event) bool {
	lately := span{seen.Time.Add(-unnoticed), seen.Time.Add(moment)}
	isBack := func(e *Event) bool { return e.Node == seen.Node && e.is(journal.Reachable) }
	isOwn := func(m *miss) bool { return m.by == seen.Node && m.from.Before(seen.Time.Add(-moment)) }
	return slices.ContainsFunc(during(s.events, lately), isBack) || slices.ContainsFunc(s.silencesOf(seen.Entry.Peer, lately), isOwn)
}

// saw takes what else a host has recorded about the watched one.
func (s *story) saw(w *watch, e *Event) {
	switch status := journal.Event(e.Entry.Status); {
	case e.is(journal.Left) && e.Time.Sub(w.to) < together && (w.withdrawn || s.stopsDespiteDrain(w, e)): // its hooks have ended
		w.end = s.seenRelease(e)
		if w.sick != nil && w.to.Sub(w.sick.from) < time.Second {
			w.sick.why = w.end
		}
	case !w.lasts():
	case e.is(journal.Lost) && !e.wasHeard():
		w.lose(e.Node, e.began(), Reason{Code: Silence, Node: w.node}, false)
	case status == journal.Inactive || e.is(journal.Left):
		w.to, w.end, w.released = e.Time, s.seenRelease(e), true
		w.withdrawn = w.end.Code == Unknown && e.Entry.Cause.Is(cause.Withdrawn)
		w.unwatched = w.unwatched && w.watchers[e.Node] == nil // one watcher is enough, whichever others have stopped
		if w.sick != nil && w.end.Code != Unknown && w.to.Sub(w.sick.from) < time.Second {
			w.sick.why = w.end
		}
	case status == journal.Unhealthy && w.sick == nil:
		w.sick = &lapse{span{e.Time, forever}, Reason{Code: Unknown, Node: w.node, couldNotServe: true}}
		w.lapses = append(w.lapses, w.sick)
	case status == journal.Healthy:
		finish(&w.sick, e.Time)
	}
}

// stopsDespiteDrain reports whether a drained host has released the service only because it stops. Both look the same to
// other hosts, but a drain releases only for a host that then takes over.
func (s *story) stopsDespiteDrain(w *watch, goodbye *Event) bool {
	followsDrain := func(e *Event) bool {
		isSeenActive := e.is(journal.Seen) && e.Entry.Status == string(journal.Active)
		return e.isTakeover() || (e.is(journal.Taking) || isSeenActive) && goodbye.Time.Sub(e.Time) > moment
	}
	return w.end.Code == Drained && !slices.ContainsFunc(during(s.events, span{w.to.Add(-moment), goodbye.Time}), followsDrain)
}

// seenRelease returns what another host knew of the reason for a release.
func (s *story) seenRelease(e *Event) Reason {
	c, node := e.Entry.Cause, e.Entry.Peer
	if moved := s.moveAfter(e); moved != nil {
		return Reason{Code: Moved, Node: node, Other: moved.Node, User: moved.Entry.User, From: moved.Entry.From}
	}
	switch stops := c.Is(cause.Stopping) || e.is(journal.Left); {
	case c.Is(cause.Expelled), stops && s.isRemovedAround(node, e.Time): // its goodbye can be faster than that news
		return s.removal(node, e.Time)
	case stops:
		return Reason{Code: Stopped, Node: node}
	case c.Is(cause.Silent):
		return Reason{Code: Silence, Node: node}
	case c.Is(cause.Drained):
		return Reason{Code: Drained, Node: node}
	default:
		return Reason{Code: Unknown, Node: node}
	}
}

// moveAfter returns the entry with which the next host has recorded that a release was a move, or nil.
func (s *story) moveAfter(release *Event) *Event {
	var took *Event
	for _, e := range during(s.timeline.events[s.alias], span{release.Time.Add(-moment), release.Time.Add(together)}) {
		switch {
		case e.isTakeover() && took != nil:
			return nil
		case e.isTakeover() && e.Entry.Cause.Node == release.Entry.Peer:
			took = e
		case e.endsMove() && took != nil && took.Node == e.Node:
			return e
		}
	}
	return nil
}

// endsMove reports whether an operator has just moved the service to the host of the event.
func (e *Event) endsMove() bool {
	return e.is(journal.Commanded) && e.Entry.Reason == cause.MoveOrder.End()
}

// loseCrashed drops the watchers that had crashed by a time, also those that start again much later.
func (w *watch) loseCrashed(now time.Time) {
	byLastSign := func(a, b netip.Addr) int { return w.watchers[a].down().from.Compare(w.watchers[b].down().from) }
	for _, watcher := range slices.SortedFunc(maps.Keys(w.watchers), byLastSign) {
		r := w.watchers[watcher]
		if down := r.down(); r.crashed && (down.from.Before(now) || down.to.Equal(now)) {
			w.lose(watcher, down.from, Reason{Code: Unknown, Node: w.node}, false)
			w.mayEndLater = w.mayEndLater || w.to.Equal(down.from) // only the watcher's last sign of life dates it
		}
	}
}

// lose takes that a host no longer sees the tenure. It ends when the last host has lost it.
func (w *watch) lose(watcher netip.Addr, at time.Time, why Reason, unwatched bool) {
	if w.watchers[watcher] == nil || !w.lasts() {
		return
	}
	if delete(w.watchers, watcher); !at.Before(w.until) {
		w.until, w.end, w.unwatched = at, why, unwatched
	}
	if len(w.watchers) == 0 {
		w.to = latest(w.from, w.until)
	}
}
