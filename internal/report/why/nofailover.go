package why

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file finds why the other hosts did not serve during an outage.

// The waits that have a sentence of their own. A host records a wait only when it is over, so
// hindrances finds them in the other entries of its journal, too.
var (
	waitOrder  = Code(cause.WaitOrder.Code)
	waitHealth = Code(cause.WaitHealth.Code)
	waitLease  = Code(cause.WaitLease.Code)
	waitData   = Code(cause.WaitData.Code)
)

// isStranded reports whether no failover ended an outage in the usual time: it lasts, a failed
// host has recovered, or the next host could not serve at first. Only then do the other hosts matter.
func (s *story) isStranded(o *outage, delays []Reason) bool {
	if s.endsInCrashLoop(o) {
		return true
	}
	wantsFailover := slices.ContainsFunc(during(s.timeline.events[s.alias], o.span), (*Event).isFailure)
	if o.reasons[0].Code == Unserved && !wantsFailover && !s.dutiless { // the host passed its check, so no other one was to take over
		return false
	}
	if o.next == nil || o.next.node == o.reasons[0].Node || o.hasFailedCheckOn(o.next.node) || s.dutiless || s.endsWithReturn(o) {
		return true
	}
	absence, _ := s.absenceOf(o.next.node, o, s.middle(o))
	return absence != "" || s.wasHeldDuring(o.next.node, o) || s.hasCutAt(o.next.node, s.middle(o)) || slices.ContainsFunc(delays, func(r Reason) bool {
		return r.Code == waitOrder || r.Code == waitHealth || r.Code == Code(cause.WaitObstacle.Code)
	})
}

// endsWithReturn reports whether a long outage of an exclusive service has ended with a takeover just after the daemon
// of a candidate had started. The next host can have needed its vote, or its data.
func (s *story) endsWithReturn(o *outage) bool {
	justBefore := span{o.next.began().Add(-slowTakeover), o.next.began()}
	return s.service.IsExclusive() && o.length(s.now) > 2*slowTakeover && slices.ContainsFunc(s.service.Candidates, func(c roster.Candidate) bool {
		absence, _ := s.absenceOf(c.Address, o, s.middle(o))
		return absence != "" && s.startedIn(c.Address, justBefore)
	})
}

// awaitedRepair reports whether the check of the host that has ended an outage failed during it. A restart loses the record of that wait.
func (s *story) awaitedRepair(o *outage) bool {
	return o.next != nil && o.reasons[0].Code != Unserved && s.failedCheckOn(o.next.node, s.middle(o)) != nil
}

// mayHaveAwaitedHost reports whether a long outage can have waited for a host that is able to serve, although no journal
// has that wait: takeovers have failed, or the journal of the next host is missing.
func (s *story) mayHaveAwaitedHost(o *outage) bool {
	first := o.reasons[0]
	if o.length(s.now) < calm || first.Code == Unserved {
		return false
	}
	lacksWait := o.next != nil && o.next.seen && (words[first.Code].fault || first.couldNotServe)
	return lacksWait || slices.ContainsFunc(during(s.timeline.events[s.alias], o.span), (*Event).isFailure)
}

// wasHeldDuring reports whether an order that has ended since has kept a host from ending an outage.
func (s *story) wasHeldDuring(host netip.Addr, o *outage) bool {
	order, lasted := s.orderOn(host, s.middle(o))
	return order != "" && !lasted.lasts()
}

// endsInCrashLoop reports whether the last host of an outage had so many deaths of units that any ready standby would have got the service.
func (s *story) endsInCrashLoop(o *outage) bool {
	host := o.reasons[len(o.reasons)-1].Node
	isDeath := func(e *Event) bool { return e.Node == host && isOneOf(e.Entry.Cause, cause.UnitDied, cause.UnitDies) }
	wasReplaced := o.next != nil && o.next.node != host && !s.wasHeldDuring(o.next.node, o)
	return !wasReplaced && len(selected(during(s.timeline.events[s.alias], o.span), isDeath)) >= failover.MaxDeaths
}

