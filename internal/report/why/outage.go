package why

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file finds the times in which no host served an alias, and those in which two did.

// service is a time in which a host served clients, with what ended it.
type service struct {
	span
	by  *tenure
	end Reason
	// lapses are those that followed each other from its end on. The first one has that end.
	lapses []*lapse
}

// moment is too short for a lapse to explain an outage that outlasts it.
const moment = time.Second

// reasonsUntil returns why the host served nobody from the end of a service until a time. Each reason
// stands only for as long as its lapse has lasted. One that was over in a moment, while another lapse
// went on, is a coincidence: the events have it.
func (by service) reasonsUntil(end time.Time) []Reason {
	first := by.end
	first.Time = by.to
	end = earliest(end, by.by.to)
	if len(by.lapses) > 0 {
		first.until = earliest(by.lapses[0].to, end)
	}
	all := []Reason{first}
	for i := 1; i < len(by.lapses); i++ {
		explained, l := by.lapses[i-1].to, by.lapses[i]
		if earliest(l.to, end).Sub(explained) < moment {
			continue
		}
		why := l.why
		why.until = earliest(l.to, end)
		if why.Time = explained; explained.Sub(by.to) < moment {
			why.Time, all = by.to, nil
		}
		if !slices.ContainsFunc(all, why.isLike) {
			all = append(all, why)
		}
	}
	return all
}

// services returns the tenure without some of its lapses.
func (t *tenure) services(lapses []*lapse) (all []service) {
	lapses = slices.SortedStableFunc(slices.Values(lapses), func(a, b *lapse) int { return a.from.Compare(b.from) })
	from := t.from
	for _, l := range lapses {
		if !l.to.After(from) || l.from.After(t.to) || from.After(t.to) || from.Equal(forever) {
			continue
		}
		if !l.from.Before(from) || from.Equal(t.from) {
			all = append(all, service{span{from, latest(from, l.from)}, t, l.why, nil})
		}
		ended := &all[len(all)-1]
		ended.lapses = append(ended.lapses, l)
		from = l.to
	}
	if from.Before(t.to) || from.Equal(t.from) && !from.Equal(forever) {
		all = append(all, service{span{from, latest(from, t.to)}, t, t.ending(), nil})
	}
	return all
}

// outage is a time in which no host served the alias.
type outage struct {
	span
	reasons []Reason // what ended the service of the last host, and of those that failed at once after it
	next    *tenure  // which ended it; nil: it lasts
	unsure  bool     // a host may have served unseen
	atMost  bool     // it may have begun later, or ended earlier
	unseen  []*lapse // the parts in which that is so
	// outlastsWatch reports that it ends only because nobody has seen the rest: see [story.splitAtIsolation].
	outlastsWatch bool
	// continues is set in that rest, to the part that was seen.
	continues *outage
}

// noticeable is longer than a planned move takes.
const noticeable = time.Second / 2

// isNoticeable reports whether clients notice the outage.
func (o *outage) isNoticeable(now time.Time) bool {
	if words[o.reasons[0].Code].fault {
		return o.length(now) >= 50*time.Millisecond
	}
	return o.length(now) >= noticeable
}

// goesOnWith reports whether the next outage can be a part of this one. A planned move is part of none.
func (o *outage) goesOnWith(next *outage, now time.Time) bool {
	return o.isNoticeable(now) && next.isNoticeable(now) && o.unsure == next.unsure
}

// outages returns them, the oldest first.
func (s *story) outages() []*outage {
	all, horizon := s.gapsInService(), s.horizon()
	for _, o := range all {
		if !o.from.After(horizon) && o.to.After(horizon) { // it has lasted since then at least
			o.from, o.reasons = horizon, []Reason{{Code: Unknown, Time: horizon}}
			o.atMost = false
		}
		o.unseen = s.withDisputes(o, s.withUnwitnessed(o, s.unseenParts(o)))
		o.endIfServedAgain()
		o.reasons = append(o.reasons[:1], selected(o.reasons[1:], s.addsCause)...)
		o.unsure = o.unsure || o.unseen != nil && o.certain(s.now) <= 0 || s.isOnlyOwnView(o) || s.isInUndecidedCut(o)
		o.atMost = o.atMost || s.hasUndecidedCut(o)
	}
	if o := last(all, (*outage).lasts); o != nil {
		wasSure := !o.unsure
		s.bringUpToDate(o)
		if wasSure && o.unsure {
			all = slices.Concat(all[:len(all)-1], s.splitAtIsolation(o))
		}
	}
	return selected(all, func(o *outage) bool { return o.isNoticeable(s.now) && o.to.After(horizon) })
}

