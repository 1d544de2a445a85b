package doctor

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file lets package availability judge the cluster, and gives each state its findings.

// Standing is the state of a service, a listener or a resolver.
type Standing struct {
	availability.Subject
	HostName string // of a listener or a resolver
	State    availability.State
	Since    time.Time // zero: not known
	// OrEarlier reports that the state may have begun before Since.
	OrEarlier bool
	// OrLater reports that it may have begun so much after Since that this matters.
	OrLater bool
	// unnoticed is by how much it may have begun after Since, which is then the last good check or poll.
	unnoticed time.Duration
	// Causes are the findings because of which it is not up: what has begun that, then what prolongs it.
	Causes []Finding
}

// Standing returns the state of a subject. It is unknown if no host has told of the subject.
func (a Assessment) Standing(subject availability.Subject) Standing {
	if i := slices.IndexFunc(a.Subjects, func(s Standing) bool { return s.Subject == subject }); i >= 0 {
		return a.Subjects[i]
	}
	return Standing{Subject: subject}
}

// Own returns the address of the host that looks.
func (a Assessment) Own() netip.Addr {
	for _, h := range a.Hosts {
		if h.Own {
			return h.Address
		}
	}
	return netip.Addr{}
}

// judgeSubjects finds the state of each subject, while each problem is still a fault of its own.
// The subjects that a fault harms are among its effects, so they pass to the fault that explains it.
func (x *search) judgeSubjects() {
	sight := availability.Sight{Services: x.Services, Outside: x.isOutside(), Occupied: x.occupied, Untold: map[netip.Addr]bool{}}
	for _, h := range x.Hosts {
		sight.Hosts = append(sight.Hosts, h.Host)
		sight.Untold[h.Address] = h.Untold != nil || h.Own && x.JustStarted // it has not found its problems again yet
	}
	sight.ResolverOf, sight.Silent = map[netip.Addr][]string{}, x.lastHeartbeats()
	for _, h := range x.telling() {
		sight.Local = append(sight.Local, h.subjects()...)
		sight.ResolverOf[h.Address] = h.Facts.ResolverOf
	}
	for _, f := range x.found {
		sight.Problems = append(sight.Problems, f.Problem)
	}
	x.standings = map[availability.Subject]availability.Standing{}
	for _, s := range availability.Judge(sight) {
		if s.FromLastGood { // until a host tells when it has noticed that
			s.Unnoticed = x.Now.Sub(s.Since)
		}
		x.standings[s.Subject] = s
		for _, i := range s.Causes {
			x.found[i].harm(s.Subject)
		}
	}
	x.dateSubjects()
}

// lastHeartbeats returns those of the hosts that have just fallen silent. They date an outage that no host
// records yet: if no standby can take over, that happens only when gossip finds the active host dead.
func (x *search) lastHeartbeats() map[netip.Addr]time.Time {
	all := map[netip.Addr]time.Time{}
	for _, h := range x.Hosts {
		if h.Watched && h.Contact == roster.Silent {
			all[h.Address] = h.Heard
		}
	}
	return all
}

// dateSubjects takes from the hosts that watch a subject since when it has its state.
func (x *search) dateSubjects() {
	dated := map[availability.Subject]bool{}
	for _, h := range x.telling() {
		for _, p := range h.Facts.Lasting {
			s, judged := x.standings[p.Subject]
			if judged && s.State == p.State && (!dated[p.Subject] || p.From.Before(s.Since)) {
				x.standings[p.Subject], dated[p.Subject] = datedBy(s, p), true
			}
		}
	}
	x.hedges = hedges{relapsed: x.relapses(), mayBeOlder: map[availability.Subject]bool{}}
	x.extendAcrossHosts()
	x.shortenOutages()
	x.hedgeSequels()
	x.hedgeUndated(dated)
	x.hedgeLateNews()
}

// datedBy returns a standing with the beginning of a period.
func datedBy(s availability.Standing, p availability.Period) availability.Standing {
	s.Since, s.OrEarlier, s.Unnoticed = p.From, p.OrEarlier, time.Duration(p.Unnoticed*float64(time.Second))
	return s
}

// smallDoubt is by how much a length can be too long without saying so. Checks of each second stay below it.
const smallDoubt = 3 * time.Second

// beginsAfter reports whether the state may have begun after a time: by more than smallDoubt, and by
// more than a tenth of the length since then.
func (s Standing) beginsAfter(since, now time.Time) bool {
	return !since.IsZero() && s.Since.Add(s.unnoticed).Sub(since) > max(smallDoubt, now.Sub(since)/10)
}

