package doctor

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
)

// This file finds since when a subject has its state, from the latest sightings of all hosts.

// hostPeriod is a period with the host that has recorded it.
type hostPeriod struct {
	availability.Period
	host *Host
}

// noticed returns when the state had surely begun.
func (p hostPeriod) noticed() time.Time {
	return p.From.Add(time.Duration(p.Unnoticed * float64(time.Second)))
}

// collectSightings takes those in the facts.
func (x *search) collectSightings() {
	x.seen, x.lasting = sighting.Evidence{Now: x.Now}, map[availability.Subject][]hostPeriod{}
	for _, h := range x.telling() {
		if len(h.Facts.Lately.Subjects) > 0 {
			x.seen.Logs = append(x.seen.Logs, h.Facts.Lately.Prolonged(x.Now.Add(-h.FactsAge), x.Now))
		}
		for _, p := range h.Facts.Lasting {
			x.lasting[p.Subject] = append(x.lasting[p.Subject], hostPeriod{p, h})
		}
	}
}

// dated returns a standing with the beginning that the lane has. Without one, that is the earliest which
// a host has recorded, or else that of its problems.
func (x *search) dated(s availability.Standing) availability.Standing {
	if s.State == availability.Up {
		return s
	}
	if s.FromLastGood { // until a host tells when it has noticed that
		s.Unnoticed = x.Now.Sub(s.Since)
	}
	lasting := slices.DeleteFunc(slices.Clone(x.lasting[s.Subject]), func(p hostPeriod) bool { return p.State != s.State })
	slices.SortFunc(lasting, func(a, b hostPeriod) int { return a.From.Compare(b.From) })
	switch b := sighting.BeginningOf(x.seen.Lane(s.Subject, time.Time{}), s.State); {
	case s.State.IsHarm() && !b.Since.IsZero():
		s.Since, s.OrEarlier, s.Unnoticed = b.Since, b.OrEarlier, b.Unbroken.Sub(b.Since)
	case len(lasting) > 0: // a lane that ends otherwise casts doubt on it
		s.Since, s.OrEarlier, s.Unnoticed = lasting[0].From, s.State.IsHarm() && len(x.seen.Logs) > 0, 0
	case s.State.IsHarm(): // no host has compared it with the time before
		s.OrEarlier = s.OrEarlier || x.Now.Sub(s.Since) < datedWithin || len(x.lasting[s.Subject]) > 0
	}
	for _, p := range lasting { // a host that has seen that beginning knows how exact it is
		if p.From.Sub(s.Since).Abs() <= availability.HandOver {
			s.OrEarlier = s.OrEarlier || p.OrEarlier
			s.Unnoticed = max(s.Unnoticed, p.noticed().Sub(p.From))
		}
	}
	return s
}

// datedWithin is how soon a host records a state at the latest: it notices the fault, and looks every 5 s.
const datedWithin = 10 * time.Second

// smallDoubt is by how much a length can be too long without saying so. Checks of each second stay below it.
const smallDoubt = 3 * time.Second

// beginsAfter reports whether the state may have begun after a time: by more than smallDoubt, and by
// more than a tenth of the length since then.
func (s Standing) beginsAfter(since, now time.Time) bool {
	return !since.IsZero() && s.Since.Add(s.unnoticed).Sub(since) > max(smallDoubt, now.Sub(since)/10)
}

// lastHeartbeats returns the last heartbeat of each of the hosts that have just fallen silent. They date an outage that no host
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

// hasFollowed reports whether another host served while the service of a fault had its present state already.
func (x *search) hasFollowed(f *fault) bool {
	now := x.standings[availability.OfService(f.Alias)]
	stoodBy := func(s sighting.Sighting[sighting.Claim]) bool {
		return s.Saw.Weight == sighting.Hearsay && s.To.Sub(now.Since) > availability.HandOver
	}
	return !now.Since.IsZero() && slices.ContainsFunc(x.seen.Logs, func(l sighting.Log) bool {
		return l.Host == f.Host && slices.ContainsFunc(l.Of(now.Subject).Views, stoodBy)
	})
}

// witnessedHarms lets the testers of a service speak for an active host that does not answer. Its last
// facts can be from before the outage, as when somebody has switched it off to end that.
func (x *search) witnessedHarms() {
	for _, s := range x.Services {
		for _, c := range s.Select(roster.Candidate.Serves) {
			if h := x.hosts[c.Address]; h != nil && h.Unanswered {
				x.addWitnessedHarm(availability.OfService(s.Name), h)
			}
		}
	}
}

// addWitnessedHarm adds what failed tests show now, if that is worse than the facts of the active host.
func (x *search) addWitnessedHarm(service availability.Subject, active *Host) {
	fails := func(l sighting.Log) bool {
		latest, _ := l.Of(service).Tests.At(x.Now.Add(-1))
		return latest.State == availability.Down
	}
	if !slices.ContainsFunc(x.seen.Logs, fails) {
		return
	}
	lane := x.seen.Lane(service, time.Time{})
	latest := lane[len(lane)-1]
	isAsBad := func(p problem.Problem) bool {
		return p.Alias == service.Name && isSymptom(p.Code) && availability.After(p.Harm()).Compare(latest.Saw) >= 0
	}
	if latest.Saw.IsHarm() && !slices.ContainsFunc(x.raised[active.Address].about(service.Name), isAsBad) {
		x.add(availability.StillUnreached(problem.Tests{Alias: service.Name, Since: latest.From}, latest.Saw).At(active.Address))
	}
}
