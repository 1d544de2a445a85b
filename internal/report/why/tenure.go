package why

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file reads from the journal of a host when it had the duty, and what ended that.

// tenure is the time in which a host had the duty. The host and the number of its takeover name it.
// Its span is the time in which it could serve clients, and begins at forever if it never did.
type tenure struct {
	span
	node   netip.Addr
	number uint64
	// took is when the host took the duty, active when that had succeeded, and delivered when a cloud
	// followed. Each is nil if no journal has it.
	took, active, delivered *Event
	end                     Reason
	lapses                  []*lapse
	doubts                  []*lapse  // from a failed on-activate of activity-check to one that succeeds
	stalls                  []span    // in which its daemon stood still
	lastSign                time.Time // of its daemon, if that crashed
	mayEndLater             bool      // its end is only the last sign of life of a daemon
	mayBeginEarlier         bool      // its beginning is only when a host that was cut off heard of it
	seen                    bool      // only other hosts have recorded it
	// Nobody saw it begin, or end.
	found, unwatched bool
}

// lapse is a time in which a host with the duty served no clients.
type lapse struct {
	span
	why Reason
}

// began returns when the host took the duty, as far as that is known.
func (t *tenure) began() time.Time {
	if t.took != nil {
		return t.took.Time
	}
	return t.from
}

// restartKeeps is how long a restart of the daemon may take: the kernel keeps virtual IPs that long.
const restartKeeps = 5 * time.Second

// replay goes through the journal of one host. Its fields are what is in force at that point.
type replay struct {
	*story
	host       roster.Candidate // zero if it does not publish the alias
	node       netip.Addr
	open       *tenure
	hadDuty    bool
	withdrawn  []*lapse               // the host did not have the alias
	excluded   []*lapse               // the host was not in the cluster
	drained    []*lapse               // the host had left the name
	sick, down *lapse                 // the check fails; no client reaches the host
	diverted   *lapse                 // the cloud delivers the address elsewhere
	sickAt     time.Time              // when the host noted sick
	judged     bool                   // this run has recorded a change of health
	changed    time.Time              // when the host started, or may have got the alias
	orders     map[cause.Order]*Event // by kind, of this tenure
	lastOrder  cause.Order            // the kind of the latest one that can end a tenure
	failure    *Event                 // the last one of this tenure
}

// replay adds the tenures that the journal of a host has.
func (s *story) replay(node netip.Addr) {
	r := &replay{story: s, node: node, withdrawn: s.withdrawals(node), excluded: s.exclusions(node), drained: s.drains(node)}
	r.host, _ = s.service.Candidate(node)
	if r.servesAlways() {
		r.begin(nil)
	}
	for _, e := range s.events {
		if e.Node == node {
			r.noteDuty(e)
			r.noteDoubt(e)
			r.noteHealth(e)
			r.noteChoice(e)
			r.noteDetail(e)
		}
	}
	run := s.runs[node][len(s.runs[node])-1]
	switch {
	case r.host.Role != roster.Active:
	case r.hasJustTakenOver(run):
		r.begin(nil)
		r.open.from, r.open.found, r.open.mayBeginEarlier = s.now, false, true
	case !r.hadDuty: // since before the journal begins, but not before a daemon that has resumed nothing
		r.begin(nil)
		if run.previous != nil {
			r.open.from = run.from
		}
	}
	if run.stop != nil {
		r.close(run.to, s.stopped(node, run))
	}
	if !r.judged && r.open != nil && r.host.IsAlive() && s.nodes[node].CheckError != "" && !r.host.Healthy {
		r.lapse(r.changed, Reason{Code: CheckFailed, Node: node, Detail: s.nodes[node].CheckError})
	}
}

// hasJustTakenOver reports whether an active host has sent its journal before its takeover. The request for the journal of
// a dead host waits for about as long as that takes, and the table is read afterwards.
func (r *replay) hasJustTakenOver(latest *run) bool {
	hasAllOfRun := latest.hasStates && !latest.from.IsZero() && r.isWhole(r.node, latest.from)
	return r.open == nil && !r.dutiless && latest.stop == nil && hasAllOfRun
}

// servesAlways reports whether the host serves the alias whenever its service works.
func (r *replay) servesAlways() bool {
	lostName := slices.ContainsFunc(r.service.Ignored, func(h roster.Host) bool { return h.Address == r.node })
	return r.dutiless && (r.host.Address.IsValid() || len(r.withdrawn) > 0 || lostName)
}

