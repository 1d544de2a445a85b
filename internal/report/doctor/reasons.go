package doctor

import (
	"cmp"
	"slices"
	"strings"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file finds the reasons of an outage beside its cause: why no other host serves.

// waysOut has the faults that one command ends, with their remedies in an outage that they prolong.
var waysOut = map[problem.Code]*problem.Row{
	problem.Drained.Code:  &problem.DrainProlongs.Row,
	problem.Frozen.Code:   &problem.FreezeProlongs.Row,
	problem.Paused.Code:   &problem.PauseProlongs.Row,
	problem.HeldBack.Code: &problem.HoldProlongs.Row,
}

// noteReasons makes each fault a reason of an outage that keeps a host from ending it.
func (x *search) noteReasons(s Service, impacts []impact) {
	subject := availability.OfService(s.Name)
	for _, f := range slices.Concat(faultsOf(impacts), x.faultsOfVoters(s)) {
		if x.isIdleDrain(f, s) {
			continue
		}
		if !f.harms(subject) {
			f.harm(subject)
			f.prolonged = append(f.prolonged, s.Name)
		}
		if waysOut[f.Code] != nil && isOnlyObstacle(f, s, impacts) {
			f.endsOutage = true
			f.Remedy = waysOut[f.Code].Remedy
			if (f.Code == problem.Drained.Code || f.Code == problem.Frozen.Code) && x.hasDatabase(s) {
				f.Remedy = mayAwaitData + strings.ToLower(f.Remedy[:1]) + f.Remedy[1:]
			}
		}
	}
}

// mayAwaitData limits a way out for a database. Only a takeover finds out whose data it needs.
const mayAwaitData = "Unless the takeover has to wait for the data of a failed host, "

func (x *search) hasDatabase(s Service) bool {
	return slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool {
		_, has := cmp.Or(x.hosts[c.Address], &Host{}).Facts.Standings[s.Name]
		return has
	})
}

// noteRemovals adds the hosts that an operator has removed from a service which no host serves. One
// that the service has outlived is no reason. They come before the hosts that went earlier.
func (x *search) noteRemovals(s Service) {
	subject := availability.OfService(s.Name)
	lastLoss := x.standings[subject].Since
	awaitsDate := lastLoss.IsZero() && slices.ContainsFunc(s.Candidates, roster.Candidate.IsAlive)
	if !s.Vacant || awaitsDate {
		return
	}
	for _, c := range s.Candidates {
		lost := cmp.Or(cmp.Or(x.hosts[c.Address], &Host{}).LastResponse(), c.Since)
		if !c.IsAlive() && lost.After(lastLoss) {
			lastLoss = lost
		}
	}
	for _, c := range s.Candidates {
		if c.Status == catalog.Removed && !c.Replaced && lastLoss.Sub(c.Since) <= availability.HandOver {
			p := problem.ServerRemoved.With(problem.Removal{Alias: s.Name, Name: c.Label(), Address: c.Address, Since: c.Since})
			f := &fault{Problem: p, prolonged: []string{s.Name}}
			f.harm(subject)
			x.found = slices.Insert(x.found, 0, f)
		}
	}
}

// isIdleDrain reports whether a fault is a drain that keeps no host from serving: its host has stayed active, or in the name.
func (x *search) isIdleDrain(f *fault, s Service) bool {
	c, _ := s.Candidate(f.Host)
	spares := func(h Hold) bool { return h.Alias == f.Alias && slices.Contains(h.Spared, s.Name) }
	return f.Code == problem.Drained.Code && (c.HasDuty() || slices.ContainsFunc(cmp.Or(x.hosts[f.Host], &Host{}).Facts.Holds, spares))
}