// middle returns the moment at which the hosts are judged. At both ends of an outage, they change.
func (s *story) middle(o *outage) time.Time { return o.from.Add(o.length(s.now) / 2) }

// addHindrances adds them to an incident. A host notes a wait only since it has heard of the failure,
// so the wait gets the time of its hindrance, which is measured in the same way for each host.
func (s *story) addHindrances(in *Incident, o *outage) {
	for _, h := range s.hindrances(o) {
		if i := slices.IndexFunc(in.Reasons, h.isLike); i >= 0 && h.Seconds > in.Reasons[i].Seconds {
			in.Reasons[i].Time, in.Reasons[i].Seconds, in.Reasons[i].errors = h.Time, h.Seconds, h.errors
		}
		s.because(in, h)
	}
}

// hindrances returns why each host that has not caused an outage did not serve.
func (s *story) hindrances(o *outage) (all []Reason) {
	at := s.middle(o)
	for _, c := range s.service.Candidates {
		absence, since := s.absenceOf(c.Address, o, at)
		failedOnlyLater := absence != "" && since.Before(o.from) && !o.until(at).isCausedBy(c.Address)
		if o.isCausedBy(c.Address) && !failedOnlyLater || c.Reserved {
			continue
		}
		add := func(code Code, when span, detail string) {
			when = when.within(o.span)
			all = append(all, Reason{Code: code, Time: when.from, Node: c.Address, Seconds: when.length(s.now).Seconds(), Detail: detail})
		}
		hadLeftName := s.dutiless && absence == StandbySilent && s.failedCheckOn(c.Address, at) != nil // on either side of a split
		if absence != "" && !hadLeftName {
			all = append(all, Reason{Code: absence, Time: latest(since, o.from), Node: c.Address})
			continue
		}
		if order, when := s.orderOn(c.Address, at); order != "" {
			add(waitOrder, when, order)
		}
		if e := s.failedCheckOn(c.Address, at); e != nil {
			add(waitHealth, span{e.Time, s.nextOn(c.Address, at, isHealth)}, e.Entry.Error)
			wait := &all[len(all)-1]
			wait.errors = s.errorsDuring(e, wait.extent())
		}
	}
	return all
}

// absentReplicas returns the other hosts that were away while the commits of a primary waited, unless a known reason names them.
func (s *story) absentReplicas(o *outage, known []Reason) (all []Reason) {
	told := &outage{reasons: known}
	ends := map[Code]Code{StandbyStopped: Stopped, StandbyKilled: Crashed, StandbySilent: Silence}
	for _, r := range selected(o.reasons, Reason.awaitsReplicas) {
		waiting := &outage{span: r.extent().within(o.span), reasons: []Reason{r}}
		for _, c := range s.service.Candidates {
			if absence, _ := s.absenceOf(c.Address, waiting, s.middle(waiting)); absence != "" && !told.isCausedBy(c.Address) {
				all = append(all, Reason{Code: Meanwhile, Time: r.Time, Node: c.Address, Detail: s.short(Reason{Code: ends[absence], Node: c.Address})})
			}
		}
	}
	return all
}

// until returns the part of an outage before a time.
func (o *outage) until(at time.Time) *outage {
	return &outage{span: span{o.from, at}, reasons: selected(o.reasons, func(r Reason) bool { return !r.Time.After(at) })}
}

func (o *outage) isCausedBy(host netip.Addr) bool {
	return slices.ContainsFunc(o.reasons, func(r Reason) bool { return r.Node == host || slices.Contains(r.Hosts, host) })
}

// hasFailedCheckOn reports whether the failed check of a host is among the reasons, which then have its errors.
func (o *outage) hasFailedCheckOn(host netip.Addr) bool {
	return slices.ContainsFunc(o.reasons, func(r Reason) bool {
		return r.Node == host && (r.Code == CheckFailed || r.Code == CheckChanged)
	})
}

