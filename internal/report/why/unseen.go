package why

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file finds the parts of an outage in which only a daemon, or one path to it, may have been away, and not its
// service. Clients still came to its host then, and nobody saw what they got.

// lastAnswer is how old the last answer for a virtual IP is at least when a host stops waiting for that address.
const lastAnswer = 100 * time.Millisecond

// keptAtMost is how long after the last heartbeat a host can find that the kernel keeps the virtual IPs of a daemon.
const keptAtMost = restartKeeps + 2*time.Second

// isOfDaemon reports whether a reason says only that a daemon no longer worked.
func (r Reason) isOfDaemon() bool { return r.Code == Crashed || r.Code == Stalled || r.Code == Silence }

// mayBeShorter reports whether clients may have been served in the time that counts of an outage: some of it rests
// on a silence or on earlier tests, and not on a failure that a host has seen.
func (s *story) mayBeShorter(o *outage) bool {
	isPresumed := func(r Reason) bool {
		// If the host kept the duty after a part, it may have served in the time that counts.
		lastsToRelease := func(part *lapse) bool {
			return part.from.Equal(r.Time) && (part.to.Equal(o.to) || !s.keepsDuty(r.Node, part.to))
		}
		switch {
		case slices.ContainsFunc(o.unseen, lastsToRelease): // that part does not count
			return false
		case r.isOfDaemon(), r.Code == Unheard: // its host keeps the virtual IP until its lease ends, and no host asks for it meanwhile
			return s.service.IsExclusive()
		}
		return r.problem == string(problem.StillUnreached.Code) || r.problem == string(problem.TestedListenerDown.Code)
	}
	diedAfterTakeover := func(t *tenure) bool { // that takeover can be its last sign of life
		return t != o.next && t.active != nil && o.has(t.active.Time) && t.end.Code == Crashed
	}
	return o.atMost || slices.ContainsFunc(o.reasons, isPresumed) || slices.ContainsFunc(s.tenures, diedAfterTakeover) || s.unrecordedHosts(o) != nil
}

// keepsDuty reports whether a host still had the duty just after a time.
func (s *story) keepsDuty(host netip.Addr, at time.Time) bool {
	return slices.ContainsFunc(s.tenures, func(t *tenure) bool { return t.node == host && t.has(at) && t.to.After(at) })
}

// isUnwatchedBeside reports whether a host with a journal had the service just before or after an outage, and nobody saw what its clients got.
func (s *story) isUnwatchedBeside(t *tenure, o *outage) bool {
	isUnwatchedAt := func(at time.Time) bool {
		has := func(l *lapse) bool { return l.has(at) }
		isStalled := slices.ContainsFunc(t.stalls, func(stall span) bool { return stall.has(at) })
		return t.has(at) && !slices.ContainsFunc(t.lapses, has) && (isStalled || slices.ContainsFunc(s.unwatched(t), has))
	}
	return !t.seen && (isUnwatchedAt(o.from.Add(-moment)) || !o.lasts() && isUnwatchedAt(o.to.Add(moment)))
}

// unseenParts returns those of an outage, each with the reason that began it.
func (s *story) unseenParts(o *outage) (all []*lapse) {
	for i, r := range o.reasons {
		part := span{r.Time, o.to}
		if i+1 < len(o.reasons) {
			part.to = o.reasons[i+1].Time
		}
		silent := part
		switch {
		case s.dutiless && r.Code == Unheard && i > 0 && o.reasons[i-1].Node == r.Node: // it has recovered only when nobody heard it
			continue
		case s.dutiless && (r.isOfDaemon() || r.Code == Unheard):
			part.to = s.nameKeptUntil(r, part)
		case s.isDisputed(r):
			all = append(all, s.disputedParts(r, part)...)
			continue
		case r.Code == Unheard:
			part.to = s.reachedOthersUntil(r, part)
		case r.Code == Unserved: // a host that falls silent does not learn that its tests pass again
			part.to = part.from
		case !r.isOfDaemon():
			continue
		default:
			part.to = s.addressKeptUntil(r.Node, part)
		}
		parts := []span{part}
		for _, passed := range s.timesOfResults(r.Node, silent, results.anyPasses) {
			if passed.touches(part) {
				parts[0] = parts[0].join(passed)
			} else {
				parts = append(parts, passed)
			}
		}
		for _, part := range selected(parts, func(p span) bool { return p.to.After(p.from) }) {
			all = append(all, &lapse{part, r})
		}
	}
	return all
}