// awaitsFailover reports whether another host would end an outage if it could. None would while the
// active host passes its check, unless a cloud does not deliver its address or a unit dies without a ready standby.
// And none has to while a takeover is under way, unless it is blocked, or one has failed before it.
func (x *search) awaitsFailover(s Service, faults []*fault) bool {
	isTakingOver := func(c roster.Candidate) bool { return c.IsAlive() && c.Role == roster.Starting && !c.Failed }
	if !slices.ContainsFunc(s.Candidates, roster.Candidate.Serves) {
		return !slices.ContainsFunc(s.Candidates, isTakingOver) || s.Blocked || x.hasFailedTakeover(s.Name, faults)
	}
	isFrozen := slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool { return c.Frozen })
	hasStandby := slices.ContainsFunc(s.Candidates, isReadyStandby) && s.Quorum.Holds() && !s.Blocked && !isFrozen
	return slices.ContainsFunc(faults, func(f *fault) bool {
		return f.Alias == s.Name && (f.Code == problem.Undelivered.Code || f.isOfDyingUnit() && !hasStandby)
	})
}

func (f *fault) isOfDyingUnit() bool {
	return f.Is(problem.UnitDown.Row) || f.Code == problem.UnitKeepsDying.Code
}

// hasFailedTakeover reports whether a host has failed to take over a service during its present outage.
func (x *search) hasFailedTakeover(alias string, faults []*fault) bool {
	began := x.standings[availability.OfService(alias)].Since
	return slices.ContainsFunc(faults, func(f *fault) bool {
		isTakeover := f.Code == problem.TakeoverFailed.Code && !f.Is(problem.FailedInService.Row)
		return isTakeover && f.Alias == alias && !f.Since.Before(began)
	})
}

func faultsOf(impacts []impact) (all []*fault) {
	for _, i := range impacts {
		all = append(all, i.fault)
	}
	return all
}

// faultsOfVoters returns why voters are missing, if a service has no quorum.
func (x *search) faultsOfVoters(s Service) (all []*fault) {
	if s.Quorum.Holds() {
		return nil
	}
	for _, v := range s.Quorum.Missing() {
		if at := slices.IndexFunc(x.found, func(f *fault) bool { return f.silences(v.Address) }); at >= 0 {
			all = append(all, x.found[at])
		}
	}
	return all
}

// isOnlyObstacle reports whether some host would serve without a fault.
func isOnlyObstacle(f *fault, s Service, impacts []impact) bool {
	if s.Blocked {
		return false
	}
	return slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool {
		stops := func(i impact) bool { return i.effect.host == c.Address && i.effect.Effect == problem.Stops }
		stopsToo := func(i impact) bool { return stops(i) && i.fault != f }
		isHeld := f.Code == problem.HeldBack.Code || slices.ContainsFunc(impacts, stops)
		return c.IsAlive() && !c.HasDuty() && !c.Reserved && isHeld && !slices.ContainsFunc(impacts, stopsToo)
	})
}

// harms reports whether the fault is a cause of the state of a subject.
func (f *fault) harms(subject availability.Subject) bool {
	return slices.ContainsFunc(f.effects, func(e effect) bool { return e.harms == subject })
}

// compareUrgency orders findings: the worst first, and among those what would end an outage, then
// its cause, then its other reasons.
func compareUrgency(a, b Finding) int {
	return cmp.Or(cmp.Compare(b.Severity(), a.Severity()), compareTrueFirst(a.EndsOutage, b.EndsOutage), compareCauseFirst(a, b))
}

// compareCauseFirst orders what has begun an outage before what only prolongs it, and a cause before what clients see of it.
// A takeover that is under way comes last: its advice is to wait, and the others have something to do.
func compareCauseFirst(a, b Finding) int {
	return cmp.Or(
		compareTrueFirst(b.Code == problem.TakingOver.Code, a.Code == problem.TakingOver.Code),
		compareTrueFirst(b.isSecondary, a.isSecondary),
		compareTrueFirst(isSymptom(b.Code), isSymptom(a.Code)),
	)
}

// isSymptom reports whether a problem only says that client checks fail.
func isSymptom(code problem.Code) bool { return slices.Contains(problem.OfClientChecks, code) }

func compareTrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