// begin opens a tenure. Without an event, it began before the journal does.
func (r *replay) begin(e *Event) {
	t := &tenure{span: span{to: forever}, node: r.node, found: e == nil}
	if e != nil {
		r.close(e.Time, Reason{Code: Unknown, Node: r.node})
		t.from, t.number, t.took = forever, e.Entry.Transition, e
	}
	t.lapses = selected([]*lapse{r.sick, r.down}, func(l *lapse) bool { return l != nil })
	if r.dutiless { // a duty ends with an entry of its own
		t.lapses = slices.Concat(t.lapses, r.withdrawn, r.excluded, r.drained)
	}
	r.open = t
	r.hadDuty = true
	r.orders = map[cause.Order]*Event{}
	r.failure = nil
	r.tenures = append(r.tenures, t)
}

func (r *replay) close(at time.Time, why Reason) {
	if r.open != nil {
		r.open.to, r.open.end, r.open = at, why, nil
	}
}

// lapse begins a time in which the host serves no clients.
func (r *replay) lapse(from time.Time, why Reason) *lapse {
	l := &lapse{span{from, forever}, why}
	if r.open != nil {
		r.open.lapses = append(r.open.lapses, l)
	}
	return l
}

func finish(l **lapse, at time.Time) {
	if *l != nil {
		(*l).to, *l = earliest((*l).to, at), nil
	}
}

func (r *replay) noteDuty(e *Event) {
	switch {
	case e.is(journal.Started):
		r.restart(e)
	case e.is(journal.Taking):
		r.begin(e)
	case e.isTakeover():
		if r.open == nil || r.open.active != nil || r.open.took == nil {
			r.begin(e)
		}
		if r.open.active = e; !e.Entry.Undelivered && !e.Entry.Hooked {
			r.open.from = e.Time
		}
	case e.is(journal.Inactive):
		if !r.hadDuty && e.Entry.Reason != "start" {
			r.begin(nil)
		}
		why := r.release(e)
		if r.open != nil && r.sickAt.Equal(e.Time) && !isOneOf(e.Entry.Cause, cause.Unhealthy, cause.Ailing) { // the service stops with the duty
			r.open.lapses = selected(r.open.lapses, func(l *lapse) bool { return l != r.sick })
		}
		r.close(e.began(), why)
	case r.open != nil && r.open.active != nil && r.open.from.Equal(forever):
		r.noteArrival(e)
	}
}

// noteArrival notes when clients can arrive at a host that is active already. After a hook that
// failed, that is only the earliest time: see noteDoubt.
func (r *replay) noteArrival(e *Event) {
	switch t := r.open; {
	case e.is(journal.Delivered):
		t.from, t.delivered = e.Time, e
	case e.is(journal.HookEnded) && t.active.Entry.Hooked && e.Entry.Status == "active" && e.Entry.Transition >= t.number:
		t.from = e.Time
	}
}

// noteDoubt notes when nothing proves that clients arrive. With activity-check, a host stays active
// after its on-activate has failed. The hook may have done its work, or an operator may do it.
func (r *replay) noteDoubt(e *Event) {
	t := r.open
	if t == nil || !e.is(journal.HookEnded) || e.Entry.Status != "active" || e.Entry.Transition < t.number {
		return
	}
	hooked := r.host.Form == roster.Rounds || t.active != nil && t.active.Entry.Hooked
	switch open := last(t.doubts, (*lapse).lasts); {
	case open == nil && hooked && e.isFailure():
		t.doubts = append(t.doubts, &lapse{span{e.Time, forever}, failureOf(e)})
	case open != nil && e.Entry.Outcome == "ok":
		open.to = e.Time
	}
}

