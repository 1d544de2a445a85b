package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file has what client checks add to a story.

// testedRecords returns what they have found at hosts whose journals are missing, as their testers have
// recorded it. Each record ends with its tenure at the latest.
func (s *story) testedRecords() (all []*record) {
	latestOf := map[netip.Addr]*record{} // by tester
	tenureOf := map[*record]*tenure{}
	for _, e := range selected(s.events, func(e *Event) bool { return e.is(journal.Tested) }) {
		if before := latestOf[e.Node]; before != nil && before.event.Node == e.Entry.Peer {
			pollsEnded := e.Entry.Status == "" && e.Entry.Unnoticed > 0 // and no test has succeeded
			if !pollsEnded || !s.endsWithPolls(tenureOf[before], e.began()) {
				before.to = earliest(before.to, latest(before.from, e.began()))
			}
		}
		t := last(s.tenures, func(t *tenure) bool { return t.seen && t.node == e.Entry.Peer && t.has(e.Time) })
		if t == nil || e.Entry.Status == "" {
			continue
		}
		r := &record{
			span:    span{e.began(), earliest(t.to, latest(e.Time, e.run.to))},
			subject: availability.OfService(s.alias),
			state:   availability.ParseState(e.Entry.Status),
			event:   s.asEventOfActive(e),
		}
		latestOf[e.Node], tenureOf[r], all = r, t, append(all, r)
	}
	return all
}

// endsWithPolls reports whether a host was lost when its polls ended. If none takes over, its tenure lasts until gossip finds it dead.
func (s *story) endsWithPolls(t *tenure, lastPoll time.Time) bool {
	return t.to.Sub(lastPoll) <= availability.HandOver || s.lastsUnanswered(t) && s.now.Sub(lastPoll) <= calm
}

// asEventOfActive returns the event of a tester as the active host would have recorded it.
func (s *story) asEventOfActive(tested *Event) *Event {
	row := problem.PartlyUnreached
	if availability.ParseState(tested.Entry.Status) == availability.Down {
		row = problem.Unreached
	}
	active := tested.Entry.Peer
	words := row.With(problem.Tests{Alias: s.alias, Detail: tested.Entry.Error}).Words(s.name(active), s.name(tested.Node))
	e := *tested
	e.Node, e.Name = active, s.name(active)
	e.Entry.Cause, e.Entry.Why = cause.Cause{Code: string(row.Code)}, words.Text()
	e.Entry.Peers = []netip.Addr{tested.Node}
	return &e
}

// firstTest is how long after a failed health check the result of a client check can arrive.
const firstTest = 2 * time.Second

// excuseChecks ends the lapses of a failed health check for the times in which testers got the service.
func (s *story) excuseChecks() {
	for _, r := range s.serviceRecords() {
		if !r.hasCause(problem.ReachedAnyway.Code) {
			continue
		}
		reached := r.span
		isNotice := func(e *Event) bool { return e.Node == r.event.Node && e.is(journal.Unhealthy) }
		if e := last(during(s.events, span{r.from, r.from}.widened(firstTest)), isNotice); e != nil { // no test has failed
			reached.from = earliest(reached.from, e.began())
		}
		reached.to = reached.to.Add(lookDelay)
		for _, t := range selected(s.tenures, func(t *tenure) bool { return t.node == r.event.Node }) {
			t.lapses = withoutFailedChecks(t.lapses, reached)
		}
	}
}

// addEarlyService lets a tenure begin when testers got the service from its host, if that was before the end of the takeover.
func (s *story) addEarlyService() {
	for _, r := range selected(s.serviceRecords(), func(r *record) bool { return r.hasCause(problem.ReachedEarly.Code) }) {
		hasRecord := func(t *tenure) bool { return t.node == r.event.Node && span{t.began(), t.to}.has(r.event.Time) }
		if t := last(s.tenures, hasRecord); t != nil {
			t.from = earliest(t.from, latest(r.from, t.began()))
		}
	}
}

// failuresBehind returns why a host that served its testers did not finish its takeover.
func (t *timeline) failuresBehind(r *record) (all []Reason) {
	if !r.hasCause(problem.ReachedEarly.Code) {
		return nil
	}
	for _, e := range during(t.events[r.subject.Name], r.widened(lookDelay)) {
		if e.Node == r.event.Node && e.isFailure() {
			all = append(all, failureOf(e))
		}
	}
	return all
}

// endsUntested reports whether an outage has ended only because no tester was left to confirm it.
func (s *story) endsUntested(o *outage) bool {
	return slices.ContainsFunc(s.serviceRecords(), func(r *record) bool { return r.hasCause(problem.Untested.Code) && r.from.Equal(o.to) })
}

// withoutFailedChecks returns lapses without the parts of those of health checks that lie in a time.
func withoutFailedChecks(lapses []*lapse, when span) (rest []*lapse) {
	for _, l := range lapses {
		if l.why.Code != CheckFailed && l.why.Code != CheckChanged || !l.touches(when) {
			rest = append(rest, l)
			continue
		}
		for _, part := range []span{{l.from, when.from}, {when.to, l.to}} {
			if part.to.After(part.from) {
				rest = append(rest, &lapse{part, l.why})
			}
		}
	}
	return rest
}

// wasOnlyFeared reports whether a host has recorded a harm by the tests at an earlier host or daemon,
// or by those during an outage that has just ended, and the first test after that has succeeded.
func (s *story) wasOnlyFeared(r *record) bool {
	own := s.recordsOn(r.event.Node)
	endsAtIt := func(before *record) bool { return before.state == availability.Down && before.to.Equal(r.from) }
	isEcho := r.hasCause(problem.PartlyUnreached.Code) && r.length(s.now) < firstTest && slices.ContainsFunc(own, endsAtIt)
	if !isEcho && !r.hasCause(problem.StillUnreached.Code) {
		return false
	}
	return slices.ContainsFunc(own, func(next *record) bool {
		return next.state == availability.Up && next.from.Equal(r.to)
	})
}