// addsCause reports whether a later reason of an outage says why a host did not serve. The wait until a new
// host has proved itself only dates the end. An unknown cause would hide what else the journal of its host has.
func (s *story) addsCause(r Reason) bool {
	saysNothing := r.Code == Unknown && s.hasJournal(r.Node, r.Time)
	return !saysNothing && r.problem != string(problem.UnitsUnproven.Code)
}

// gapsInService returns the times between those in which a host served clients, and the time after the last one.
func (s *story) gapsInService() (all []*outage) {
	var services []service
	for _, t := range s.tenures {
		services = append(services, t.services(t.lapses)...)
	}
	if len(services) == 0 {
		return s.neverServed()
	}
	slices.SortStableFunc(services, func(a, b service) int { return a.from.Compare(b.from) })
	before := services[0]
	for _, next := range append(services[1:], service{span: span{forever, forever}}) {
		if next.from.After(before.to) {
			all = s.addOutage(all, before, next)
		}
		if !next.to.Before(before.to) {
			before = next
		}
	}
	return all
}

// neverServed returns the outage of an alias that no journal has in service, if a host finds it down.
func (s *story) neverServed() []*outage {
	r := s.lastingRecord((*record).isDown)
	if o := s.lossOfAllHosts(); r == nil && o != nil {
		return []*outage{o}
	} else if r == nil {
		return nil
	}
	return []*outage{{span: r.span, reasons: []Reason{{Code: Unknown, Time: r.from, isNeverServed: true}}}}
}

// bringUpToDate corrects an outage whose end no journal has. One that it ends at its beginning is none.
func (s *story) bringUpToDate(o *outage) {
	hasHost := slices.ContainsFunc(s.service.Candidates, func(c roster.Candidate) bool {
		mayBeDead := func(t *tenure) bool { return t.node == c.Address && s.lastsUnanswered(t) } // the table has it for seconds more
		return c.Serves() && !slices.ContainsFunc(s.tenures, mayBeDead)
	})
	isHarmed := s.lastingRecord((*record).isHarm) != nil || s.isUndelivered()
	isUnknown := s.isStateUnknown || s.lastingRecord((*record).isUnknown) != nil
	switch removal := s.removedFromLast(); {
	case removal != nil && o.reasons[0].Code != AliasRemoved:
		o.to = removal.Time
		o.reasons = selected(o.reasons, func(r Reason) bool { return r.Code != AliasRemoved }) // that has ended it
	case s.isGone():
		o.to = o.from
	case hasHost && !isHarmed && o.next == nil: // a journal that is missing has the rest
		o.to = s.recordedEnd(o)
	case isUnknown && (len(s.runs) == 1 || !s.isKnownDown()):
		o.unsure = true
	case isUnknown: // a host that they do not hear may serve
		o.atMost = true
	}
}

// recordedEnd returns until when the host that began an outage has recorded the service as down, or a takeover had not even begun; else that beginning.
func (s *story) recordedEnd(o *outage) time.Time {
	end := o.from
	if t := last(s.tenures, func(t *tenure) bool { return t.took != nil && t.active == nil && t.lasts() }); t != nil {
		end = latest(end, t.took.Time)
	}
	for _, r := range s.recordsOn(o.reasons[0].Node) {
		if r.state == availability.Down && !r.lasts() && r.widened(lookDelay).has(end) {
			end = latest(end, r.to)
		}
	}
	return end
}

// addOutage adds the gap between two services. If one host fails right after the other, that is one outage.
func (s *story) addOutage(all []*outage, before, next service) []*outage {
	o := &outage{span: span{before.to, next.from}, reasons: before.reasonsUntil(earliest(next.from, s.now)), next: next.by}
	o.unsure = before.by.unwatched && before.to.Equal(before.by.to) || next.by != nil && next.by.found && next.from.Equal(next.by.from)
	o.unsure = o.unsure || s.mayPrecedeCrash(o.span)
	o.atMost = before.by.mayEndLater && before.to.Equal(before.by.to) || before.endsForOneLook(next) || o.reasons[0].isSampled || before.resumesLate(next)
	mayHaveEndedIt := func(t *tenure) bool {
		return t.mayBeginEarlier && t.from.After(o.from) && t.from.Sub(o.to).Abs() < unnoticed
	}
	mayBeginLater := s.mayPrecedeCrash(span{o.from, o.from})
	o.atMost = o.atMost || slices.ContainsFunc(s.tenures, mayHaveEndedIt) || mayBeginLater
	wasServed := before.end.isSampled && before.to.After(before.from) // a check has passed while that host served
	if n := len(all) - 1; n >= 0 && !wasServed && o.from.Sub(all[n].to) < before.unprovenFor() && all[n].goesOnWith(o, s.now) {
		o.atMost = o.atMost || all[n].atMost || o.from.After(all[n].to) // clients may have been served in between
		o.from, o.reasons = all[n].from, append(all[n].reasons, o.reasons...)
		all = all[:n]
	}
	return append(all, o)
}

