package why

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/shell"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/journal"
)

// Incident is an outage, or what could have become one, with its cause and what each host did.
type Incident struct {
	// Aliases are those that it is about; none: it is about hosts.
	Aliases []string `json:"aliases"`
	Title   string   `json:"title"`
	// Begin and End are those of the outage, else of the events. End is zero if it lasts.
	Begin time.Time `json:"begin"`
	End   time.Time `json:"end,omitzero"`
	// Out is for how many seconds no node served the alias, of several the longest time. Times is how often it happened.
	Out   float64 `json:"out"`
	Times int     `json:"times"`
	// Degraded is for how many seconds some clients were not served, or may not have been.
	Degraded float64 `json:"degraded,omitempty"`
	// Halted is for how many seconds the daemon of the subjects did not run, or stood still.
	Halted float64 `json:"halted,omitempty"`
	// Subjects are the listeners or resolvers that it is about, or the services that were degraded.
	Subjects []availability.Subject `json:"subjects,omitempty"`
	// Removed reports that the last host has given up the aliases.
	Removed bool `json:"removed,omitempty"`
	// Unsure reports that clients may have been out, or longer than Out, and no host knows.
	Unsure bool `json:"unsure,omitempty"`
	// AtMost reports that it may have been shorter: Begin is only a last sign of life or a last good check, or End the end of a quiet time.
	AtMost bool `json:"at_most,omitempty"`
	// Noticed reports that Begin and End are only when hosts have noticed a problem, and its end.
	Noticed bool `json:"noticed,omitempty"`
	// Reasons are what began it, and then what made it worse. Causes has a sentence for each.
	Reasons []Reason `json:"reasons"`
	Causes  []string `json:"causes"`
	// Lasting is the index of a later reason that took most of the time: a wait for data, a drain or a freeze, or one that took longer than the first; 0: none did.
	Lasting int `json:"lasting,omitempty"`
	// Again has sentences, too: whether it can happen again, and what to do.
	Again  []string `json:"again"`
	Events []Event  `json:"events"` // the oldest first
	// Omitted is how many events followed these.
	Omitted int `json:"omitted,omitempty"`

	span
	headline string     // without an outage; the aliases follow
	kind     string     // equal for what happens for one reason
	node     netip.Addr // where it began
	listener string     // of a problem of the load balancer
	// absent are the hosts that crashed or were missed, in an incident of hosts.
	absent []netip.Addr
	// isStranded reports that no failover ended the outage in the usual time.
	isStranded bool
	cachedFor  time.Duration // see [story.cachedFor]
	// repeated has by the index of a reason its seconds of the later outages.
	repeated map[int]float64
}

const (
	// flapping is the longest time between two outages for one reason that are one incident.
	flapping = 10 * time.Minute
	// atOnce is the longest time between the beginnings of outages of several aliases for one reason.
	atOnce = 5 * time.Second
	// maxIncidents, maxReasons and maxEvents bound the answer.
	maxIncidents, maxReasons, maxEvents = 200, 10, 100
)

func sortIncidents(all []*Incident) {
	slices.SortStableFunc(all, func(a, b *Incident) int { return a.from.Compare(b.from) })
}

