package why

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/doctor"
)

// This file has the first sentences of an explanation.

func (p *present) say(format string, args ...any) {
	p.summary = append(p.summary, terminal.Printable(fmt.Sprintf(format, args...)))
}

func labels(all []roster.Candidate) (names []string) {
	for _, c := range all {
		names = append(names, c.Label())
	}
	return names
}

func (p *present) state() availability.State {
	return p.Assessment.Standing(availability.OfService(p.Alias)).State
}

// mayOverlookHosts reports whether a host can have the service without this one hearing of it.
func (p *present) mayOverlookHosts() bool {
	return p.isStateUnknown || slices.ContainsFunc(p.service.Candidates, p.isSilent)
}

func (p *present) summarize() {
	if p.Excluded != "" {
		p.say("THIS HOST IS NOT IN THE CLUSTER: %s.", p.Excluded)
		p.say("So what follows may be wrong: ask another host, too.")
	}
	active := p.service.Select(roster.Candidate.HasDuty)
	if responding := selected(active, func(c roster.Candidate) bool { return !p.isSilent(c) }); len(responding) > 0 {
		active = responding // the table may not show yet that another host has taken over
	}
	if !p.service.HasDuty() {
		p.sayServed(slices.DeleteFunc(active, p.service.IsSpare))
		return
	}
	outages, told := p.outages(), Reason{}
	p.sayPause()
	switch len(active) {
	case 0:
		p.sayVacancy(outages)
		p.sayProspects()
	case 1:
		told = p.sayActive(active[0])
		p.sayFuture(active[0])
	default:
		p.say("%s is active on %s at the same time: %s.", p.Alias, count(len(active), "host"), list(labels(active)))
	}
	p.sayData()
	p.sayLastOutage(outages, told)
	if o := last(p.unproved(), func(o *outage) bool { return !o.lasts() }); o != nil {
		p.say("No journal proves that clients were served from %s to %s: %s.", p.clock(o.from), p.clock(o.to), p.short(o.reasons[0]))
	}
}

// sayServed explains an alias that each healthy node serves.
func (p *present) sayServed(active []roster.Candidate) {
	switch {
	case len(active) > 0 && p.state() == availability.Down:
		p.say("%s is published by %s, of %s.", p.Alias, list(labels(active)), count(len(p.service.Candidates), "host"))
	case len(active) > 0:
		p.say("%s is served by %s, of %s.", p.Alias, list(labels(active)), count(len(p.service.Candidates), "host"))
	case p.mayOverlookHosts():
		p.say("No host that responds serves %s.", p.Alias)
	default:
		p.say("No host serves %s.", p.Alias)
	}
}

// sayVacancy explains that no host is known to be active.
func (p *present) sayVacancy(outages []*outage) {
	silent := labels(p.service.Select(p.isSilent))
	o := last(outages, func(o *outage) bool { return o.lasts() })
	switch {
	case p.state() == availability.Degraded:
		p.say("No host has finished taking over %s.", p.Alias)
	case len(silent) == 1:
		p.say("This host hears of no host on which %s is active. %s may be active: it does not respond.", p.Alias, silent[0])
	case len(silent) > 1:
		p.say("This host hears of no host on which %s is active. %s may be active: they do not respond.", p.Alias, strings.Join(silent, " or "))
	case p.isStateUnknown:
		p.say("This host hears of no host on which %s is active.", p.Alias)
	case o != nil && !o.unsure && (!o.atMost || p.vacantSince(o).After(o.from)): // a last sign of life dates no release
		p.say("%s has been active on no host %s.", p.Alias, p.since(p.vacantSince(o)))
	default:
		p.say("%s is active on no host.", p.Alias)
	}
	switch {
	case o == nil, silent != nil && (o.reasons[0].Code == Silence || o.reasons[0].Code == Unknown):
	case o.reasons[0].Code == Unknown && !o.reasons[0].Node.IsValid(): // no journal has a host that served it
	case o.unsure: // other hosts may have served since
		p.say("As far as this host knows, %s was served last at %s: %s.", p.Alias, p.clock(cmp.Or(o.continues, o).from), p.long(o.reasons[0]))
	case silent != nil:
		p.say("As far as this host knows, %s has counted as down since %s: %s.", p.Alias, p.clock(o.from), p.long(o.reasons[0]))
	case o.reasons[0].isSampled, o.atMost:
		p.say("%s was last known to work at %s: %s.", p.Alias, p.clock(o.from), p.long(o.reasons[0]))
	default:
		p.say("%s has counted as down since %s: %s.", p.Alias, p.clock(o.from), p.long(o.reasons[0]))
	}
}