// mayPrecedeCrash reports whether a host can have served a name through a span, and crashed later: only its last sign of life dates that crash.
func (s *story) mayPrecedeCrash(when span) bool {
	return s.dutiless && slices.ContainsFunc(s.tenures, func(t *tenure) bool {
		untilNextSign := span{t.to, t.to.Add(journal.AliveEvery)}
		endsAlone := t.mayEndLater && t.end.Code != PowerLost
		if !endsAlone || !untilNextSign.has(when.from) || !untilNextSign.has(when.to) || s.startedIn(t.node, span{t.to, when.to}) {
			return false
		}
		return !slices.ContainsFunc(t.lapses, func(l *lapse) bool { return !l.from.After(t.to) && l.to.After(t.to) })
	})
}

// unprovenFor returns how long a service has to last to have ended the outage before it.
func (by service) unprovenFor() time.Duration {
	if showsLate := by.end.Code == Dying || by.end.isClientError(); showsLate && by.from.Equal(by.by.from) {
		return availability.FirstLook
	}
	return moment
}

// resumesLate reports whether a problem that can end late has kept the host from serving before the next service.
// As the last cause it has dated the end. As an earlier one it can hide a time in which clients were served.
func (by service) resumesLate(next service) bool {
	isDatedByGossip := func(l *lapse) bool { return l.why.endsLate && l.to.Equal(next.from) }
	if next.by != nil && slices.ContainsFunc(next.by.lapses, isDatedByGossip) {
		return true
	}
	return by.end.row().EndsLate || slices.ContainsFunc(by.lapses, func(l *lapse) bool {
		return l.from.Before(next.from) && l.why.row().EndsLate
	})
}

// endsForOneLook reports whether the host went on after it had once found that no client could reach it.
// Its next look can be a second later, so a change of its network that took an instant seems that long.
func (by service) endsForOneLook(next service) bool {
	return by.end.Code == LinkDown && len(by.lapses) == 1 && next.by == by.by && next.from.Sub(by.to) < 2*lookDelay
}

// lacksBeginning reports whether an outage dates only from the news of a release. That host can have
// failed earlier, and its journal is missing.
func (s *story) lacksBeginning(o *outage) bool {
	wasSeenToEnd := func(t *tenure) bool { return t.seen && !t.mayEndLater && t.node == o.reasons[0].Node && t.has(o.from) }
	return o.reasons[0].Code == Unknown && slices.ContainsFunc(s.tenures, wasSeenToEnd)
}

// isUndelivered reports whether a host is active, and clients do not arrive there yet.
func (s *story) isUndelivered() bool {
	return slices.ContainsFunc(s.tenures, func(t *tenure) bool { return t.lasts() && t.active != nil && t.from.Equal(forever) })
}

// horizon returns the time before which a journal lacks entries of the story.
func (s *story) horizon() (at time.Time) {
	isCut := func(e *Event) bool { return e.Entry.Cut && (e.Entry.Alias != "" || !e.Entry.Peer.IsValid()) }
	if e := last(s.events, isCut); e != nil {
		return e.Time
	}
	return at
}

// departures returns the ends of daemons during an outage, and what moved the service to a host that failed at once.
func (s *story) departures(o *outage) (all []Reason) {
	for _, t := range s.tenures {
		isAway := t.end.Code == Stopped || t.end.Code == Crashed
		ledToIt := (t.end.Code == Drained || t.end.Code == Moved) && !t.to.After(o.from) // a later order is an attempt to end it
		endedIt := o.next != nil && o.to.Sub(t.to) < slowTakeover
		if why := t.end; (isAway || ledToIt) && !endedIt && t.active != nil && (span{o.from.Add(-moment), o.to}).has(t.to) {
			why.Time = t.to
			all = append(all, why)
		}
	}
	return all
}

