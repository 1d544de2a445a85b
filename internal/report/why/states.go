package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/journal"
)

// This file reads the states that hosts have recorded of their services, listeners and resolvers.

// record is a time in which a host found a subject in one state. It ends with its daemon at the latest,
// unless the next one goes on with it.
type record struct {
	span
	subject   availability.Subject
	state     availability.State
	withdrawn bool   // the host no longer had the subject
	event     *Event // that began it
	followed  bool   // the next record says when it ended
	resumes   *Event // that began the same harm before a restart, or a moment in which it was worse; nil: none
	told      bool   // an incident has it
}

// isHarm reports whether a host offered the subject, and a problem kept clients from getting it.
func (r *record) isHarm() bool {
	isOverruled := r.followed && r.to.Equal(r.from) // see [record.follow]
	return r.state.IsHarm() && !r.event.Entry.Vacant && !isOverruled
}

func (r *record) isDown() bool { return r.state == availability.Down }

func (r *record) isUnknown() bool { return r.state == availability.Unknown && !r.withdrawn }

// endsWithDaemon reports whether nobody has seen the state end.
func (r *record) endsWithDaemon() bool {
	return !r.lasts() && !r.followed && !r.to.Before(r.event.run.to)
}

func (r *record) hasCause(code problem.Code) bool { return r.event.Entry.Cause.Code == string(code) }

// reason returns the problem of a harm.
func (r *record) reason() Reason {
	e := r.event.Entry
	why := Reason{Code: Unserved, Time: r.from, Node: r.event.Node, Detail: e.Why, problem: e.Cause.Code, manner: e.Manner, isLate: e.Late}
	if e.Static {
		why.Code = Withheld
	} else if r.state == availability.Degraded {
		why.Code = PartlyServed
	}
	if r.lasts() && e.Remedy != "" {
		why.again = "Not resolved. " + withoutStop(e.Remedy)
	}
	return why
}

// readStates adds the records of one host, and returns its other events.
func (t *timeline) readStates(events []*Event) (others []*Event) {
	own := map[availability.Subject][]*record{}
	for _, e := range events {
		if !e.is(journal.State) {
			others = append(others, e)
			continue
		}
		e.run.hasStates = true
		if e.Entry.Kind == availability.Service && e.run.firstServices.IsZero() {
			e.run.firstServices = e.Time
		}
		for _, r := range recordsOf(e) {
			r.follow(own[r.subject])
			r.bridgeRestart(own[r.subject])
			r.bridgeMoment(own[r.subject])
			r.dropEcho(own[r.subject], others)
			own[r.subject] = append(own[r.subject], r)
			t.records[r.subject] = append(t.records[r.subject], r)
			t.noteTested(r)
		}
	}
	t.addEarlierHarms(selected(others, func(e *Event) bool { return !e.run.hasStates }))
	return others
}

// follow ends the earlier records of the same host and subject. An outage can reach back across degraded times, and leaves them empty.
func (r *record) follow(earlier []*record) {
	for _, before := range slices.Backward(earlier) {
		before.followed = before.followed || before.event.run == r.event.run
		if r.state == availability.Down && before.state == availability.Degraded && r.from.Before(before.from) {
			before.to = before.from
			continue
		}
		r.from = latest(r.from, before.from)
		before.to = earliest(before.to, r.from)
		return
	}
}

// bridgeMoment lets a degraded time go on after an outage that is too short to be told.
func (r *record) bridgeMoment(earlier []*record) {
	if len(earlier) < 2 || r.state != availability.Degraded {
		return
	}
	before, between := earlier[len(earlier)-2], earlier[len(earlier)-1]
	if before.state == r.state && between.state == availability.Down && r.from.Sub(before.to) < lookDelay {
		r.resumes = before.event
	}
}

// dropEcho lets a service be up from the end of its outage, if it was degraded only for the seconds which a problem
// of that outage needs to notice the repair. events are the other ones of the host so far.
func (r *record) dropEcho(earlier []*record, events []*Event) {
	if len(earlier) < 2 || r.state != availability.Up {
		return
	}
	down, echo := earlier[len(earlier)-2], earlier[len(earlier)-1]
	if !down.isDown() || !down.isHarm() || echo.state != availability.Degraded || down.event.run != r.event.run || r.from.Sub(echo.from) > unnoticed {
		return
	}
	isSameProblem := func(e *Event) bool {
		return e.is(journal.Trouble) && echo.hasCause(problem.Code(e.Entry.Cause.Code)) && availability.OfService(e.Entry.Alias) == r.subject
	}
	if echo.reason().row().EndsLate && slices.ContainsFunc(during(events, down.span), isSameProblem) {
		r.from, echo.to = echo.from, echo.from
	}
}