// shortenOutages lets no outage begin before a host has last served clients. Other hosts can miss a short service.
func (x *search) shortenOutages() {
	for _, h := range x.telling() {
		for _, p := range h.Facts.Lasting {
			if s := x.standings[p.Subject]; p.AfterService && s.State == availability.Down && p.From.After(s.Since) {
				x.standings[p.Subject] = datedBy(s, p)
			}
		}
	}
}

// extendAcrossHosts dates an outage or a degraded time from its beginning on an earlier active host.
func (x *search) extendAcrossHosts() {
	var ended []availability.Period
	for _, h := range x.telling() {
		ended = append(ended, h.Facts.Ended...)
	}
	for _, w := range x.witnessed() {
		w.To = w.To.Add(availability.Takeover - availability.HandOver) // it may have gone on untested
		ended = append(ended, w.Period)
	}
	slices.SortFunc(ended, func(a, b availability.Period) int { return b.From.Compare(a.From) })
	for _, p := range ended {
		s := x.standings[p.Subject]
		if !x.relapsed[p.Subject] && s.State == p.State && p.From.Before(s.Since) && s.Since.Sub(p.To) <= availability.HandOver {
			if certain := s.Since.Add(s.Unnoticed); certain.Sub(p.To) > availability.HandOver/2 { // clients may have been served in between
				p.OrEarlier, p.Unnoticed = true, certain.Sub(p.From).Seconds()
			}
			x.standings[p.Subject] = datedBy(s, p)
		}
	}
}

// witnessed returns the periods that testers know. The host at which one began dates it, if it still can.
func (x *search) witnessed() (all []availability.Witnessed) {
	for _, tester := range x.telling() {
		for _, w := range tester.Facts.Witnessed {
			if h := x.hosts[w.BeganAt]; h != nil && h.Untold == nil {
				w = w.DatedBy(h.Facts.Ended, h.Facts.Lasting)
			}
			all = append(all, w)
		}
	}
	return all
}

// severity returns how urgent a fault is by what clients get. It is critical if a subject is down
// because of it, or may be. A fault that would harm clients on another host is a warning at most.
func (x *search) severity(f *fault) problem.Severity {
	worst := availability.Up
	for _, e := range f.effects {
		if s, harms := x.standings[e.harms]; harms && s.State.Compare(worst) > 0 {
			worst = s.State
		}
	}
	switch {
	case worst == availability.Down, worst == availability.Unknown:
		return problem.Critical
	case worst == availability.Degraded:
		return max(f.Severity, problem.Warning)
	case f.Harm() != problem.Harmless:
		return min(f.Severity, problem.Warning)
	}
	return f.Severity
}

// harm notes that the fault is a cause of the state of a subject.
func (f *fault) harm(subject availability.Subject) {
	f.effects = append(f.effects, effect{host: f.Host, alias: f.Alias, harms: subject})
}

// subjects returns the listeners, the checked static names and the resolver of a host.
func (h *Host) subjects() (all []availability.Subject) {
	for _, l := range h.Facts.Listeners {
		all = append(all, availability.OfListener(l.Name, h.Address))
	}
	for _, name := range h.Facts.Statics {
		all = append(all, availability.OfService(name))
	}
	if h.Facts.Resolver {
		all = append(all, availability.OfResolver(h.Address))
	}
	return all
}

// subjects returns the standings with their findings, the worst first.
func (x *search) subjects(findings []Finding) (all []Standing) {
	causes := map[availability.Subject][]Finding{}
	for _, f := range findings {
		for _, subject := range f.Harms() {
			causes[subject] = append(causes[subject], f)
		}
	}
	for subject, s := range x.standings {
		s = x.withHedges(s)
		standing := Standing{Subject: subject, State: s.State, Since: s.Since, OrEarlier: s.OrEarlier, unnoticed: s.Unnoticed, Causes: causes[subject]}
		standing.OrLater = standing.beginsAfter(s.Since, x.Now)
		slices.SortStableFunc(standing.Causes, compareCauseFirst)
		if subject.Host.IsValid() {
			standing.HostName = x.name(subject.Host)
		}
		all = append(all, standing)
	}
	slices.SortFunc(all, func(a, b Standing) int { return cmp.Or(b.State.Compare(a.State), a.Subject.Compare(b.Subject)) })
	return all
}

// Harms returns the subjects that are not up because of the finding.
func (f Finding) Harms() (all []availability.Subject) {
	for _, e := range f.effects {
		if e.harms.Kind != "" {
			all = append(all, e.harms)
		}
	}
	slices.SortFunc(all, availability.Subject.Compare)
	return slices.Compact(all)
}
