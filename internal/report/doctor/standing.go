package doctor

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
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
	for i := range a.Subjects {
		if a.Subjects[i].Subject == subject {
			return a.Subjects[i]
		}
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

// unansweredSinceLoss returns [availability.Sight.Unanswered]. Long after a loss, a missed reply says
// nothing about it. If all replies are missed, that is the first sign of a loss.
func (x *search) unansweredSinceLoss() map[netip.Addr]bool {
	isJustLost := func(h Host) bool {
		return h.Contact == roster.Silent || h.IsSilent() && x.Now.Sub(h.Since) < datedWithin
	}
	hasNoNews := func(h Host) bool { return h.IsAlive() && h.Unanswered && h.Untold != nil } // a late reply is news
	hasMissedAll := !slices.ContainsFunc(x.Hosts, func(h Host) bool { return !h.Own && !h.IsGone() && !hasNoNews(h) })
	if !hasMissedAll && !slices.ContainsFunc(x.Hosts, isJustLost) {
		return nil
	}
	all := map[netip.Addr]bool{}
	for _, h := range x.Hosts {
		all[h.Address] = h.Unanswered && h.IsAlive() && !h.Watched
	}
	return all
}

// heardElsewhere returns [availability.Sight.HeardElsewhere].
func (x *search) heardElsewhere() map[netip.Addr]bool {
	all := map[netip.Addr]bool{}
	for _, witness := range x.telling() {
		for address, hears := range witness.Facts.Hearing {
			h := x.hosts[address]
			if hears && !witness.Own && !witness.Unanswered && h != nil && h.Status == catalog.Dead {
				all[address] = true
			}
		}
	}
	return all
}

// judgeSubjects finds the state of each subject, while each problem is still a fault of its own.
// The subjects that a fault harms are among its effects, so they pass to the fault that explains it.
func (x *search) judgeSubjects() {
	sight := availability.Sight{Services: x.Services, Occupied: x.occupied, Untold: map[netip.Addr]bool{}}
	sight.Outside, sight.Unanswered = x.isOutside() || x.JustStarted, x.unansweredSinceLoss()
	sight.HeardElsewhere, sight.InFlux = x.heardElsewhere(), x.InFlux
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
		x.standings[s.Subject] = x.dated(s)
		for _, i := range s.Causes {
			x.found[i].harm(s.Subject)
		}
	}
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