// faultsOfRivals returns why other hosts served nobody that were active, too, when an outage began, as in a split.
func (s *story) faultsOfRivals(o *outage) (all []Reason) {
	for _, t := range s.tenures {
		if s.dutiless || o.isCausedBy(t.node) || !t.has(o.from) {
			continue
		}
		for _, l := range t.lapses {
			if both := l.within(o.span); both.length(s.now) >= heardLately {
				why := l.why
				why.Time, why.until = both.from, both.to
				all = append(all, why)
			}
		}
	}
	return all
}

// failuresAfterRestarts returns the checks that kept a host from serving again, after the end of its daemon had begun an outage.
func (s *story) failuresAfterRestarts(o *outage) (all []Reason) {
	for _, c := range s.service.Candidates {
		e := s.failedCheckOn(c.Address, s.middle(o))
		if e != nil && o.has(e.run.from) && o.isCausedBy(c.Address) && !o.hasFailedCheckOn(c.Address) {
			failing := span{e.run.from, earliest(o.to, s.nextOn(c.Address, s.middle(o), isHealth))}
			all = append(all, Reason{Code: CheckFailed, Time: failing.from, until: failing.to, Node: c.Address, Detail: e.Entry.Error})
		}
	}
	return all
}

// failedVerifies returns the first failure of verify on each host during an outage, or just before it.
func (s *story) failedVerifies(o *outage) (all []Reason) {
	for _, e := range during(s.timeline.events[s.alias], span{o.from.Add(-calm), o.to}) {
		if e.is(journal.VerifyFailed) && !slices.ContainsFunc(all, func(r Reason) bool { return r.Node == e.Node }) {
			text := with("verify failed on "+e.Name, e.Entry.Error)
			all = append(all, Reason{Code: Meanwhile, Time: e.Time, Node: e.Node, Detail: text, mayPrecede: e.Time.Before(o.from)})
		}
	}
	return all
}

// How long on-activate, and a whole takeover, take if they are a reason of their own.
const slowHook, slowTakeover = 2 * time.Second, 5 * time.Second

// delays returns what made an outage long: what the next host waited for, attempts that failed, and
// a cloud. If no host took over, it is what kept the others from doing so.
func (s *story) delays(o *outage) (all []Reason) {
	takers := map[netip.Addr]bool{}
	for _, t := range s.tenures {
		takers[t.node] = takers[t.node] || t.took != nil && o.has(t.took.Time)
	}
	isSeenTaking := o.next != nil && o.next.seen && !o.next.found // its own journal is missing
	anyTaker := o.next != nil && (takers[o.next.node] || isSeenTaking) && o.next.node != o.reasons[0].Node
	for _, e := range during(s.timeline.events[s.alias], span{o.from, o.to.Add(together)}) {
		waited := e.lasted().within(o.span)
		switch {
		case e.isFailure() && o.has(e.Time):
			all = append(all, failureOf(e))
		case e.is(journal.HookEnded) && e.Entry.Status == "active" && waited.length(s.now) >= slowHook:
			all = append(all, Reason{Code: SlowHook, Time: waited.from, Node: e.Node, Seconds: e.Entry.Seconds})
		case e.is(journal.Waited) && waited.length(s.now) >= time.Second && (takers[e.Node] || !anyTaker):
			wait := s.wait(e, waited)
			wait.lacksPauses = wait.Code == waitData && s.nextOn(e.Node, waited.from, (*Event).isFailure).Before(o.to)
			wait.attempts = waited
			all = append(all, wait)
		}
	}
	all = append(all, s.slowTakeovers(o, all)...)
	if t := o.next; t != nil && t.delivered != nil && t.from.Equal(o.to) {
		all = append(all, Reason{Code: Delivery, Time: t.active.Time, Node: t.node, Seconds: t.from.Sub(t.active.Time).Seconds()})
	}
	return addedUp(all)
}

// slowTakeovers returns those that no other delay explains, as by units or a promotion: the one that has
// ended an outage, and those that were given up.
func (s *story) slowTakeovers(o *outage, delays []Reason) (all []Reason) {
	for _, t := range selected(s.tenures, func(t *tenure) bool { return t.took != nil }) {
		var code Code
		var end time.Time
		switch {
		case t == o.next && t.active != nil && t.from.Equal(o.to):
			code, end = SlowTakeover, t.active.Time
		case t.wasGivenUp():
			code, end = GivenUp, t.to
		default:
			continue
		}
		taking := span{t.took.Time, end}.within(o.span)
		isExplained := slices.ContainsFunc(delays, func(r Reason) bool { return r.Node == t.node && taking.has(r.Time) })
		if taking.length(s.now) >= slowTakeover && !isExplained {
			all = append(all, Reason{Code: code, Time: taking.from, Node: t.node, Seconds: taking.length(s.now).Seconds()})
		}
	}
	return all
}