// endIfServedAgain ends an outage if the tests of its silent host pass again.
func (o *outage) endIfServedAgain() {
	if n := len(o.unseen) - 1; n >= 0 && o.unseen[n].lasts() && o.unseen[n].from.After(o.from) {
		o.to, o.unseen = o.unseen[n].from, o.unseen[:n]
	}
}

// reachedOthersUntil returns until when a host may have served although another one did not hear it. No two hosts agree on that silence,
// and a third one got the news of its release well before the end, or its heartbeats all the time: only one path was broken.
func (s *story) reachedOthersUntil(r Reason, silent span) time.Time {
	missed := last(s.silencesOf(r.Node, silent), func(m *miss) bool { return m.by == r.Other })
	if missed == nil || s.cuts(r.Node, silent) != nil {
		return silent.from
	}
	for _, e := range during(s.events, span{silent.from, earliest(silent.to.Add(unnoticed), missed.to.Add(-heardLately))}) {
		if e.is(journal.Seen) && e.Entry.Peer == r.Node && e.Node != r.Other && e.Entry.Status == string(journal.Inactive) {
			return earliest(e.Time, silent.to)
		}
	}
	isOfSilent := func(t *tenure) bool { return t.node == r.Node && t.has(silent.from) }
	if t := last(s.tenures, isOfSilent); t != nil && s.wasHeardByThird(missed) {
		return earliest(t.to, silent.to)
	}
	return silent.from
}

// wasHeardByThird reports whether only one host has missed another, although a third candidate would have recorded that, too:
// it ran without a standstill, and saw the takeover. It can fail to record a silence of less than [unnoticed].
func (s *story) wasHeardByThird(m *miss) bool {
	isByOther := func(o *miss) bool { return o.by != m.by }
	all := slices.Concat(s.missesOf(m.node, m.span), s.silencesOf(m.node, m.span))
	if m.lasts() || m.length(s.now) < unnoticed || slices.ContainsFunc(all, isByOther) {
		return false
	}
	return slices.ContainsFunc(during(s.events, m.span), func(e *Event) bool {
		sawTakeover := e.is(journal.Seen) && e.Entry.Peer == m.by && e.Entry.Status == string(journal.Active)
		stoodStill := slices.ContainsFunc(s.standstills[e.Node], func(still standstill) bool { return still.touches(m.span) })
		return sawTakeover && e.Node != m.node && !stoodStill && s.ran(e.Node, span{m.from.Add(-calm), m.to.Add(moment)})
	})
}

// addressKeptUntil returns until when a silent host answered for the virtual IP, as the next host has found.
func (s *story) addressKeptUntil(host netip.Addr, silent span) time.Time {
	isWait := func(e *Event) bool { return e.is(journal.Waited) && e.Entry.Cause.Is(cause.WaitNeighbours) }
	possible := silent.within(span{silent.from, silent.from.Add(keptAtMost)})
	if wait := last(during(s.events, possible), isWait); wait != nil {
		return wait.Time.Add(-lastAnswer)
	}
	lastsAsLong := func(e *Event) bool { return isWait(e) && e.Node != host && silent.isMostlyIn(e.lasted()) }
	if s.ran(host, silent) && slices.ContainsFunc(during(s.events, span{silent.to, silent.to}.widened(heardLately)), lastsAsLong) {
		return silent.to // its daemon has kept the address
	}
	return silent.from
}

