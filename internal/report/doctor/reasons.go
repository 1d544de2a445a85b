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

// This file finds the reasons of an outage: why the active host failed, and why no other one serves.

// stopTakes is how long after the release of its services a daemon that stops may say goodbye.
const stopTakes = 15 * time.Second

// causeOfOutage returns the fault of the host that was active last, else a fault of another host if each has one: first
// that of a host which was stopped as the outage began. A host that was still heard during the outage has not begun it by
// its absence. It returns nil if the cause is not known.
func (x *search) causeOfOutage(s roster.Service, outage availability.Standing, impacts []impact) *fault {
	began := outage.Since
	late := addresses(s.Select(func(c roster.Candidate) bool {
		h := x.hosts[c.Address] // a daemon that stops is heard until its goodbye, which proves nothing
		return h != nil && !c.IsAlive() && c.Status != catalog.Left && x.isDuring(outage, h.Heard)
	}))
	isLate := func(c roster.Candidate) bool { return slices.Contains(late, c.Address) }
	impacts = slices.DeleteFunc(slices.Clone(impacts), func(i impact) bool { return slices.Contains(late, i.effect.host) })
	failures := slices.DeleteFunc(slices.Clone(impacts), func(i impact) bool { return waysOut[i.Code] != nil })
	on := func(hosts ...netip.Addr) *fault {
		isThere := func(e effect) bool { return slices.Contains(hosts, e.host) }
		return cmp.Or(worstFault(failures, isThere), worstFault(impacts, isThere))
	}
	active := s.Select(func(c roster.Candidate) bool { return c.Role == roster.Active })
	if f := on(addresses(active)...); f != nil {
		return f
	}
	if slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool { return on(c.Address) == nil && !isLate(c) }) {
		return nil
	}
	servedLast := x.servedUntil(outage)
	if f := worstFault(failures, func(e effect) bool { return slices.Contains(servedLast, e.host) }); f != nil {
		return f
	}
	wentLater := func(c roster.Candidate) bool {
		return isLate(c) || c.Status == catalog.Left && x.isDuring(outage, c.Since)
	}
	stopped := s.Select(func(c roster.Candidate) bool {
		return c.Status == catalog.Left && began.Sub(c.Since) <= availability.HandOver && c.Since.Sub(began) <= stopTakes
	})
	stoppedWithIt := slices.ContainsFunc(stopped, func(c roster.Candidate) bool { return !wentLater(c) })
	failedWithIt := func(i impact) bool {
		return i.Code == problem.CheckFails.Code && i.Since.Sub(began).Abs() <= smallDoubt
	}
	switch i := slices.IndexFunc(failures, failedWithIt); {
	case i >= 0 && !stoppedWithIt && slices.ContainsFunc(s.Candidates, wentLater):
		return failures[i].fault
	case slices.ContainsFunc(active, isLate): // its absence hides what it had
		return nil
	case len(late) > 0: // one of them may have served last
		return on(addresses(stopped)...)
	}
	return cmp.Or(on(addresses(stopped)...), on(addresses(s.Candidates)...))
}

// isDuring reports whether an outage had surely begun before a time of the host that looks. Clocks differ, so
// that host must have noticed it by then itself.
func (x *search) isDuring(outage availability.Standing, at time.Time) bool {
	follows := func(s availability.Standing) bool { return at.Sub(s.Since.Add(s.Unnoticed)) > smallDoubt }
	return x.own != nil && follows(outage) && slices.ContainsFunc(x.own.Facts.Lasting, func(p availability.Period) bool {
		return p.Subject == outage.Subject && p.State == availability.Down && follows(datedBy(outage, p))
	})
}

// servedUntil returns the living host that served clients until an outage began, if one tells that.
func (x *search) servedUntil(outage availability.Standing) (hosts []netip.Addr) {
	endsService := func(p availability.Period) bool {
		return p.Subject == outage.Subject && p.AfterService && p.From.Equal(outage.Since)
	}
	for _, h := range x.telling() {
		if slices.ContainsFunc(h.Facts.Lasting, endsService) {
			hosts = append(hosts, h.Address)
		}
	}
	return hosts
}

// isAftermath reports whether a fault only says that the data of hosts differ, as they do after any outage of a database.
func (f *fault) isAftermath() bool {
	return f.Code == problem.CatchingUp.Code || f.Code == problem.Behind.Code
}