// incidents returns those of the alias, the oldest first.
func (s *story) incidents(troubles []*trouble) (all []*Incident) {
	near := func(at time.Time, after time.Duration) *Incident {
		return last(all, func(in *Incident) bool { return span{in.from, in.to.Add(after)}.has(at) })
	}
	clients := s.clients()
	for _, o := range slices.Concat(s.outages(), s.unproved()) {
		in := s.outageIncident(o, troubles)
		in.Unsure = in.Unsure || !in.AtMost && s.bordersOnUnknown(o, clients)
		all = append(all, in)
	}
	for i, t := range s.tenures {
		if t.active != nil && near(t.active.Time, 0) == nil && near(t.from, 0) == nil {
			all = append(all, s.takeoverIncident(t, i == 0))
		}
	}
	for _, both := range s.overlaps() {
		in := near(both.Time, time.Second)
		if in == nil {
			in = s.newIncident(span{both.Time, both.Time}, both)
			all = append(all, in)
		}
		if s.because(in, both); in.Out == 0 {
			in.headline, in.to = s.fill("{node} and {other} were both active for", both, ""), both.Time.Add(seconds(both.Seconds))
		}
	}
	for _, e := range s.timeline.events[s.alias] {
		// An incident that begins a moment later has the event, too.
		around := func() *Incident { return cmp.Or(near(e.Time, calm), near(e.Time.Add(moment), 0)) }
		if e.matters() && around() == nil && !s.isInStaticHarm(e.Time) {
			in := s.newIncident(span{e.Time, e.Time})
			in.Title, in.kind, in.node = fmt.Sprintf("%s on %s: %s", s.alias, e.Name, e.Text), fmt.Sprint(e.Entry.Event, e.Entry.Cause.Code, e.Node), e.Node
			all = append(all, in)
		}
		isOutage := func(in *Incident) bool { return in.Out > 0 && in.has(e.Time) }
		if s.hadClientsWhileFailing(e) && !slices.ContainsFunc(all, isOutage) {
			s.addLateRemoval(around(), e)
		}
	}
	sortIncidents(all)
	s.addEvents(all)
	return s.withRepeats(all)
}

// matters reports whether somebody may ask about an event of an alias, although no client noticed it.
func (e *Event) matters() bool {
	waits := isOneOf(e.Entry.Cause, cause.Hindered, cause.Refused)
	lacksLog := e.Entry.Cause.Is(cause.LogGone)
	return e.isFailure() || e.is(journal.Unhealthy, journal.ServerEnded) || lacksLog || e.is(journal.Attention) && !waits
}

func (s *story) newIncident(when span, reasons ...Reason) *Incident {
	in := &Incident{Aliases: []string{s.alias}, Times: 1, span: when}
	if s.because(in, reasons...); len(reasons) > 0 {
		in.kind, in.node = string(reasons[0].Code)+reasons[0].problem, reasons[0].Node
		if reasons[0].Code == ServerCrashed { // two crashes for different reasons are two incidents
			in.kind += reasons[0].Detail
		}
	}
	return in
}

// because adds reasons to an incident of this story.
func (s *story) because(in *Incident, reasons ...Reason) {
	for _, r := range reasons {
		r.again = s.again(r, in.to)
		in.add(r)
	}
}

func (in *Incident) add(reasons ...Reason) {
	for _, r := range reasons {
		switch i := slices.IndexFunc(in.Reasons, r.isLike); {
		case i >= 0 && r.Code == Meanwhile && r.Time.After(in.Reasons[i].Time): // it has returned, so its earlier end was no repair
			in.Reasons[i].again = r.again
		case i >= 0 && r.Time.Equal(in.Reasons[i].until): // it goes on in the next record
			in.Reasons[i].until = latest(r.Time, r.until)
		case i < 0 && len(in.Reasons) < maxReasons:
			in.Reasons = append(in.Reasons, r)
		}
	}
}