// vacantSince returns when the last host released the service. Its outage can begin before that,
// or after it if a host has served clients without becoming active.
func (p *present) vacantSince(o *outage) time.Time {
	since := o.from
	isUnfinished := func(t *tenure) bool { return t.took != nil && t.active == nil }
	for _, t := range selected(p.tenures, isUnfinished) {
		since = earliest(since, t.from)
	}
	for _, t := range p.tenures {
		if !t.lasts() && !isUnfinished(t) {
			since = latest(since, t.to)
		}
	}
	return since
}

// sayProspects explains who takes over a duty that no host has, and what that waits for.
func (p *present) sayProspects() {
	busy := false
	for _, c := range p.service.Select(func(c roster.Candidate) bool { return c.IsAlive() && !p.isSilent(c) }) {
		switch {
		case p.attempt(c) != "":
			p.say("%s is taking over: %s.", c.Label(), p.attempt(c))
			busy = true
		case c.Role == roster.Stopping:
			p.say("Any takeover waits for %s: %s.", c.Label(), p.releasing(c))
			busy = true
		case !p.works(c):
		case p.report(c).AwaitsWatchdog.IsValid():
			p.say("%s takes over when the watchdog of %s has had its time.", c.Label(), p.names([]netip.Addr{p.report(c).AwaitsWatchdog})[0])
			busy = true
		case c.Refused || p.report(c).Awaits != nil:
			p.say("%s is to take over, but %s.", c.Label(), p.doubt(c))
		case c.HookFailed():
			p.say("%s could not take over: %s.", c.Label(), withoutStop(p.doubt(c)))
		}
	}
	switch next, found := p.failover().Next(); {
	case busy:
	case p.service.Follows():
		p.sayChoice()
	case p.isOccupied():
		p.say("No host takes over while %s answers for the virtual IP.", p.occupant())
	case !found && p.mayOverlookHosts():
		p.say("No host that responds can take over now.")
	case !found:
		p.say("No host can take over now.")
	case next.Readiness == roster.Ready:
		p.say("%s is next to take over.", next.Label())
	case next.HookFailed():
		p.say("No host is ready. Those that have failed keep trying.")
	default:
		p.say("No host is ready. %s would be next, but %s.", next.Label(), p.doubt(next))
	}
}