// unproved returns the times in which a host was active, and no journal proves that clients were
// served. One ends when a later on-activate has succeeded, also on another host.
func (s *story) unproved() (all []*outage) {
	for _, t := range s.tenures {
		for _, d := range t.doubts {
			o := &outage{span: d.within(t.span), reasons: []Reason{d.why}, unsure: true}
			for _, next := range s.tenures {
				if next.from.After(o.from) && next.from.Before(o.to) {
					o.to = next.from
				}
			}
			if o.isNoticeable(s.now) {
				all = append(all, o)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *outage) int { return a.from.Compare(b.from) })
	return all
}

// mayBeLonger reports whether nothing proves that clients were served just before or after what is certain of an outage.
func (s *story) mayBeLonger(o *outage) bool {
	first := o.reasons[0]
	wasDegraded := followsDegradation(s.allRecords(), o.from)
	isBesideCut := o.followsLeaseEnd() || s.mayEndInCut(o) || s.endsInIsolation(o) || o.outlastsWatch
	mayBeOlder := first.Code == Unknown && (!o.atMost || s.testsOfSilent(first.Node, span{o.from.Add(-calm), o.from}) != nil)
	if len(o.unseen) > 0 || mayBeOlder || o.reasons[len(o.reasons)-1].outlastsWatch || s.cachedFor(o) > 0 || isBesideCut || first.isLate || first.row().NoticedLate || wasDegraded {
		return true
	}
	if slices.ContainsFunc(during(s.timeline.events[s.alias], span{o.to, o.to}.widened(moment)), (*Event).dropsCheck) {
		return true
	}
	return s.endsWithoutRecovery(o) || s.beginsWithWatch(o) || s.isDatedByNewDaemon(o) || s.lacksBeginning(o) || s.endsUntested(o) || s.failsAgainSoon(o) || slices.ContainsFunc(s.tenures, func(t *tenure) bool {
		return s.isUnwatchedBeside(t, o) || s.followsUnrecorded(o, t) || slices.ContainsFunc(t.doubts, func(d *lapse) bool { return o.touches(d.within(t.span)) })
	})
}

// followsUnrecorded reports whether an outage may have begun earlier, on a host whose journal is missing.
// Other hosts record the health of an active host until a takeover, and never the health of a name.
func (s *story) followsUnrecorded(o *outage, t *tenure) bool {
	return t.seen && (s.dutiless || !o.isCausedBy(t.node)) && o.from.Sub(t.to).Abs() < moment
}

// endsWithoutRecovery reports whether an outage of a name ends only because its witness has stopped or was cut off.
// A host without a journal is assumed to serve from then on, and no record confirms that.
func (s *story) endsWithoutRecovery(o *outage) bool {
	isRecovery := func(r *record) bool {
		return (r.state == availability.Up || r.state == availability.Degraded) && r.from.Sub(o.to).Abs() < moment
	}
	return s.dutiless && o.next != nil && o.next.seen && !slices.ContainsFunc(s.serviceRecords(), isRecovery)
}

// beginsWithWatch reports whether client checks have found an outage as soon as they could, after a takeover or a start of the daemon.
func (s *story) beginsWithWatch(o *outage) bool {
	first := o.reasons[0]
	isJustBefore := func(t time.Time) bool { return span{t, t.Add(firstFailure)}.has(o.from) }
	return first.isClientError() && (slices.ContainsFunc(s.runs[first.Node], func(r *run) bool { return isJustBefore(r.from) }) ||
		slices.ContainsFunc(s.tenures, func(t *tenure) bool { return t.node == first.Node && isJustBefore(t.from) }))
}

// isDatedByNewDaemon reports whether the daemon that has replaced a silent host started just before that silence.
// It may have had no heartbeat of that host, and gossip dates a loss late.
func (s *story) isDatedByNewDaemon(o *outage) bool {
	if o.reasons[0].Code != Silence || o.next == nil || !o.next.followsSilence() {
		return false
	}
	isByGossip := o.next.took.began().Sub(o.from) > moment // otherwise its last heartbeat dates it
	return isByGossip && s.startedIn(o.next.node, span{o.from.Add(-estimateLags), o.from})
}

// followsLeaseEnd reports whether only the end of a lease dates an outage. By then its host can have been cut off, or without
// replicas for its commits, for seconds. A host that takes over from a silent one records the last heartbeat.
func (o *outage) followsLeaseEnd() bool {
	return o.reasons[0].Code == LeaseLost && (o.next == nil || o.next.seen || !o.next.followsSilence())
}

// restart ends the tenure of the daemon before, unless this one continues it.
func (r *replay) restart(e *Event) {
	continues := r.servesAlways() || slices.Contains(e.Entry.Resumed, r.alias)
	finish(&r.down, e.Time)
	if r.judged = r.sick != nil && slices.Contains(e.Entry.Resumed, r.alias); !r.judged { // health is resumed with the duty
		finish(&r.sick, e.Time)
	}
	switch before := e.run.previous; {
	case before == nil && r.open != nil:
		r.open.from = e.Time
	case before == nil:
	case before.crashed && r.open != nil:
		at, isBound := r.dateCrash(r.node, before)
		r.open.lastSign, r.open.mayEndLater = before.to, isBound
		r.close(at, r.crash(r.node, before))
	case !continues || before.crashed:
		if r.open != nil && !r.dutiless { // it has not released the service, so the kernel has kept the virtual IPs for a while
			r.open.mayEndLater = true
		}
		r.close(before.to, r.stopped(r.node, before))
	case before.stop.Entry.Reason == journal.Released, e.Time.Sub(before.to) > restartKeeps:
		r.lapse(before.to, r.stopped(r.node, before)).to = e.Time
	}
	if continues && r.open == nil {
		r.begin(nil)
		r.open.from, r.open.found = e.Time, !r.servesAlways()
	}
}

func (r *replay) noteHealth(e *Event) {
	if r.mayBring(e) {
		r.changed = e.Time
	}
	switch e.Entry.Event {
	case journal.Unhealthy:
		why := Reason{Code: CheckFailed, Node: r.node, Detail: e.Entry.Error}
		if why.Keys = r.changedCheck(e); why.Keys != nil {
			why.Code = CheckChanged
		}
		if ending, found := r.endingBehind(e); found {
			why = ending
		}
		why.isSampled = e.Entry.Unnoticed > 0
		finish(&r.sick, e.Time)
		r.sick, r.sickAt, r.judged = r.lapse(e.began(), why), e.Time, true
		r.sick.to = r.addedAgainAfter(e.Time)
	case journal.StillUnhealthy:
		if r.dutiless && !r.judged && !r.changed.IsZero() { // a check that has never passed has no other entry
			r.sick, r.judged = r.lapse(r.changed, Reason{Code: CheckFailed, Node: r.node, Detail: e.Entry.Error}), true
			r.sick.to = r.addedAgainAfter(e.Time)
		}
	case journal.Healthy:
		if !r.judged && !r.changed.IsZero() { // it had not worked since then
			r.sick = r.lapse(r.changed, Reason{Code: CheckFailed, Node: r.node, Detail: e.Entry.Error})
		}
		finish(&r.sick, e.Time)
		r.judged = true
	case journal.Unreachable:
		r.down = r.lapse(e.began(), Reason{Code: LinkDown, Node: r.node, Detail: e.Entry.Error})
		r.down.to = r.removedAfter(e.Time)
	case journal.Diverted:
		r.diverted = r.lapse(e.Time, Reason{Code: Diverted, Node: r.node, Detail: e.Entry.Error})
		r.diverted.to = r.removedAfter(e.Time)
	case journal.Delivered, journal.Started:
		finish(&r.diverted, e.Time)
	case journal.Reachable:
		finish(&r.down, e.Time)
	case journal.Inactive:
		if isOneOf(e.Entry.Cause, cause.Removed) { // removedAfter misses an alias that is back before the next look
			finish(&r.down, e.Time)
			finish(&r.diverted, e.Time)
		}
	}
}

// removedAfter returns when the host has next given up the alias, or forever. It records no end of what its duty had noted until then.
func (r *replay) removedAfter(at time.Time) time.Time {
	for _, l := range r.withdrawn {
		if l.from.After(at) {
			return l.from
		}
	}
	return forever
}

// addedAgainAfter returns when the host has got the alias back that it gave up after a time, or forever. Its check is a new one then.
func (r *replay) addedAgainAfter(at time.Time) time.Time {
	for _, away := range r.withdrawn {
		if away.from.After(at) && !away.lasts() {
			return latest(away.from, away.to.Add(-lookDelay))
		}
	}
	return forever
}

// dropsCheck reports whether a host counts as healthy only because its failing check was removed.
func (e *Event) dropsCheck() bool {
	return e.is(journal.Healthy) && e.Entry.Reason == journal.Unchecked
}

func (e *Event) isRecovery() bool { return e.is(journal.Healthy) && !e.dropsCheck() }

// mayBring reports whether the host may have the alias only since an event.
func (r *replay) mayBring(e *Event) bool {
	isOfFreeze := e.Entry.Reason == string(cause.FreezeOrder) || e.Entry.Reason == cause.FreezeOrder.End()
	return e.is(journal.Started) || e.is(journal.Commanded) && e.Entry.Alias != "" && !isOfFreeze || slices.Contains(e.Entry.Keys, "alias."+r.alias)
}

// changedCheck returns the keys of the check that a reload has changed since it succeeded last. A
// reload is noted when it is complete, and a check that it replaced has not succeeded at all.
func (r *replay) changedCheck(unhealthy *Event) (keys []string) {
	since := span{unhealthy.began(), unhealthy.Time.Add(time.Second)}
	if unhealthy.Entry.Unnoticed == 0 {
		since.from = since.from.Add(-together)
	}
	for _, e := range during(r.events, since) {
		if e.Node == r.node && e.is(journal.Reloaded) {
			keys = append(keys, checkKeys(e.Entry.Keys, r.alias)...)
		}
	}
	return slices.Compact(keys)
}

// noteDetail keeps what a release may refer to.
func (r *replay) noteDetail(e *Event) {
	switch {
	case r.open == nil:
	case e.is(journal.Commanded) && e.Entry.Error == "":
		kind := e.Entry.CommandKind()
		r.orders[kind] = e
		if kind == cause.MoveOrder || kind == cause.DrainOrder {
			r.lastOrder = kind
		}
	case e.is(journal.Stalled):
		r.open.stalls = append(r.open.stalls, e.lasted())
	case e.isFailure():
		r.failure = e
	}
}

// release returns the reason that a host has recorded with the release of its duty.
func (r *replay) release(e *Event) Reason {
	c, why := e.Entry.Cause, Reason{Code: Unknown, Node: r.node}
	order := e.Entry.Order
	if order == "" && c.Is(cause.Drained) && r.orders[r.lastOrder] != nil { // releases before 0.10 did not record it
		order = r.lastOrder
	}
	switch {
	case order == cause.MoveOrder:
		return r.order(Moved, order)
	case order != "" || c.Is(cause.Drained):
		return r.order(Drained, order)
	case c.Is(cause.Removed):
		return r.order(AliasRemoved, journal.Delete)
	case c.Is(cause.Stopping), c.Is(cause.Second) && r.wasRemoved(e): // the next host can hear of a removal first
		return r.stopped(r.node, e.run)
	case isOneOf(c, cause.Unhealthy, cause.Ailing) && r.sick != nil:
		return r.sick.why
	case isOneOf(c, cause.Chosen, cause.AskedFor):
		return r.followed()
	case c.Is(cause.LeaseLost) && r.down != nil:
		return r.down.why
	case isOneOf(c, cause.Failing, cause.Late, cause.Undelivered) && r.failure != nil:
		return failureOf(r.failure)
	case isOneOf(c, cause.OlderForm, cause.HasLease, cause.Cut, cause.Stalled, cause.Deaf, cause.Second):
		why.Code, why.Other = Yielded, c.Node
	case isOneOf(c, cause.Preempted, cause.Outranked):
		why.Code, why.Other = Preempted, c.Node
	case c.Is(cause.LowerRank):
		why.Code, why.Other = LowerRank, c.Node
	case releases[c.Code] != "":
		why.Code, why.Detail = releases[c.Code], c.Detail
	}
	return why
}

// wasRemoved reports whether an operator had just removed the host of an event.
func (r *replay) wasRemoved(e *Event) bool {
	if stop := e.run.stop; stop == nil || stop.Entry.Reason != string(journal.Removed) {
		return false
	}
	return r.isRemovedAround(e.Node, e.Time)
}

// releases has the causes of a release that need no other record.
var releases = map[string]Code{
	cause.Unhealthy.Code: CheckFailed, cause.Ailing.Code: CheckFailed, cause.LeaseLost.Code: LeaseLost,
	cause.Unreachable.Code: LinkDown, cause.Superseded.Code: LinkDown, cause.Unlinked.Code: LinkDown, cause.Failing.Code: TakeoverFailed,
	cause.Late.Code: TakeoverFailed, cause.Undelivered.Code: TakeoverFailed,
	cause.Dying.Code: Dying, cause.Excluded.Code: Excluded, cause.Occupied.Code: Excluded,
}

// order returns a reason with the command of this kind that is in force.
func (r *replay) order(code Code, kind cause.Order) Reason {
	why := Reason{Code: code, Node: r.node}
	if e := r.orders[kind]; e != nil && kind != "" {
		why.User, why.From = e.Entry.User, e.Entry.From
		why.Other, why.Detail = cmp.Or(e.Entry.Target, r.addressOf(e.Entry.MovedTo())), e.Entry.Note
	}
	return why
}

func failureOf(e *Event) Reason {
	if e.is(journal.HookEnded) {
		return Reason{Code: HookFailed, Time: e.Time, Node: e.Node, Detail: e.Entry.Error}
	}
	return Reason{Code: TakeoverFailed, Time: e.Time, Node: e.Node, Detail: e.Entry.Cause.Detail}
}