// listsServices reports whether a daemon has recorded the services with which it started. It waits for the table first.
func (r *run) listsServices() bool {
	return !r.firstServices.IsZero() && r.firstServices.Sub(r.from) < time.Minute
}

// recordsOf returns a record for each subject of an entry.
func recordsOf(e *Event) (all []*record) {
	for _, name := range e.Entry.Names {
		r := &record{
			span:      span{e.began(), latest(e.Time, e.run.to)},
			subject:   availability.Subject{Kind: e.Entry.Kind, Name: name},
			state:     availability.ParseState(e.Entry.Status),
			withdrawn: e.Entry.Status == journal.Withdrawn,
			event:     e,
		}
		if r.subject.Kind != availability.Service {
			r.subject.Host = e.Node
		}
		all = append(all, r)
	}
	return all
}

// addEarlierHarms adds records for the daemons of earlier releases, which noted only their problems.
func (t *timeline) addEarlierHarms(events []*Event) {
	for _, p := range troublesOf(events) {
		subject := availability.Harmed(p.At(p.hosts[0]))
		if p.Harm() == problem.Harmless || subject.Name == "" {
			continue
		}
		r := &record{span: p.span, subject: subject, state: availability.After(p.Harm()), event: p.events[0]}
		t.records[subject] = append(t.records[subject], r)
	}
}

// isRecorded reports whether an incident has a trouble by the record of its harm, whose times are better.
func (t *timeline) isRecorded(p *trouble) bool {
	tells := func(r *record) bool {
		return r.told && r.hasCause(p.Code) && r.touches(p.span)
	}
	return slices.ContainsFunc(p.hosts, func(host netip.Addr) bool {
		return slices.ContainsFunc(t.recordsHarmedBy(p.At(host)), tells)
	})
}

// recordsHarmedBy returns the records that can have a problem as their cause. That of a resolver can harm the services of its host, too.
func (t *timeline) recordsHarmedBy(p problem.Problem) []*record {
	if !availability.ReachesVIPs(p) {
		return t.records[availability.Harmed(p)]
	}
	var all []*record
	for _, records := range t.records {
		all = append(all, selected(records, func(r *record) bool { return r.event.Node == p.Host })...)
	}
	return all
}

// line returns the event of a harm as people read it.
func (r *record) line() *Event {
	e := *r.event
	e.Time, e.Text = r.from, terminal.Printable(with(r.state.String(), e.Entry.Why))
	e.Entry.Names = nil // they can be hundreds
	return &e
}

// serviceRecords returns those of the alias, of all hosts.
func (s *story) serviceRecords() []*record { return s.ofAlias }

// allRecords returns them with what others have recorded for hosts whose journals are missing.
func (s *story) allRecords() []*record { return slices.Concat(s.ofAlias, s.witnessed) }

// wasOverAt reports whether the host of a harm had recorded by a time that the service is up again. The end
// of a trouble is noted up to 5 s later than that, and never if the host is lost meanwhile.
func (s *story) wasOverAt(p *trouble, at time.Time) bool {
	own := selected(s.recordsOn(p.hosts[0]), func(r *record) bool { return r.from.Before(at) })
	harm := last(own, func(r *record) bool { return r.hasCause(p.Code) && r.touches(p.span) })
	isRecovery := func(r *record) bool { return r.state == availability.Up && r.from.Equal(harm.to) }
	return harm != nil && len(p.hosts) == 1 && p.to.Sub(harm.to) <= 2*lookInterval && slices.ContainsFunc(own, isRecovery)
}

// extendHarmsToCrashes lets a harm last until its daemon has crashed. The last sign of life in its journal
// can be 10 s older than the last heartbeat, and the service would count as up in between.
func (s *story) extendHarmsToCrashes() {
	for _, r := range s.serviceRecords() {
		if run := r.event.run; run.crashed && (r.isHarm() || s.dutiless && r.isDown()) && r.endsWithDaemon() {
			r.to = latest(r.to, earliest(s.crashTime(r.event.Node, run), s.refutation(r)))
		}
	}
}