// behindAftermath returns what stops the host of such a fault, or one that takes over. Without that, it
// returns nil while a host takes over, and else the fault itself.
func behindAftermath(f *fault, starting []roster.Candidate, impacts []impact) *fault {
	hosts := append(addresses(starting), f.Host)
	cause := worstFault(impacts, func(e effect) bool { return e.Effect == problem.Stops && slices.Contains(hosts, e.host) })
	if len(starting) > 0 {
		return cause
	}
	return cmp.Or(cause, f)
}

// waysOut has the faults that one command ends, with their remedies in an outage that they prolong.
var waysOut = map[problem.Code]*problem.Row{
	problem.Drained.Code:  &problem.DrainProlongs.Row,
	problem.Frozen.Code:   &problem.FreezeProlongs.Row,
	problem.Paused.Code:   &problem.PauseProlongs.Row,
	problem.HeldBack.Code: &problem.HoldProlongs.Row,
}

// noteReasons makes each fault a reason of an outage that keeps a host from ending it.
func (x *search) noteReasons(s Service, impacts []impact) {
	if s.State != availability.Down || !x.awaitsFailover(s) {
		return
	}
	subject := availability.OfService(s.Name)
	for _, f := range slices.Concat(faultsOf(impacts), x.faultsOfVoters(s)) {
		if isDrainOfActive(f, s) {
			continue
		}
		if !f.harms(subject) {
			f.harm(subject)
			f.prolonged = append(f.prolonged, s.Name)
		}
		if waysOut[f.Code] != nil && isOnlyObstacle(f, s, impacts) {
			f.endsOutage = true
			f.Remedy = waysOut[f.Code].Remedy
		}
	}
}

// noteRemovals adds the hosts that an operator has removed from a service which no host serves. One
// that the service has outlived is no reason. They come before the hosts that went earlier.
func (x *search) noteRemovals(s Service) {
	subject := availability.OfService(s.Name)
	lastLoss := x.standings[subject].Since
	awaitsDate := lastLoss.IsZero() && slices.ContainsFunc(s.Candidates, roster.Candidate.IsAlive)
	if !s.Vacant || s.State != availability.Down || !x.awaitsFailover(s) || awaitsDate {
		return
	}
	for _, c := range s.Candidates {
		if !c.IsAlive() && c.Since.After(lastLoss) {
			lastLoss = c.Since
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

// isDrainOfActive reports whether a fault is a drain that keeps no host from serving: its host has stayed active.
func isDrainOfActive(f *fault, s Service) bool {
	c, _ := s.Candidate(f.Host)
	return f.Code == problem.Drained.Code && c.HasDuty()
}

// awaitsFailover reports whether another host would end an outage if it could. None would while the
// active host passes its check, unless a cloud does not deliver its address or a unit does not run. And none has to while
// a takeover is under way, unless it is blocked, or one has failed before it.
func (x *search) awaitsFailover(s Service) bool {
	isTakingOver := func(c roster.Candidate) bool { return c.IsAlive() && c.Role == roster.Starting && !c.Failed }
	if !slices.ContainsFunc(s.Candidates, roster.Candidate.Serves) {
		return !slices.ContainsFunc(s.Candidates, isTakingOver) || s.Blocked || x.hasFailedTakeover(s.Name)
	}
	return slices.ContainsFunc(x.found, func(f *fault) bool {
		return f.Alias == s.Name && (f.Code == problem.Undelivered.Code || f.Is(problem.UnitDown.Row))
	})
}

// hasFailedTakeover reports whether a host has failed to take over a service during its present outage.
func (x *search) hasFailedTakeover(alias string) bool {
	began := x.standings[availability.OfService(alias)].Since
	return slices.ContainsFunc(x.found, func(f *fault) bool {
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
func compareCauseFirst(a, b Finding) int {
	return cmp.Or(compareTrueFirst(b.isSecondary, a.isSecondary), compareTrueFirst(b.isSymptom(), a.isSymptom()))
}

// isSymptom reports whether a finding only says that client checks fail.
func (f Finding) isSymptom() bool {
	return slices.Contains(problem.OfClientChecks, f.Code)
}

func compareTrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
