package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// This file draws the story of an alias as lanes: one for its clients, and one for each host. A lane
// begins as not known, and each record paints over a part of it.

// State is what clients or a host experience for a while.
type State string

// The states. The zero value is not known.
const (
	Served   State = "served"   // by Host; without one, by each healthy host
	Out      State = "out"      // no host served clients
	Degraded State = "degraded" // some clients were not served, or may not have been
	Handover State = "handover" // between two hosts, too short for clients to notice
	Split    State = "split"    // two hosts were active

	Idle     State = "idle" // the daemon ran, and the host was not active
	Waiting  State = "waiting"
	Starting State = "starting"
	Active   State = "active"
	Stopping State = "stopping"
	Failing  State = "failing" // the host could not serve clients
)

// Stretch is a part of a lane. It lasts until the next one begins.
type Stretch struct {
	From  time.Time `json:"from"`
	State State     `json:"state,omitempty"`
	Code  Code      `json:"code,omitempty"` // why it is out, fails or waits
	Host  string    `json:"host,omitempty"`
	// Assumed reports that a host had the service, and that nobody has recorded what its clients got. It is no uptime.
	Assumed bool `json:"assumed,omitempty"`
}

// Lane has stretches, the oldest first. The time before the first one is not known.
type Lane []Stretch

// at returns what a lane has at a time, as a stretch that begins then.
func (l Lane) at(t time.Time) (s Stretch) {
	if i := l.index(t.Add(1)); i > 0 {
		s = l[i-1]
	}
	s.From = t
	return s
}

// index returns how many stretches begin before a time.
func (l Lane) index(t time.Time) int {
	i, _ := slices.BinarySearchFunc(l, t, func(s Stretch, t time.Time) int { return s.From.Compare(t) })
	return i
}

// paint replaces what a lane has during a span.
func (l *Lane) paint(when span, s Stretch) {
	if !when.to.After(when.from) {
		return
	}
	s.From = when.from
	*l = slices.Replace(*l, l.index(when.from), l.index(when.to.Add(1)), s, l.at(when.to))
}

// part returns a lane during a span, without stretches that repeat the one before.
func (l Lane) part(when span) Lane {
	part, before := Lane{}, Stretch{}
	for _, s := range slices.Concat(Lane{l.at(when.from)}, l[l.index(when.from.Add(1)):l.index(when.to)]) {
		if before.From = s.From; s != before {
			part, before = append(part, s), s
		}
	}
	return part
}

// recorded returns the part of a span of a tenure that is no assumption.
func (s *story) recorded(t *tenure, when span) span {
	switch {
	case t.active != nil || t.took != nil || t.seen && !t.from.IsZero():
		return when
	case t.seen:
		return span{}
	}
	// No takeover began it. The host has had the alias since the last event that may have brought it.
	r, since := replay{story: s}, s.nodes[t.node].Journal[0].Time
	for _, e := range s.events {
		if e.Node == t.node && r.mayBring(e) {
			since = e.Time
		} else if e.Node == t.node && e.Entry.Alias != "" {
			break
		}
	}
	since = earliest(since, s.recordedSince(t.node))
	return when.within(span{latest(since, s.gaps[t.node]), forever})
}

// clients returns the lane of the clients.
func (s *story) clients() (l Lane) {
	for _, t := range s.tenures {
		s.paintService(&l, t, t.lapses, Stretch{State: Served, Assumed: true})
	}
	for _, t := range s.tenures {
		s.paintService(&l, t, slices.Concat(t.lapses, s.unwatched(t)), Stretch{State: Served})
	}
	for i := 1; i+1 < len(l); i++ {
		if l[i].State == "" && l[i+1].From.Sub(l[i].From) < noticeable {
			l[i].State = Handover
		}
	}
	assumed := l.assumed()
	for _, overlap := range s.overlaps() {
		both := span{overlap.Time, overlap.Time.Add(seconds(overlap.Seconds))}
		l.paint(both, Stretch{State: Split})
		for _, part := range selected(assumed, both.touches) { // two hosts that nobody watched prove no more than one
			l.paint(part.within(both), Stretch{State: Split, Assumed: true})
		}
	}
	for _, r := range s.harms(availability.Degraded) {
		l.paint(r.span, stretchOf(r.state))
	}
	for _, o := range slices.Concat(s.unproved(), s.outages()) {
		if o.unsure {
			l.paint(o.span, Stretch{})
		} else {
			l.paint(o.span, Stretch{State: Out, Code: o.reasons[0].Code})
		}
		for _, part := range o.unseen {
			l.paint(part.span, Stretch{})
		}
	}
	s.paintStatic(&l)
	l.paint(span{to: s.horizon()}, Stretch{})
	return l
}