func (s *story) outageIncident(o *outage, troubles []*trouble) *Incident {
	delays := s.detailed(o, s.delays(o))
	reasons, listeners := s.withListeners(o, withFewErrors(s.withLaterErrors(o)))
	in := s.newIncident(o.span, slices.Concat(reasons, s.faultsOfRivals(o), s.departures(o), s.failuresAfterRestarts(o), s.failedVerifies(o), delays, s.heldBack(o))...)
	if listeners != nil {
		s.mentionChange(in, listeners[0])
	} else {
		s.mentionTestedChange(in, o.reasons[0])
	}
	in.Again = append(in.Again, s.unseenTexts(o)...)
	if e := s.secondError(o); e != nil {
		in.Again = append(in.Again, fmt.Sprintf("At %s, the health check on %s found: %s", s.clock(e.Time), e.Name, withoutStop(e.Entry.Error)))
	}
	if o.unsure {
		in.Unsure, in.kind, in.headline = true, "unsure", "it is not known whether any host served"
		return in
	}
	in.Out, in.Unsure = o.certain(s.now).Seconds(), s.mayBeLonger(o)
	in.AtMost = s.mayBeShorter(o)
	in.Unsure = in.Unsure || in.AtMost && s.beginsWithoutJournal(o) // then it is no upper bound
	if o.next != nil && o.reasons[0].Code != CheckChanged {         // that change was probably taken back
		s.doubtEnd(in, s.alias, o.next.node)
	}
	if hosts := s.unrecordedHosts(o); hosts != nil {
		in.Again = append(in.Again, "No journal says whether "+brief(s.names(hosts))+" served for a part of this time. In that case, the uptime was higher")
	}
	if when, found := s.isolationAfter(o); found {
		in.Again = append(in.Again, s.isolationText(o, when))
	}
	if in.cachedFor = s.cachedFor(o); in.cachedFor > 0 {
		in.Again = append(in.Again, fmt.Sprintf("Clients that had cached the address of %s may have failed for up to %s more, its ttl", s.name(o.reasons[0].Node), exactly(in.cachedFor)))
	}
	if o.reasons[0].Code == Unheard && !s.dutiless {
		in.Again = append(in.Again, "The outage is counted from the last heartbeat. If the network was slow or lossy before that, clients failed earlier")
		if s.service.IsExclusive() {
			in.Again = append(in.Again, "Clients that still reached the silent host were served until its lease ended, some seconds later")
		}
	}
	if in.isStranded = s.isStranded(o, delays); in.isStranded || s.awaitedRepair(o) || s.mayHaveAwaitedHost(o) {
		s.addHindrances(in, o)
	}
	s.addTroubles(in, o, troubles)
	in.add(s.absentReplicas(o, in.Reasons)...)
	if o.lasts() {
		s.referToPresent(in)
	}
	return in
}

// referToPresent replaces what the reasons of an outage say about their ends. While it lasts, none of them is the end
// of it, and a remedy in a journal is as old as its entry.
func (s *story) referToPresent(in *Incident) {
	for i, r := range in.Reasons {
		if r.Code != Silence { // that sentence says what is not known
			in.Reasons[i].again = ""
		}
		if way := s.wayOut(r); way != "" {
			in.Again = append(in.Again, way)
		}
	}
	in.Again = append(in.Again, "Not resolved. For what to do now: mrkmctl why "+string(shell.Word(s.alias)))
}

// addTroubles adds the problems that made an outage worse.
func (s *story) addTroubles(in *Incident, o *outage, troubles []*trouble) {
	for _, p := range troubles {
		if p.Alias == s.alias && p.touches(o.span) && slices.Contains(problem.OfClientChecks, p.Code) {
			p.told = true // it is what testers saw of this outage
		}
		for _, effect := range p.consequences {
			if effect.Code == problem.NoVoters.Code && s.hinders(effect, in) {
				s.blameQuorum(in, effect)
			}
		}
		if !s.hinders(p, in) && !s.harmsBeside(p, in) && !s.costsQuorum(p, in, troubles) || s.wasOverAt(p, o.from) || o.endedBefore(p) {
			continue
		}
		p.told = true
		// A host that is cut off misses the voters, and they give the lease to another one.
		otherTookOver := o.next != nil && o.next.node != p.hosts[0] && !in.isStranded
		ownView := p.Effect == problem.StopsLeases && len(p.hosts) == 1 && otherTookOver && !o.next.awaitedEndOf(p.span)
		repeats := in.Reasons[0].Code == LinkDown && p.Effect == problem.Stops && slices.Contains(p.hosts, in.node)
		switch same := slices.IndexFunc(in.Reasons, func(r Reason) bool { return r.Detail == p.text }); {
		case ownView, repeats:
		case same >= 0 && in.Reasons[same].Code != Meanwhile:
			in.Reasons[same].again = cmp.Or(in.Reasons[same].again, p.again)
		case p.Code == problem.NoVoters.Code && s.blameQuorum(in, p):
		case p.Code == problem.Undelivered.Code && in.hasReason(CloudDeclined):
		default:
			why := Reason{Code: Meanwhile, Time: p.from, Node: p.hosts[0], Detail: p.text, again: p.again}
			why.mayPrecede = p.from.Before(o.from) && p.to.Sub(o.from) < lookInterval
			why.mayFollow = p.from.After(o.to)
			if p.isRepaired { // the cause of the outage may not be
				why.again = fmt.Sprintf("What %s had meanwhile was resolved at %s", brief(s.names(p.hosts)), s.clock(p.to))
			}
			s.because(in, why)
		}
	}
}

