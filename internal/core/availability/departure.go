package availability

import (
	"cmp"
	"net/netip"
	"slices"

	"murakumo/internal/core/reach"
	"murakumo/internal/core/roster"
)

// This file decides whether a service leaves an active host that is reached worse than a standby.
//
// Unlike a client check, the comparison shows which standby is better, so the service tries no others.
// The moves cannot circle: a fault that appears wherever the service is moves it from each host once an hour.

// Departure is what an active host knows while it fails where a standby passes.
type Departure struct {
	// Ports and Routes are its faults.
	Ports, Routes []reach.Fault
	// Active is what its packets show.
	Active Witness
	// MayMove and StartsUnits are as in [Tenure].
	MayMove, StartsUnits bool
}

// IsOutage reports whether the host has lost something that it had, and serves no client.
func (d Departure) IsOutage() bool { return len(d.losses()) > 0 && d.Active.servesNobody() }

// losses returns the faults that can move the service. A port that no peer has ever reached can be
// closed to the peers on purpose, and open to clients.
func (d Departure) losses() []reach.Fault {
	return slices.DeleteFunc(slices.Concat(d.Ports, d.Routes), func(f reach.Fault) bool {
		return !f.IsProven() || !f.Latest.WasReached
	})
}

// PlanMove returns the plan of the active host.
func (d Departure) PlanMove(s roster.Service) Move {
	losses := d.losses()
	if len(losses) == 0 {
		return Move{}
	}
	targets := betterStandbys(s, losses)
	hasLeftLately := slices.ContainsFunc(s.Candidates, func(n roster.Candidate) bool { return n.Own && n.Tried })
	isOfHost := slices.ContainsFunc(losses, func(f reach.Fault) bool { return f.OnStandby })
	hasTwoWitnesses := slices.ContainsFunc(losses, func(f reach.Fault) bool { return f.Latest.Witnesses > 1 })
	knowsItself := d.Active.Ignores || slices.ContainsFunc(d.Routes, reach.Fault.IsProven)
	switch why := whyNoMove(s, d.MayMove); {
	case why != "":
		return stays(why)
	case !d.IsOutage(), d.StartsUnits:
		return Move{}
	case hasLeftLately && !isOfHost:
		return stays(roundIsOver)
	case len(targets) == 0:
		return stays(noneIsReady)
	case !hasTwoWitnesses && !knowsItself: // clients can be rare
		return stays(oneTester)
	}
	return Move{Targets: targets}
}

// betterStandbys returns the ready standbys that are known to have none of some faults, in their order.
func betterStandbys(s roster.Service, faults []reach.Fault) (targets []netip.Addr) {
	standbys := s.Select(func(n roster.Candidate) bool {
		mayHave := func(f reach.Fault) bool { return !slices.Contains(f.Latest.Better, n.Address) }
		return !n.Own && n.Form == roster.Single && n.Readiness == roster.Ready && !slices.ContainsFunc(faults, mayHave)
	})
	slices.SortFunc(standbys, func(a, b roster.Candidate) int { return cmp.Compare(a.Turn, b.Turn) })
	for _, n := range standbys {
		targets = append(targets, n.Address)
	}
	return targets
}