// sayActive explains the host that has the duty. It returns the reason that it has named.
func (p *present) sayActive(c roster.Candidate) (told Reason) {
	n, where := p.report(c), fmt.Sprintf("%s (%s)", c.Label(), c.Address)
	t := last(p.tenures, func(t *tenure) bool { return t.node == c.Address && t.lasts() })
	if !p.works(c) && !c.Serves() && n.CheckError != "" {
		p.say("%s does not work: %s, which is active, is %s.", p.Alias, c.Label(), p.health(c))
	}
	switch {
	case p.isSilent(c) && c.Contact == roster.Deaf:
		p.say("%s is active on %s: %s.", p.Alias, where, heard)
	case n.IsHeard:
		p.say("%s is active on %s: %s. To test the network: mrkmctl doctor", p.Alias, where, unanswered)
	case p.isSilent(c):
		p.say("%s is active on %s, as far as this host knows: %s does not respond.", p.Alias, where, c.Label())
	case c.Role == roster.Starting:
		p.say("%s.", with(c.Label()+" is taking over "+p.Alias, p.attempt(c)))
	case t == nil || t.active == nil:
		p.say("%s is active on %s.", p.Alias, where)
	default:
		p.say("%s has been active on %s %s.", p.Alias, where, p.since(t.active.Time))
	}
	p.sayReach(c, t)
	if t == nil || t.took == nil {
		return told
	}
	verb := "took over"
	if c.Role == roster.Starting {
		verb = "takes over"
	}
	if told = p.whyTaken(t); told.Code == Unknown {
		p.say("%s %s, and %s.", c.Label(), verb, p.long(told))
	} else {
		p.say("%s %s because %s.", c.Label(), verb, p.long(told))
	}
	p.sayOverlaps(t)
	return told
}

// sayReach explains what keeps clients from the active host. t is its tenure, or nil.
func (p *present) sayReach(c roster.Candidate, t *tenure) {
	n := p.report(c)
	if n.Unreachable != "" {
		p.say("A VIRTUAL IP IS CUT OFF THERE: %s.", n.Unreachable)
		if !p.service.IsExclusive() && slices.ContainsFunc(p.service.Candidates, p.isSilent) {
			p.say("Another host may be active, too.")
		}
	}
	if len(n.Contested) > 0 {
		p.say("CLIENTS MAY REACH ANOTHER MACHINE, which has %v, too.", n.Contested[0].Address)
	}
	if t != nil {
		if d := last(t.doubts, (*lapse).lasts); d != nil {
			p.say("CLIENTS MAY NOT ARRIVE THERE: %s at %s, and no journal proves that they were served since then.", p.short(d.why), p.clock(d.from))
		}
	}
	switch {
	case t == nil || t.active == nil || !t.active.Entry.Undelivered:
	case t.delivered == nil:
		p.say("CLIENTS DO NOT ARRIVE THERE YET: the cloud has not confirmed that it delivers the address to %s.", c.Label())
	default:
		p.say("The cloud has delivered the address there since %s, %s later.", p.clock(t.from), exactly(t.from.Sub(t.active.Time)))
	}
}

// sayOverlaps reports that another host was active during this tenure.
func (p *present) sayOverlaps(t *tenure) {
	all := selected(p.overlaps(), func(r Reason) bool { return (r.Node == t.node || r.Other == t.node) && t.has(r.Time) })
	if len(all) == 0 {
		return
	}
	both := all[len(all)-1]
	other := both.Node
	if other == t.node {
		other = both.Other
	}
	p.say("%s was active, too, from %s to %s. Clients may have written on both.",
		p.name(other), p.clock(both.Time), p.clock(both.Time.Add(seconds(both.Seconds))))
}

// sayFuture explains what happens if the active host dies, and whether the duty returns by itself.
func (p *present) sayFuture(c roster.Candidate) {
	if c.Role != roster.Active {
		return
	}
	p.sayFailover(c)
	if p.isCloudSilent() {
		p.say("But clients would not follow before the cloud responds again.")
	}
	if !p.sayRanks(c) {
		p.sayReturn(c)
	}
}

// isCloudSilent reports whether a cloud moves the address of the alias, and cannot be asked.
func (p *present) isCloudSilent() bool {
	return slices.ContainsFunc(p.events, func(e *Event) bool { return e.Entry.Undelivered }) &&
		slices.ContainsFunc(p.findings, func(f doctor.Finding) bool { return f.Code == problem.CloudSilent.Code })
}

