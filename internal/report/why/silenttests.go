package why

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
)

// This file reads what testers have found while they did not hear the active host.

// result returns that of an event [journal.TestedSilent].
func (e *Event) result() availability.State { return availability.ParseState(e.Entry.Status) }

func (t *timeline) silentTestText(e *Event) string {
	text := "does not hear " + t.name(e.Entry.Peer) + ", and the client-check "
	switch e.result() {
	case availability.Up:
		return text + "passes"
	case availability.Down:
		return with(text+"fails", e.Entry.Error)
	}
	return ""
}

// silentTest is a success or a failure, with the time in which it was the result of its tester.
type silentTest struct {
	span
	event *Event
}

// findSilentTests notes those among the events of one host. A result ends with the next one, or with its daemon.
func (t *timeline) findSilentTests(events []*Event) {
	inForce := map[string]*silentTest{}
	for _, e := range selected(events, func(e *Event) bool { return e.is(journal.TestedSilent) }) {
		alias, test := e.Entry.Alias, &silentTest{span{e.began(), latest(e.Time, e.run.to)}, e}
		if before := inForce[alias]; before != nil && before.event.run == e.run {
			test.from = latest(test.from, before.from) // tests overlap
			before.to = test.from
		}
		if inForce[alias] = test; e.result() != availability.Unknown {
			t.silentTests[alias] = append(t.silentTests[alias], test)
		}
	}
}

// testsOfSilent returns the successes and failures that testers have recorded of a silent host in a span.
func (s *story) testsOfSilent(host netip.Addr, when span) []*Event {
	return selected(during(s.timeline.events[s.alias], when), func(e *Event) bool {
		return e.is(journal.TestedSilent) && e.Entry.Peer == host && e.result() != availability.Unknown
	})
}

// resultChange is the beginning or the end of a tester's result.
type resultChange struct {
	at     time.Time
	tester netip.Addr
	result availability.State
}

// resultChanges returns those during the silence of a host, the oldest first.
func (s *story) resultChanges(host netip.Addr, silent span) (all []resultChange) {
	inSilence := func(at time.Time) time.Time {
		if at.Sub(silent.from) < moment { // the last poll and the last heartbeat differ a little
			return silent.from
		}
		return at
	}
	for _, test := range s.silentTests[s.alias] {
		e, from, to := test.event, inSilence(test.from), inSilence(test.to)
		if e.Entry.Peer == host && !e.Time.After(silent.to) && to.After(from) {
			all = append(all, resultChange{from, e.Node, e.result()}, resultChange{to, e.Node, availability.Unknown})
		}
	}
	slices.SortStableFunc(all, func(a, b resultChange) int { return a.at.Compare(b.at) })
	return all
}

// results has the result of each tester.
type results map[netip.Addr]availability.State

func (r results) count(result availability.State) int {
	return len(selected(slices.Collect(maps.Values(r)), func(s availability.State) bool { return s == result }))
}

func (r results) anyPasses() bool { return r.count(availability.Up) > 0 }

// allFail needs two testers: the failure of a single one can be its own fault.
func (r results) allFail() bool { return r.count(availability.Down) > 1 && !r.anyPasses() }

// timesOfResults returns the parts of a host's silence in which the results of its testers met a condition.
func (s *story) timesOfResults(host netip.Addr, silent span, meet func(results) bool) (all []span) {
	known, wasMet := results{}, false
	for _, change := range s.resultChanges(host, silent) {
		known[change.tester] = change.result
		isMet := meet(known)
		switch {
		case isMet && !wasMet:
			all = append(all, span{change.at, silent.to})
		case wasMet && !isMet:
			all[len(all)-1].to = earliest(change.at, silent.to)
		}
		wasMet = isMet
	}
	return selected(all, func(part span) bool { return part.to.After(part.from) })
}