// nameKeptUntil returns until when other hosts answered with the address of a silent one: until it counted as dead.
func (s *story) nameKeptUntil(r Reason, silent span) time.Time {
	for _, e := range during(s.events, silent) {
		if e.is(journal.Lost) && e.Entry.Peer == r.Node {
			return e.Time
		}
	}
	for host := range s.runs {
		if host != r.Node && s.ran(host, silent) {
			return earliest(silent.to, silent.from.Add(calm))
		}
	}
	return silent.from
}

// addDoubts notes in an incident of hosts that clients still came to an absent one. Its own journal
// can say that it served them, but a host does not notice that it is cut off.
func (t *timeline) addDoubts(in *Incident, stories []*story) {
	for _, host := range in.absent {
		var aliases, hostless, shared []string
		for _, s := range selected(stories, func(s *story) bool { return s.ledClientsTo(host, in.span) }) {
			if aliases = append(aliases, s.alias); s.dutiless && !s.hasOtherHost(host, in.span) {
				hostless = append(hostless, s.alias)
			} else if s.dutiless {
				shared = append(shared, s.alias)
			}
		}
		isLoss := func(e *Event) bool { return e.is(journal.Lost) && e.Entry.Peer == host }
		lost := last(during(t.events[""], in.span), isLoss)
		if lost != nil && shared != nil {
			in.Again = append(in.Again, fmt.Sprintf("Until %s, DNS on %s still had the address of %s for %s", t.clock(lost.Time), lost.Name, t.name(host), brief(shared)))
		}
		if lost != nil && hostless != nil {
			in.Again = append(in.Again, fmt.Sprintf("From %s on, DNS on %s had no address for %s", t.clock(lost.Time), lost.Name, brief(hostless)))
		}
		if aliases != nil {
			in.Unsure = true
			in.Again = append(in.Again, fmt.Sprintf("Clients of %s that were led to %s meanwhile may not have been served", brief(aliases), t.name(host)))
		}
	}
}

// hadClientsWhileFailing reports whether an event is the failed check of a host to which DNS led the clients of a name until then.
func (s *story) hadClientsWhileFailing(e *Event) bool {
	if !s.dutiless || !e.is(journal.Unhealthy) || e.Time.Sub(e.began()) < moment {
		return false
	}
	c, _ := s.service.Candidate(e.Node)
	wasBetter := func(o roster.Candidate) bool { return o.Priority < catalog.Backup && s.servedAt(o.Address, e.began()) }
	wasSpare := c.Priority == catalog.Backup && slices.ContainsFunc(s.service.Candidates, wasBetter)
	drain, _ := s.commandOn(e.Node, e.Time, cause.DrainOrder)
	return drain == nil && !wasSpare && s.servedAt(e.Node, e.began())
}

// addLateRemoval notes that such a host left DNS only when its check had failed often enough. An outage gets that if it follows.
func (s *story) addLateRemoval(in *Incident, e *Event) {
	if in == nil || in.Out > 0 && e.Time.After(in.from) {
		return
	}
	in.Unsure = in.Unsure || in.Out == 0
	if len(in.Again) < maxReasons {
		in.Again = append(in.Again, fmt.Sprintf("DNS had the address of %s for %s after its last good check. Clients that were led there may not have been served",
			e.Name, exactly(e.Time.Sub(e.began()))))
	}
}

// servedAt reports whether a host served the alias at a time, by its own records.
func (s *story) servedAt(host netip.Addr, at time.Time) bool {
	return slices.ContainsFunc(s.tenures, func(t *tenure) bool {
		return t.node == host && slices.ContainsFunc(t.services(t.lapses), func(by service) bool { return by.has(at) })
	})
}