// refutation returns the first "up" record after the end of r, or forever. r is the last record of a crashed daemon.
// It counts only if r says that no host serves the name: the entry that ended r can have been lost in the crash.
func (s *story) refutation(r *record) time.Time {
	first := forever
	if !r.event.Entry.Vacant {
		return first
	}
	for _, other := range s.serviceRecords() {
		if other.state == availability.Up && other.from.After(r.to.Add(-moment)) {
			first = earliest(first, other.from)
		}
	}
	return first
}

// recordsOn returns the states that a host has recorded of the alias, the oldest first.
func (s *story) recordsOn(node netip.Addr) []*record {
	return selected(s.serviceRecords(), func(r *record) bool { return r.event.Node == node && r.event.is(journal.State) })
}

// recordedSince returns since when each daemon of a host has recorded whether it has the alias; forever: one has not.
func (s *story) recordedSince(node netip.Addr) time.Time {
	own := s.recordsOn(node)
	lacksStates := func(r *run) bool { return !r.listsServices() && r.from.After(own[0].from) }
	if len(own) == 0 || slices.ContainsFunc(s.runs[node], lacksStates) {
		return forever
	}
	return own[0].from
}

// withStates returns the time for which the journal of a host has lost no state of the alias.
func (s *story) withStates(node netip.Addr) span {
	switch own := s.recordsOn(node); {
	case !s.lacksStates[node]:
		return span{to: forever}
	case len(own) == 0:
		return span{}
	default:
		return span{own[0].from, forever}
	}
}

// harms returns the times in which a host served the alias by its tenure, and has recorded this state.
// A moment is none: a look comes later than the change of a tenure.
func (s *story) harms(state availability.State) (all []*record) {
	for _, r := range s.allRecords() {
		if r.state == state && s.isDuringService(r) && !s.wasOnlyFeared(r) {
			all = append(all, r)
		}
	}
	return all
}

// degradations returns the times in which the alias was degraded. An outage is no part of them.
func (s *story) degradations() (all []*record) {
	outages := selected(s.outages(), func(o *outage) bool { return !o.unsure })
	for _, r := range s.harms(availability.Degraded) {
		r.told = true
		add := func(when span) {
			if part := *r; when == r.span || when.length(s.now) >= noticeable {
				part.span = when
				all = append(all, &part)
			}
		}
		rest := r.span
		for _, o := range outages {
			switch {
			case o.widened(lookDelay).has(r.to):
				rest.to = earliest(rest.to, o.from)
			case s.idleHosts(r) != nil && o.touches(rest): // its host has not seen that outage
				add(span{rest.from, o.from})
				rest.from = o.to
			}
		}
		add(rest)
	}
	return all
}

// followsDegradation reports whether the records of a subject have it degraded until it was down. No client
// may have been served then either.
func followsDegradation(records []*record, down time.Time) bool {
	return slices.ContainsFunc(records, func(r *record) bool {
		isAdjacent := r.from.Before(down.Add(-lookDelay)) && r.to.After(down.Add(-availability.HandOver))
		return isAdjacent && r.state == availability.Degraded
	})
}

// lookDelay is by how much the end of a record can be late.
const lookDelay = time.Second

// isAbout reports whether a record tells of the clients of a host. That is its own host, unless it has
// idle hosts, or has got the packets that were meant for a peer.
func (s *story) isAbout(r *record, host netip.Addr) bool {
	e := r.event.Entry
	return host == r.event.Node || s.idleHosts(r) != nil || r.hasCause(problem.Misdirected.Code) && slices.Contains(e.Peers, host)
}

func (s *story) isDuringService(r *record) bool {
	for _, t := range s.tenures {
		if !s.isAbout(r, t.node) {
			continue
		}
		for _, by := range t.services(t.lapses) {
			if both := by.within(r.span); both.lasts() || both.length(s.now) >= lookDelay {
				return true
			}
		}
	}
	return false
}