// endedBefore reports whether a host had ended the outage before a trouble was first noticed there. So that trouble is no cause.
func (o *outage) endedBefore(p *trouble) bool {
	return o.next != nil && p.from.After(o.to) && slices.Equal(p.hosts, []netip.Addr{o.next.node})
}

// hasReason reports whether the incident has a reason with a code.
func (in *Incident) hasReason(code Code) bool {
	return slices.ContainsFunc(in.Reasons, func(r Reason) bool { return r.Code == code })
}

// harmsBeside reports whether a trouble harmed clients of the alias, or befell its database, during an outage, on a host that served
// nobody for another problem. A host records one cause of a state, which can be only what testers saw.
func (s *story) harmsBeside(p *trouble, in *Incident) bool {
	isNewFault := p.Kind == problem.KindDatabase && p.Severity >= problem.Warning && in.has(p.from)
	matters := p.Harm() != problem.Harmless || isNewFault || p.Kind == problem.KindUpstream
	if p.Alias != s.alias && !s.usedResolverOf(p, in.span) || !matters || slices.Contains(problem.OfClientChecks, p.Code) {
		return false
	}
	isTold := func(r Reason) bool { return r.problem == string(p.Code) }
	coincides := func(r Reason) bool {
		return r.Code == Unserved && slices.Contains(p.hosts, r.Node) && p.touches(r.extent().within(in.span))
	}
	return !slices.ContainsFunc(in.Reasons, isTold) && slices.ContainsFunc(in.Reasons, coincides)
}

// usedResolverOf reports whether a trouble is of a resolver that clients used at the virtual IPs of the alias, within a time.
func (s *story) usedResolverOf(p *trouble, when span) bool {
	return availability.Harmed(p.Problem).Kind == availability.Resolver && slices.ContainsFunc(s.serviceRecords(), func(r *record) bool {
		// The harm of an upstream's fault depends on the other upstreams, so only the state has it.
		explains := r.event.Entry.ByResolver && (p.Kind == problem.KindUpstream || availability.FailsTestOfResolver(p.Problem, r.event.Entry.Why))
		return explains && slices.Contains(p.hosts, r.event.Node) && r.touches(when) && r.touches(p.span)
	})
}

// hinders reports whether a trouble lasted during an outage, and by its row keeps the alias from being
// served, or packets from the host that served it.
func (s *story) hinders(p *trouble, in *Incident) bool {
	if p.Alias != "" && p.Alias != s.alias || !(span{p.from.Add(-lookInterval), p.to}).touches(in.span) {
		return false
	}
	if p.Harm() == problem.AllClients && availability.Harmed(p.Problem) == availability.OfService(s.alias) {
		return !slices.ContainsFunc(in.Reasons, func(r Reason) bool { return r.Code == Unserved })
	}
	onFailed, onAny := slices.Contains(p.hosts, in.node), slices.ContainsFunc(p.hosts, s.involves)
	switch {
	case p.Effect == problem.StopsLeases:
		return s.service.IsExclusive() && (onAny || len(p.hosts) > 1)
	case p.Effect == problem.Blocks:
		return onAny
	case p.Spread == problem.Path && p.Severity >= problem.Warning:
		isCoincidence := in.hasReason(CheckFailed) && !in.isStranded && !slices.ContainsFunc(in.Reasons[1:], Reason.isDelay) // the failover did not wait for it
		return !isCoincidence && (onFailed || slices.Contains(p.Peers, in.node))
	case p.Kind == problem.KindDiskFull:
		return onFailed && (in.hasReason(CheckFailed) || in.hasReason(ServerCrashed))
	case onFailed:
		isPlanned := slices.Contains([]Code{Drained, Moved, Preempted}, in.Reasons[0].Code)
		return p.Effect == problem.Stops && (in.isStranded || !isPlanned)
	case p.Kind == problem.KindDatabase && slices.ContainsFunc(in.Reasons, Reason.awaitsReplicas):
		return onAny && p.Effect != 0
	}
	return in.isStranded && onAny && p.Effect != 0
}