// assumed returns the times of the stretches that are only assumed.
func (l Lane) assumed() (all []span) {
	for i, stretch := range l {
		when := span{stretch.From, forever}
		if i+1 < len(l) {
			when.to = l[i+1].From
		}
		if stretch.Assumed {
			all = append(all, when)
		}
	}
	return all
}

// paintService paints a tenure without some lapses.
func (s *story) paintService(l *Lane, t *tenure, lapses []*lapse, served Stretch) {
	if !s.dutiless {
		served.Host = s.name(t.node)
	}
	known := s.withStates(t.node)
	for _, by := range t.services(lapses) {
		l.paint(s.recorded(t, by.span).within(known), served)
	}
}

// unwatched returns the times of which no journal says what the clients of a tenure got.
func (s *story) unwatched(t *tenure) (all []*lapse) {
	if t.seen { // only its host records harms
		return []*lapse{{span: span{to: forever}}}
	}
	for _, still := range s.standstills[t.node] {
		all = append(all, &lapse{span: still.span})
	}
	for _, r := range s.recordsOn(t.node) {
		if r.isUnknown() && !r.event.Entry.Vacant { // its host did not know either
			all = append(all, &lapse{span: r.span})
		}
	}
	for _, cut := range slices.Concat(s.cuts(t.node, t.span), s.disputedSilences(t), s.isolations(t.node, t.span), s.undecidedCuts(t.node)) { // its host does not notice that
		if !t.explains(cut) {
			all = append(all, &lapse{span: cut.span})
		}
	}
	return all
}

// host returns the lane of a host.
func (s *story) host(node netip.Addr) (l Lane) {
	for _, m := range s.missesOf(node, span{to: forever}) {
		l.paint(m.span, Stretch{State: Failing, Code: Silence})
	}
	s.paintRuns(&l, node)
	s.paintEvents(&l, node)
	for _, t := range selected(s.tenures, func(t *tenure) bool { return t.node == node }) {
		s.paintTenure(&l, t)
	}
	for _, e := range s.timeline.events[s.alias] {
		if e.Node == node && e.is(journal.HookEnded) && e.isFailure() {
			l.paint(e.lasted(), Stretch{State: Failing, Code: HookFailed})
		} else if e.Node == node && e.is(journal.HookEnded) && e.Entry.Status == "inactive" {
			l.paint(e.lasted(), Stretch{State: Stopping})
		}
	}
	return l
}

// paintTenure paints when a host had the duty, and the fault that ended that.
func (s *story) paintTenure(l *Lane, t *tenure) {
	if t.took != nil {
		l.paint(span{t.took.Time, earliest(t.from, t.to)}, Stretch{State: Starting})
	}
	active := t.span
	for _, lapse := range t.lapses {
		if lapse.why.Code == Silence { // no journal proves that the host went on
			active.to = earliest(active.to, lapse.from)
		}
	}
	l.paint(s.recorded(t, active), Stretch{State: Active})
	for _, lapse := range t.lapses {
		l.paint(s.recorded(t, lapse.within(t.span)), Stretch{State: Failing, Code: lapse.why.Code})
	}
	ended := Stretch{State: Failing, Code: t.ending().Code}
	release := last(s.timeline.events[s.alias], func(e *Event) bool { return e.Node == t.node && e.is(journal.Inactive) && e.began().Equal(t.to) })
	switch {
	case release != nil && words[ended.Code].fault:
		l.paint(span{t.to, release.Time}, ended)
	case t.seen && l.at(t.to).State == "" && (ended.Code == Stopped || ended.Code == Silence):
		l.paint(span{t.to, s.nextNews(*l, t)}, ended)
	}
}