// heldBack returns that a failed host kept the service on purpose, if one did.
func (s *story) heldBack(o *outage) []Reason {
	e := last(during(s.events, o.span), func(e *Event) bool {
		return e.is(journal.Attention) && e.Entry.Cause.Is(cause.Circling) && o.isCausedBy(e.Node)
	})
	if e == nil {
		return nil
	}
	held := span{e.Time, o.to}.length(s.now)
	if longest, err := time.ParseDuration(e.Entry.Cause.Detail); err == nil {
		held = min(held, longest)
	}
	return []Reason{{Code: HeldBack, Time: e.Time, Node: e.Node, Seconds: held.Seconds()}}
}

// lastOn returns the latest event up to a time that a host has recorded, and of which something is true.
func (s *story) lastOn(host netip.Addr, at time.Time, is func(*Event) bool) *Event {
	return last(during(s.events, span{to: at}), func(e *Event) bool { return e.Node == host && is(e) })
}

// nextOn returns when a host has recorded the next event after a time of which something is true, or forever.
func (s *story) nextOn(host netip.Addr, at time.Time, is func(*Event) bool) time.Time {
	for _, e := range during(s.events, span{at.Add(1), forever}) {
		if e.Node == host && is(e) {
			return e.Time
		}
	}
	return forever
}

// absenceOf returns how a host was away at a time of an outage, or "", and since when. Its own
// journal counts before what others have seen, and the failed host may have been cut off.
func (s *story) absenceOf(host netip.Addr, o *outage, at time.Time) (_ Code, since time.Time) {
	if run := last(s.runs[host], func(r *run) bool { return !r.from.After(at) }); run != nil {
		switch {
		case run.has(at): // it can have been cut off alone, or paused, for most of that time
			cuts := s.cuts(host, span{at, at})
			if cuts != nil && cuts[0].within(o.span).length(s.now) > o.length(s.now)/2 && !s.hadCompany(cuts[0]) {
				return StandbySilent, cuts[0].from
			}
		case run.stop != nil:
			return StandbyStopped, run.to
		case s.crashTime(host, run).Before(at):
			return StandbyKilled, s.crashTime(host, run)
		}
		return "", since
	}
	news := last(during(s.events, span{to: at}), func(e *Event) bool {
		return e.Entry.Peer == host && e.is(journal.Lost, journal.Left, journal.Joined, journal.Removed)
	})
	switch {
	case news == nil:
	case news.is(journal.Left):
		return StandbyStopped, news.Time
	case s.isHeardByAny(host, at), s.wentDeaf(news.Node, news.began()):
	case news.is(journal.Lost) && (news.Time.Before(o.from) || news.Node != o.reasons[0].Node):
		return StandbySilent, news.Time
	}
	return "", since
}

// isHeardByAny reports whether a daemon that had met a host did not miss it at a time. Then that host was not away.
func (s *story) isHeardByAny(host netip.Addr, at time.Time) bool {
	noticing := span{at, at.Add(estimateLags)}
	news := map[netip.Addr]*Event{} // the latest one of each witness
	for _, e := range during(s.events, span{to: at}) {
		if e.Entry.Peer == host && e.is(journal.Joined, journal.Lost, journal.Left) {
			news[e.Node] = e
		}
	}
	for _, m := range s.missesOf(host, noticing) {
		delete(news, m.by)
	}
	for _, e := range news {
		if e.is(journal.Joined) && e.run.has(noticing.to) && noticing.to.Before(s.now) {
			return true
		}
	}
	return false
}

// orderOn returns the order that kept a host from taking over at a time, such as "drained by alice",
// or "", and how long it lasted.
func (s *story) orderOn(host netip.Addr, at time.Time) (string, span) {
	for _, order := range []struct {
		kind cause.Order
		word string
	}{{cause.DrainOrder, "drained"}, {cause.FreezeOrder, "frozen"}, {cause.PauseOrder, "paused"}} {
		if order.kind == cause.DrainOrder && s.service.Follows() {
			continue // it holds nothing back
		}
		if e, lasted := s.commandOn(host, at, order.kind); e != nil {
			return order.word + " by " + cmp.Or(e.Entry.User, "an operator"), lasted
		}
	}
	return "", span{}
}