func (s *story) takeoverIncident(t *tenure, first bool) *Incident {
	why := s.whyTaken(t)
	why.Time = t.began()
	in := s.newIncident(span{earliest(t.began(), t.active.Time), t.active.Time}, why)
	if in.headline = s.name(t.node) + " took over"; first {
		in.headline = s.name(t.node) + " became active for"
	}
	return in
}

// addEvents adds to each incident the events around it that belong to no other one.
func (s *story) addEvents(all []*Incident) {
	for i, in := range all {
		around := span{in.from.Add(-together), in.to.Add(calm)}
		if i > 0 {
			around.from = earliest(in.from, latest(around.from, all[i-1].to.Add(time.Second)))
		}
		if i+1 < len(all) {
			around.to = latest(in.to, earliest(around.to, all[i+1].from.Add(-time.Second)))
		}
		in.Events = selected(s.lines(around), func(e Event) bool { // what people did may take effect later
			return e.is(journal.Commanded, journal.Reloaded) || in.from.Sub(e.Time) <= calm
		})
	}
}

// withRepeats joins the incidents that followed each other soon, for the same reason.
func (t *timeline) withRepeats(incidents []*Incident) (all []*Incident) {
	for _, next := range incidents {
		if len(all) == 0 || !all[len(all)-1].isRepeatedBy(next) || t.leavesOut(all[len(all)-1].span, next.span) {
			all = append(all, next)
			continue
		}
		in := all[len(all)-1]
		in.to, in.Out, in.Times, in.Omitted = next.to, in.Out+next.Out, in.Times+next.Times, in.Omitted+len(next.Events)
		in.Unsure = in.Unsure || next.Unsure
		in.AtMost = in.AtMost || next.AtMost
		if next.Out > 0 {
			in.addRepeats(next, t.now)
		}
		in.add(next.Reasons...)
	}
	return all
}

// addRepeats counts a later outage for what has begun it, without the time of another lapse that has taken most of it.
func (in *Incident) addRepeats(next *Incident, now time.Time) {
	i := next.lastingReason(now)
	if lapsed := min(next.Reasons[i].lapsed().Seconds(), next.Out); i > 0 && lapsed > 0 {
		in.addRepeat(next.Reasons[0], next.Out-lapsed)
		in.addRepeat(next.Reasons[i], lapsed)
	} else {
		in.addRepeat(next.Reasons[0], next.Out)
	}
}

// addRepeat counts seconds of a later outage for a reason. Another error is a reason of its own, also on the same host.
func (in *Incident) addRepeat(why Reason, out float64) {
	i := slices.IndexFunc(in.Reasons, func(r Reason) bool { return r.isLike(why) && r.errorKey() == why.errorKey() })
	if i < 0 && len(in.Reasons) >= maxReasons {
		return
	} else if i < 0 {
		i, in.Reasons = len(in.Reasons), append(in.Reasons, why)
	}
	if in.repeated == nil {
		in.repeated = map[int]float64{}
	}
	in.repeated[i] += out
}

func (in *Incident) isRepeatedBy(next *Incident) bool {
	pause := next.from.Sub(in.to)
	if in.kind != next.kind || in.headline != next.headline || in.Out > 0 != (next.Out > 0) || pause >= flapping {
		return false
	}
	sameError := len(in.Reasons) > 0 && in.Reasons[0].Detail != "" && in.Reasons[0].Detail == next.Reasons[0].Detail
	return pause < together || in.node == next.node || sameError
}

// grouped joins the incidents of several aliases that have the same reasons.
func grouped(all []*Incident) (groups []*Incident) {
	for _, in := range all {
		g := last(groups, in.isShared)
		if g == nil {
			groups = append(groups, in)
			continue
		}
		g.AtMost = g.AtMost || in.AtMost || math.Abs(in.Out-g.Out) >= noticeable.Seconds() // it has the longest time
		g.Unsure = g.Unsure || in.Unsure
		g.Aliases, g.Out, g.Omitted, g.to = append(g.Aliases, in.Aliases...), max(g.Out, in.Out), g.Omitted+in.Omitted, latest(g.to, in.to)
		g.Events = append(g.Events, selected(in.Events, func(e Event) bool { return e.Entry.Alias != "" })...)
		slices.SortStableFunc(g.Events, func(a, b Event) int { return a.Time.Compare(b.Time) })
	}
	return groups
}