// addHarms notes that a host served nobody while it recorded that the alias was down. If its daemon
// ended meanwhile, nothing says that clients were served before the next one began.
func (s *story) addHarms() {
	// A host without its link does not know whether others serve. It knows that it does not.
	withdrawn := selected(s.harms(availability.Unknown), func(r *record) bool { return r.event.Entry.Vacant })
	for _, r := range append(s.harms(availability.Down), withdrawn...) {
		if !r.isHarm() && s.hasLinkLapse(r) { // its virtual IPs return before its records do
			continue
		}
		l := &lapse{r.span, s.reasonOf(r)}
		if l.why.Code == Unknown && !s.dutiless { // an active host of an earlier release that meets others seems unhealthy, and serves
			continue
		}
		if drain := s.earlierDrain(r); drain != nil && l.why.Code == Unknown {
			l.from, l.why = drain.Time, drain.asDrain()
		}
		r.told = true
		if r.endsWithDaemon() {
			l.to = r.event.run.back
		}
		for _, t := range s.tenures {
			if t.node == r.event.Node && t.touches(l.span) {
				t.lapses = append(t.lapses, l)
			}
		}
	}
}

// idleHosts returns the hosts of a name that served nobody during a record. One without its link calls
// that degraded, for its local clients.
func (s *story) idleHosts(r *record) []netip.Addr {
	if s.dutiless && r.hasCause(problem.LinkDown.Code) {
		return append(slices.Clip(r.event.Entry.Idle), r.event.Node)
	}
	return r.event.Entry.Idle
}

// addIdleHosts notes which hosts of a name served nobody. Each knows only its own faults, so an outage shows only in the sum.
func (s *story) addIdleHosts() {
	for _, r := range selected(s.serviceRecords(), (*record).isHarm) {
		why := r.reason()
		why.Code = Unserved
		for _, t := range s.tenures {
			if slices.Contains(s.idleHosts(r), t.node) && t.touches(r.span) {
				t.lapses = append(t.lapses, &lapse{r.span, why})
			}
		}
	}
}

// earlierDrain returns the drain of a name that was in force at a record, if an earlier release has written it. That one lists no names.
func (s *story) earlierDrain(r *record) *Event {
	if drain, _ := s.commandOn(r.event.Node, r.from, cause.DrainOrder); s.dutiless && drain != nil && !drain.run.hasStates {
		return drain
	}
	return nil
}

// hasLinkLapse reports whether the host of a record has noted that a virtual IP was cut off then.
func (s *story) hasLinkLapse(r *record) bool {
	isLink := func(l *lapse) bool { return l.why.Code == LinkDown && l.touches(r.span) }
	return slices.ContainsFunc(s.tenures, func(t *tenure) bool {
		return t.node == r.event.Node && slices.ContainsFunc(t.lapses, isLink)
	})
}

// reasonOf returns why a host with the service served nobody. A host that has withdrawn its records
// can name no cause then, and have noted one at about that time.
func (s *story) reasonOf(r *record) Reason {
	if r.isHarm() {
		return r.reason()
	}
	why := Reason{Code: Unknown, Time: r.from, Node: r.event.Node}
	precedes := func(other *record) bool {
		return other.isHarm() && other.event.Node == why.Node && other.to.Equal(r.from)
	}
	isUnplugged := func(e *Event) bool {
		return e.Node == why.Node && e.is(journal.Trouble) && e.Entry.Cause.Code == string(problem.LinkDown.Code)
	}
	hasNeverPassed := func(e *Event) bool { return e.Node == why.Node && e.is(journal.StillUnhealthy) }
	if r.hasCause(problem.LinkDown.Code) {
		why.Code, why.Detail = Unserved, r.event.Entry.Why
	} else if before := last(s.serviceRecords(), precedes); before != nil {
		why.Code, why.Detail = Unserved, before.event.Entry.Why
	} else if e := last(during(s.events, span{r.from, r.from}.widened(lookInterval)), isUnplugged); e != nil {
		why.Code, why.Detail = Unserved, e.Entry.Why
	} else if errs := selected(during(s.events, span{r.from.Add(-lookDelay), r.to}), hasNeverPassed); len(errs) > 0 {
		why.Code, why.Detail = CheckFailed, errs[0].Entry.Error
		why.errors = s.errorsDuring(errs[0], r.span)
	}
	return why
}

// lastingRecord returns a record of the alias that is still in force, and of which something is true; nil: there is none.
func (s *story) lastingRecord(is func(*record) bool) *record {
	return last(s.serviceRecords(), func(r *record) bool { return r.lasts() && is(r) })
}