// commandOn returns the command of a kind that was in force on a host at a time, or nil, and how long it lasted.
func (s *story) commandOn(host netip.Addr, at time.Time, order cause.Order) (_ *Event, lasted span) {
	isCommand := func(e *Event) bool { return e.isCommand(order) }
	e := s.lastOn(host, at, isCommand)
	if e == nil || e.Entry.CommandKind() != order {
		return nil, span{}
	}
	lasted = span{e.Time, earliest(s.nextOn(host, at, isCommand), e.expiry())}
	if !lasted.has(at) {
		return nil, span{}
	}
	return e, lasted
}

// isCommand reports whether an operator has given an order of a kind, or has ended one.
func (e *Event) isCommand(order cause.Order) bool {
	kind := e.Entry.CommandKind()
	return e.is(journal.Commanded) && e.Entry.Error == "" && (kind == order || string(kind) == order.End())
}

// expiry returns when the order of an event ends by itself, or forever.
func (e *Event) expiry() time.Time {
	if e.Entry.Seconds == 0 {
		return forever
	}
	return e.Time.Add(seconds(e.Entry.Seconds))
}

func isHealth(e *Event) bool { return e.is(journal.Healthy, journal.Unhealthy) }

// failedCheckOn returns the failure of the check that lasted on a host at a time, or nil.
func (s *story) failedCheckOn(host netip.Addr, at time.Time) *Event {
	return failedCheckIn(s.events, host, at)
}

// failedCheckIn is [story.failedCheckOn] for the events of a service.
func failedCheckIn(events []*Event, host netip.Addr, at time.Time) *Event {
	ofDaemon := selected(during(events, span{to: at}), func(e *Event) bool { // the first result of the next one has no entry if it passes
		return e.Node == host && (isHealth(e) || e.is(journal.StillUnhealthy)) && (e.run.has(at) || e.run.back.After(at))
	})
	switch e := last(ofDaemon, isHealth); {
	case e != nil && e.is(journal.Unhealthy):
		return e
	case e == nil && len(ofDaemon) > 0: // it has never passed
		return ofDaemon[0]
	}
	return nil
}

// detailed returns the delays of an outage with what other entries say about them: the error of the
// check that a host waited for, or of the host whose data it needed, and the first error of the cloud.
func (s *story) detailed(o *outage, delays []Reason) []Reason {
	for i, r := range delays {
		switch {
		case r.Code == waitHealth:
			hasFailed := s.addErrorsOf(r.Node, &delays[i])
			delays[i].isRecovery = !hasFailed || o.isCausedBy(r.Node)
		case r.Code == waitData && !o.hasFailedCheckOn(r.Other):
			s.addErrorsOf(r.Other, &delays[i])
		}
	}
	for _, e := range during(s.events, o.span) {
		if e.is(journal.Declined) {
			delays = append(delays, Reason{Code: CloudDeclined, Time: e.Time, Node: e.Node, Detail: e.Entry.Error})
		}
	}
	return delays
}

// addErrorsOf adds the errors of a host's health check to a wait. It reports whether the check was failing halfway through the wait.
func (s *story) addErrorsOf(host netip.Addr, wait *Reason) bool {
	failed := s.failedCheckOn(host, wait.Time.Add(seconds(wait.Seconds/2)))
	if failed != nil {
		wait.errors = s.errorsDuring(failed, wait.extent())
		wait.Detail = wait.errors.longest()
	}
	return failed != nil
}

// wayOut returns how to end an outage that lasts because of a reason, or "".
func (s *story) wayOut(r Reason) string {
	c, _ := s.service.Candidate(r.Node)
	switch _, hasStandby := s.service.Standby(); {
	case r.Code == HeldBack && hasStandby:
		return s.fill("To fail over now: mrkmctl move {alias}", r, s.alias)
	case r.Code != waitOrder || s.failedCheckOn(r.Node, s.now) != nil:
	case c.IsAlive() && c.AllDrained:
		return s.fill("To end that drain, run on {node}: mrkmctl undrain", r, s.alias)
	case c.IsAlive() && c.Drained:
		return s.fill("To end that drain, run on {node}: mrkmctl undrain {alias}", r, s.alias)
	}
	return ""
}