// isShared reports whether an earlier incident of other aliases is the same one.
func (in *Incident) isShared(g *Incident) bool {
	same := func(a, b Reason) bool { return a.isLike(b) && a.Detail == b.Detail }
	if in.from.Sub(g.from) >= atOnce || math.Abs(in.Out-g.Out) >= atOnce.Seconds() || slices.Contains(g.Aliases, in.Aliases[0]) {
		return false
	}
	return len(in.Reasons) > 0 && slices.EqualFunc(g.Reasons, in.Reasons, same) && g.Out > 0 == (in.Out > 0) && g.headline == in.headline &&
		g.cachedFor == in.cachedFor && g.Times == in.Times
}

// finish writes the sentences of an incident, and bounds its events.
func (t *timeline) finish(in *Incident) Incident {
	if in.Begin = in.from; !in.lasts() {
		in.End = in.to
	}
	in.Title, in.Causes, in.Again = terminal.Printable(in.title()), []string{}, append([]string{}, in.Again...)
	in.Lasting = in.lastingReason(t.now)
	needsNoOrder := slices.ContainsFunc(in.Reasons, func(r Reason) bool { return !r.isOrder() }) // so a failover can bring it back
	for _, r := range in.Reasons {
		in.Causes = append(in.Causes, terminal.Printable(t.long(r)))
		if r.again != "" && !slices.Contains(in.Again, r.again) && !(r.isOrder() && needsNoOrder) {
			in.Again = append(in.Again, r.again)
		}
	}
	for i, text := range in.Again {
		in.Again[i] = terminal.Printable(text)
	}
	more := max(0, len(in.Events)-maxEvents)
	in.Events, in.Omitted = append([]Event{}, in.Events[:len(in.Events)-more]...), in.Omitted+more
	in.Aliases, in.Reasons = append([]string{}, in.Aliases...), append([]Reason{}, in.Reasons...)
	return *in
}

// lastingReason returns the value of [Incident.Lasting].
func (in *Incident) lastingReason(now time.Time) (index int) {
	for i, out := range in.repeated {
		if out > in.Out/2 {
			return i
		}
	}
	if in.Out+in.Degraded == 0 || in.Times > 1 {
		return 0
	}
	longest := in.length(now) / 2
	isLongWaitForData := func(r Reason) bool { return r.Code == waitData && r.attempts.length(now) > longest }
	if i := slices.IndexFunc(in.Reasons, isLongWaitForData); i > 0 { // an order on another host has made no difference then
		return i
	}
	for i, r := range in.Reasons {
		length := r.extent().within(in.span).length(now) + r.returnedFor
		if r.Code == waitOrder && length > in.length(now)/2 {
			return i
		}
		if length > longest {
			index, longest = i, length
		}
	}
	return index
}

// bounded returns the length of an outage in words, with what is not certain about it.
func bounded(length time.Duration, mayBeLonger, mayBeShorter bool) string {
	switch {
	case mayBeLonger && mayBeShorter:
		return "about " + exactly(length)
	case mayBeLonger:
		return "at least " + exactly(length)
	case mayBeShorter:
		return "up to " + exactly(length)
	}
	return exactly(length)
}

func (in *Incident) title() string {
	names, were, are, out := brief(in.Aliases), "was", "is", bounded(seconds(in.Out), in.Unsure, in.AtMost)
	if len(in.Aliases) > 1 {
		were, are = "were", "are"
	}
	title := cmp.Or(in.Title, in.headline+" "+names)
	switch {
	case in.Subjects != nil:
		return in.Title
	case in.Out > 0 && in.Times > 1 && in.lasts():
		return fmt.Sprintf("%s %s down again: %d times, for %s in total", names, are, in.Times, out)
	case in.Out > 0 && in.Times > 1:
		return fmt.Sprintf("%s %s down %d times, for %s in total", names, were, in.Times, out)
	case in.Out > 0 && in.lasts():
		return fmt.Sprintf("%s %s down", names, are)
	case in.Out > 0:
		return fmt.Sprintf("%s %s down for %s", names, were, out)
	case in.Times > 1:
		return fmt.Sprintf("%s (%d times)", title, in.Times)
	}
	return title
}