// addHiddenNames notes that the DNS server of a host that was cut off lacked the services of the others.
func (t *timeline) addHiddenNames(in *Incident, host netip.Addr, stories []*story) {
	if !slices.ContainsFunc(t.records[availability.OfResolver(host)], func(r *record) bool { return !r.withdrawn && r.touches(in.span) }) {
		return
	}
	lost := map[netip.Addr]time.Time{} // hosts that ran on
	for _, e := range during(t.events[""], in.span) {
		if e.Node == host && e.is(journal.Lost) && t.ran(e.Entry.Peer, span{e.Time, e.Time}) {
			lost[e.Entry.Peer] = e.Time
		}
	}
	if len(lost) == 0 {
		return
	}
	var hidden []string
	since := forever
	for _, s := range stories {
		if at, isHidden := s.hiddenAt(lost, in.span); isHidden {
			hidden, since = append(hidden, s.alias), earliest(since, at)
		}
	}
	if hidden != nil {
		in.Unsure = true
		in.Again = append(in.Again, fmt.Sprintf("From %s on, clients that asked the DNS of %s may have got no address for %s", t.clock(since), t.name(host), brief(hidden)))
	}
}

// hiddenAt returns when the last of the hosts was lost that had the alias in a span, if all were.
func (s *story) hiddenAt(lost map[netip.Addr]time.Time, when span) (at time.Time, all bool) {
	for _, t := range selected(s.tenures, func(t *tenure) bool { return t.touches(when) }) {
		if lost[t.node].IsZero() {
			return at, false
		}
		at = latest(at, lost[t.node])
	}
	return at, !at.IsZero()
}

// ledClientsTo reports whether a host served the alias when it became absent, and no other one took
// its clients. A name keeps the address of a silent host for a while.
func (s *story) ledClientsTo(host netip.Addr, absent span) bool {
	if !s.servedAt(host, absent.from) {
		return false
	}
	if hasOthers := s.hasOtherHost(host, absent); !s.dutiless || !hasOthers {
		return !hasOthers
	}
	drain, _ := s.commandOn(host, absent.from, cause.DrainOrder)
	return drain == nil && absent.from.Add(calm).After(s.asked)
}

// hasOtherHost reports whether any other host had the alias in a span.
func (s *story) hasOtherHost(host netip.Addr, when span) bool {
	return slices.ContainsFunc(s.tenures, func(t *tenure) bool { return t.node != host && t.touches(when) })
}

// cachedFor returns for how long after a takeover clients can still have gone to the host that failed: DNS had led them to its own address.
func (s *story) cachedFor(o *outage) time.Duration {
	failed, _ := s.service.Candidate(o.reasons[0].Node)
	if s.dutiless || o.next == nil || o.next.node == failed.Address || !slices.Contains(failed.Addresses, failed.Address) {
		return 0
	}
	return failed.TTL
}

// certain returns for how long no host has served during an outage, as far as that is known.
func (o *outage) certain(now time.Time) time.Duration {
	length := o.length(now)
	for _, part := range o.unseen {
		length -= part.length(now)
	}
	return length
}

// unseenTexts returns why parts of an outage do not count: one sentence for the parts of each reason.
func (s *story) unseenTexts(o *outage) (all []string) {
	var sum time.Duration
	for i, part := range o.unseen {
		sum += part.length(s.now)
		if i+1 == len(o.unseen) || part.why.isUnwitnessed || !o.unseen[i+1].why.isLike(part.why) {
			all, sum = append(all, s.unseenText(part.why, sum)), 0
		}
	}
	return all
}

func (s *story) unseenText(why Reason, length time.Duration) string {
	if why.isUnwitnessed {
		return fmt.Sprintf("For %s of this time, %s may have served clients: only hosts that were cut off themselves have missed it", exactly(length), s.name(why.Node))
	}
	if s.isDisputed(why) {
		return s.disputeText(why, length)
	}
	text := "For %s of this time, %s still had the virtual IP, and may have served clients"
	if s.dutiless {
		text = "For %s of this time, DNS still had the address of %s, which may have served clients"
	} else if why.Code == Unheard {
		text = "For %s of this time, %s still reached other hosts, and may have served clients"
	}
	return fmt.Sprintf(text, exactly(length), s.name(why.Node))
}