// wasGivenUp reports whether a daemon has ended its takeover before it served. After a crash, nobody knows how long it has tried.
func (t *tenure) wasGivenUp() bool {
	return t.active == nil && t.from.Equal(forever) && !t.lasts() && t.lastSign.IsZero()
}

// betweenAttempts is the longest pause of a host that keeps trying to take over: its backoff, and a moment for the lease.
const betweenAttempts = 35 * time.Second

// addedUp makes one of the equal delays of an outage. A host records one for each of its attempts.
// The attempts of the sum are the longest run without a longer pause.
func addedUp(delays []Reason) (all []Reason) {
	var runs []span // the latest one of each sum
	for _, r := range delays {
		i := slices.IndexFunc(all, r.isLike)
		if i < 0 || !r.isDelay() {
			all, runs = append(all, r), append(runs, r.attempts)
			continue
		}
		all[i].Seconds += r.Seconds
		if r.attempts.from.Sub(runs[i].to) > betweenAttempts {
			runs[i].from = r.attempts.from
		}
		runs[i].to = r.attempts.to
		if longest := all[i].attempts; runs[i].to.Sub(runs[i].from) > longest.to.Sub(longest.from) {
			all[i].attempts = runs[i]
		}
	}
	return all
}

// wait returns what a host waited for. The release of another host is its hook, if that ran all the time.
func (s *story) wait(e *Event, waited span) Reason {
	c := e.Entry.Cause
	why := Reason{Code: Code(c.Code), Time: waited.from, Node: e.Node, Other: c.Node, Detail: c.Detail, Seconds: waited.length(s.now).Seconds()}
	if c.Is(cause.WaitData) {
		why.hasAlternative, why.Detail = c.Detail != "", ""
	}
	isHook := func(h *Event) bool {
		return h.is(journal.HookEnded) && h.Node == c.Node && h.Entry.Transition == c.Transition && h.Entry.Status == "inactive"
	}
	if hook := last(during(s.events, waited.widened(time.Second)), isHook); hook != nil && c.Is(cause.WaitRelease) && hook.Entry.Seconds > why.Seconds/2 {
		why.Code, why.Detail = WaitHook, hook.Entry.Error
	}
	return why
}

// overlaps returns when two hosts were active at once, and clients could reach both. One yielded to
// the other, or went on while the other took over. Without its journal, nobody knows whether its link was down.
func (s *story) overlaps() (all []Reason) {
	known := map[[2]*tenure]bool{}
	add := func(a, b *tenure) {
		if b == nil || a.seen || b.seen || known[[2]*tenure{a, b}] || known[[2]*tenure{b, a}] {
			return
		}
		known[[2]*tenure{a, b}] = true
		if both := s.overlap(a, b); both.length(s.now) >= time.Second && s.isWhole(a.node, both.from) && s.isWhole(b.node, both.from) {
			all = append(all, Reason{Code: BothActive, Time: both.from, Node: a.node, Other: b.node, Seconds: both.length(s.now).Seconds()})
		}
	}
	for _, t := range s.tenures {
		if before := s.follows(t); t.followsSilence() && before != nil {
			add(before, t)
		}
		if t.end.Code == Yielded {
			add(t, last(s.tenures, func(o *tenure) bool { return o.node == t.end.Other && o.has(t.to) }))
		}
	}
	return all
}

// overlap returns the longest time in which clients could reach both hosts.
func (s *story) overlap(a, b *tenure) (longest span) {
	reachable := func(t *tenure) []service {
		lapses := selected(t.lapses, func(l *lapse) bool { return l.why.Code == LinkDown || l.why.Code == Stopped })
		for _, stall := range s.stallsOf(t) {
			lapses = append(lapses, &lapse{span: stall})
		}
		if !t.lastSign.IsZero() { // a crash may have been that early
			lapses = append(lapses, &lapse{span: span{t.lastSign, forever}})
		}
		return t.services(lapses)
	}
	for _, x := range reachable(a) {
		for _, y := range reachable(b) {
			longest = slices.MaxFunc([]span{longest, x.within(y.span)}, func(p, q span) int { return cmp.Compare(p.length(s.now), q.length(s.now)) })
		}
	}
	return longest
}