// sayReturn explains whether a host of a better priority gets the duty back.
func (p *present) sayReturn(c roster.Candidate) {
	all := p.service.Select(func(o roster.Candidate) bool { return o.Priority < c.Priority && !o.Paused })
	if len(all) == 0 || c.Follows {
		return
	}
	better := all[max(0, slices.IndexFunc(all, func(o roster.Candidate) bool { return o.Readiness == roster.Ready }))]
	circling := last(p.events, func(e *Event) bool {
		return e.Node == c.Address && (e.isTakeover() || e.Entry.Cause.Is(cause.Circling))
	})
	switch n := p.report(c); {
	case isBarred(better):
		p.say("%s has a better priority, but %s.", better.Label(), barredWords(better))
	case c.Form == roster.Rounds:
		p.say("%s has a better priority: it takes over again as soon as it is healthy.", better.Label())
	case n.Missing != 0: // only the active host knows its preempt
	case n.Preempt > 0 && circling != nil && !circling.isTakeover():
		p.say("%s has a better priority, but the service moved in a circle: it does not leave %s by itself until %s after its takeover.", better.Label(), c.Label(), circling.Entry.Cause.Detail)
	case n.Preempt > 0:
		p.say("%s has a better priority: it takes over again after it has been healthy for %s.", better.Label(), spell(seconds(n.Preempt)))
	case better.Readiness == roster.Ready:
		p.say("No automatic failback to %s (preempt is off on %s). To move it: mrkmctl move %s %s", better.Label(), c.Label(), shell.Word(p.Alias), shell.Word(better.Label()))
	default:
		p.say("No automatic failback to %s (preempt is off on %s).", better.Label(), c.Label())
	}
}

// sayLastOutage says how long clients were out the last time, and what the sentences before lack of its reasons.
func (p *present) sayLastOutage(outages []*outage, told Reason) {
	o := last(outages, func(o *outage) bool { return !o.lasts() && !o.unsure && !o.outlastsWatch })
	if o == nil || p.goesOn(o) {
		return
	}
	before, reasons := "", []string{}
	if outages[len(outages)-1].lasts() {
		before = "Before that, "
	}
	if p.lacksBeginning(o) && o.atMost { // neither end is known
		p.say("%s%s was down around %s. For how long, and why, is in the missing journal of %s.", before, p.Alias, p.clock(o.to), p.name(o.reasons[0].Node))
		return
	}
	for _, r := range p.outageIncident(o, nil).Reasons {
		switch {
		case r.isLike(told), r.Code == Unknown, len(reasons) == 2:
		case r.Code == Meanwhile:
			reasons = append(reasons, r.Detail)
		default:
			reasons = append(reasons, cmp.Or(r.harm(), p.short(r)))
		}
	}
	text := fmt.Sprintf("%s%s was down for %s, until %s", before, p.Alias, bounded(o.length(p.now), false, p.mayBeShorter(o)), p.clock(o.to))
	if isSampled := p.hasGlitches(o.span); isSampled || p.mayBeLonger(o) {
		text = fmt.Sprintf("%s%s was down for %s, around %s", before, p.Alias, bounded(o.certain(p.now), true, isSampled || p.mayBeShorter(o)), p.clock(o.to))
	}
	p.say("%s. All outages: mrkmctl why %s --since 7d", with(text, strings.Join(reasons, "; ")), shell.Word(p.Alias))
}

// goesOn reports whether the service has been down since well before the end that the journals give an outage.
// The wait for a dead host makes the other journals seconds older than the state.
func (p *present) goesOn(o *outage) bool {
	return p.news != nil && p.news.State == availability.Down && !p.news.Since.IsZero() && o.to.Sub(p.news.Since) > moment
}

func isBarred(c roster.Candidate) bool { return barredWords(c) != "" }

// barredWords returns the order or the setting that keeps a host from taking the duty back, however healthy it is, or "".
func barredWords(c roster.Candidate) string {
	switch {
	case c.Drained:
		return "it is drained"
	case c.Reserved:
		return "it never takes over by itself"
	case c.Frozen:
		return "it is frozen"
	}
	return ""
}
