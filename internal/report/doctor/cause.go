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

// This file finds the cause of an outage: the fault of the host that served last. Often no host is
// active any more, and then only clues tell which one that was.

// stopTakes is how long after the release of its services a daemon that stops may say goodbye.
const stopTakes = 15 * time.Second

// causeOfOutage returns the fault with the strongest clue, or nil if the cause is not known.
func (x *search) causeOfOutage(s roster.Service, outage availability.Standing, impacts []impact) *fault {
	// A host that was still heard during the outage has not begun it by its absence, and its absence hides what it had before.
	isLate := func(c roster.Candidate) bool { return x.wasLostDuring(outage, c) }
	late := addresses(s.Select(isLate))
	faults := suspects(impacts).without(late).withoutSequels()
	lastServer := faults.failures().on(x.servedUntil(outage))
	if lastServer != nil && !s.HasDuty() { // all its hosts count as active, also one that died long before
		return lastServer
	}

	active := s.Select(func(c roster.Candidate) bool { return c.Role == roster.Active })
	if f := cmp.Or(faults.on(addresses(s.Select(s.IsLastActive))), faults.on(addresses(active))); f != nil {
		return f
	}
	isSound := func(c roster.Candidate) bool { return !isLate(c) && faults.on([]netip.Addr{c.Address}) == nil }
	if slices.ContainsFunc(s.Candidates, isSound) { // it may have served last
		return nil
	}

	stopped := s.Select(func(c roster.Candidate) bool { return isStopNear(outage.Since, c) })
	stoppedAtOnce := slices.ContainsFunc(stopped, func(c roster.Candidate) bool { return !x.isDuring(outage, c.Since) })
	clues := []*fault{lastServer}
	if !stoppedAtOnce && (!outage.OrEarlier || len(stopped) > 0) { // an older outage has an older cause, which is no later stop
		clues = append(clues, faults.checkFailedAt(outage.Since))
	}
	if !slices.ContainsFunc(active, isLate) {
		clues = append(clues, faults.on(addresses(stopped)))
	}
	if len(late) == 0 {
		clues = append(clues, faults.on(addresses(s.Candidates)))
	}
	return cmp.Or(clues...)
}

// suspects are the faults that may have begun an outage.
type suspects []impact

// without leaves out the faults of some hosts.
func (all suspects) without(hosts []netip.Addr) suspects {
	return slices.DeleteFunc(slices.Clone(all), func(i impact) bool { return slices.Contains(hosts, i.effect.host) })
}

// withoutSequels leaves out the promotions that have failed on a host whose check was failing by then.
func (all suspects) withoutSequels() suspects {
	return slices.DeleteFunc(slices.Clone(all), func(i impact) bool {
		failsThere := func(other impact) bool {
			return other.Code == problem.CheckFails.Code && other.effect.host == i.effect.host && other.Since.Sub(i.Since) <= smallDoubt
		}
		return i.Is(problem.PromotionFailed.Row) && slices.ContainsFunc(all, failsThere)
	})
}

// failures leaves out what one command ends, such as a drain.
func (all suspects) failures() suspects {
	return slices.DeleteFunc(slices.Clone(all), func(i impact) bool { return waysOut[i.Code] != nil })
}

// on returns the worst fault of some hosts, or nil. A failure comes first.
func (all suspects) on(hosts []netip.Addr) *fault {
	isThere := func(e effect) bool { return slices.Contains(hosts, e.host) }
	return cmp.Or(worstFault(all.failures(), isThere), worstFault(all, isThere))
}

// checkFailedAt returns a check that began to fail at about a time, or nil.
func (all suspects) checkFailedAt(at time.Time) *fault {
	for _, i := range all {
		if i.Code == problem.CheckFails.Code && i.Since.Sub(at).Abs() <= smallDoubt {
			return i.fault
		}
	}
	return nil
}

// isStopNear reports whether a host was stopped so near to the beginning of an outage that it may be the cause.
func isStopNear(began time.Time, c roster.Candidate) bool {
	return c.Status == catalog.Left && began.Sub(c.Since) <= availability.HandOver && c.Since.Sub(began) <= stopTakes
}

// wasLostDuring reports whether a silent host was still heard during an outage. A daemon that stops is
// heard until its goodbye, which proves nothing.
func (x *search) wasLostDuring(outage availability.Standing, c roster.Candidate) bool {
	h := x.hosts[c.Address]
	return h != nil && !c.IsAlive() && c.Status != catalog.Left && x.isDuring(outage, h.Heard)
}

// isDuring reports whether an outage had surely begun before a time of the host that looks. Clocks differ, so
// that host must have noticed it by then itself.
func (x *search) isDuring(outage availability.Standing, at time.Time) bool {
	noticedIt := func(p hostPeriod) bool {
		return p.host.Own && p.State == availability.Down && at.Sub(p.noticed()) > smallDoubt
	}
	return at.Sub(outage.Since.Add(outage.Unnoticed)) > smallDoubt && slices.ContainsFunc(x.lasting[outage.Subject], noticedIt)
}

// servedUntil returns the living host that served clients until an outage began, if one tells that.
func (x *search) servedUntil(outage availability.Standing) (hosts []netip.Addr) {
	for _, p := range x.lasting[outage.Subject] {
		if p.AfterService && p.From.Sub(outage.Since).Abs() <= availability.HandOver {
			hosts = append(hosts, p.host.Address)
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