// nextNews returns when something is known of the host of a tenure again, after its end.
func (s *story) nextNews(l Lane, t *tenure) time.Time {
	next := forever
	for _, stretch := range l[l.index(t.to.Add(1)):] {
		if stretch.State != "" {
			next = earliest(next, stretch.From)
		}
	}
	for _, e := range during(s.events, span{t.to, next}) {
		if e.is(journal.Joined) && e.Entry.Peer == t.node {
			return e.Time
		}
	}
	return next
}

// paintRuns paints when the daemon of a host ran, and why it did not in between.
func (s *story) paintRuns(l *Lane, node netip.Addr) {
	if len(s.runs[node]) == 0 {
		return
	}
	known := span{latest(s.nodes[node].Journal[0].Time, s.gaps[node]), forever}
	for _, r := range s.runs[node] {
		end, why := r.to, s.stopped(node, r)
		if r.crashed {
			end, why = s.crashTime(node, r), s.crash(node, r)
		}
		l.paint(span{r.from, end}.within(known), Stretch{State: Idle})
		l.paint(span{end, r.back}.within(known), Stretch{State: Failing, Code: why.Code})
	}
}

// paintEvents paints what a host has recorded while it was not active.
func (s *story) paintEvents(l *Lane, node netip.Addr) {
	events := selected(s.timeline.events[s.alias], func(e *Event) bool { return e.Node == node })
	for i, e := range events {
		switch {
		case e.is(journal.Unhealthy):
			sick := span{e.began(), e.run.to}
			if k := slices.IndexFunc(events[i:], func(e *Event) bool { return e.is(journal.Healthy) }); k >= 0 {
				sick.to = earliest(sick.to, events[i+k].Time)
			}
			l.paint(sick, Stretch{State: Failing, Code: CheckFailed})
		case e.is(journal.Waited) && !e.Entry.Cause.Is(cause.WaitHealth): // then its check says more
			l.paint(e.lasted(), Stretch{State: Waiting, Code: s.wait(e, e.lasted()).Code})
		}
	}
}

// Picture shows an incident of one alias, with some time before and after it.
type Picture struct {
	Alias   string     `json:"alias"`
	From    time.Time  `json:"from"`
	To      time.Time  `json:"to,omitzero"` // zero: the incident lasts
	Clients Lane       `json:"clients"`
	Hosts   []HostLane `json:"hosts"`
	// Omitted is how many more hosts publish the alias.
	Omitted int `json:"omitted,omitempty"`
}

// HostLane is the lane of a host.
type HostLane struct {
	Host string `json:"host"`
	Lane Lane   `json:"lane"`
}

// maxLanes is how many hosts a picture has.
const maxLanes = 6

// picture returns that of an incident. If there are too many hosts, those with a part in it stay.
func (s *story) picture(in *Incident, clients Lane) *Picture {
	shown := in.widened(max(time.Second, in.length(s.now)/2))
	p := &Picture{Alias: s.alias, From: shown.from, Clients: clients.part(shown.within(span{to: forever}))}
	if !in.lasts() {
		p.To = shown.to
	}
	hosts := selected([]netip.Addr{in.node}, netip.Addr.IsValid)
	for _, t := range s.tenures {
		if (span{t.began(), t.to}).touches(shown) && !slices.Contains(hosts, t.node) {
			hosts = append(hosts, t.node)
		}
	}
	for _, c := range s.service.Select(func(c roster.Candidate) bool { return !slices.Contains(hosts, c.Address) }) {
		hosts = append(hosts, c.Address)
	}
	p.Omitted = max(0, len(hosts)-maxLanes)
	for _, node := range slices.SortedFunc(slices.Values(hosts[:len(hosts)-p.Omitted]), netip.Addr.Compare) {
		p.Hosts = append(p.Hosts, HostLane{s.name(node), s.host(node).part(shown.within(span{to: forever}))})
	}
	return p
}
