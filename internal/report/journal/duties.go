package journal

import (
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// This file keeps the outage of a listener at a virtual IP within the time in which its host had that address.
// Checks decide late, and date a fault back, so the address can have moved in between.

// duty is a time in which clients came to the virtual IPs of a service on this host.
type duty struct {
	from, to time.Time // to is zero while it lasts
}

// dutyEndsLate is by how much a look can be later than the end of a duty.
const dutyEndsLate = time.Second

// noteDuties takes the duties of a look, and forgets those of services that the host no longer has.
func (s *States) noteDuties(look Look) {
	duties := map[string]duty{}
	for name, has := range look.OnDuty {
		d, isKnown := s.duties[name]
		switch had := !d.from.IsZero() && d.to.IsZero(); {
		case has && !isKnown: // no look has seen it begin, as after a restart
			d = duty{from: s.first}
		case has && !had:
			d = duty{from: look.Time}
		case had && !has:
			d.to = look.Time
		}
		duties[name] = d
	}
	s.duties = duties
}

// clientsSince returns since when clients can have met the problem of a listener at a virtual IP, and zero for others.
func (s *States) clientsSince(subject availability.Subject, cause problem.Problem) time.Time {
	if subject.Kind != availability.Listener {
		return time.Time{}
	}
	return s.duties[cause.Alias].from
}

// missedOutage returns the beginning and the end of an outage that was found only after the virtual IP had left, or nil.
func (s *States) missedOutage(now availability.Standing, look Look) []change {
	before := s.latest[now.Subject]
	if now.Kind != availability.Listener || now.State != availability.Up || before.state != availability.Up {
		return nil
	}
	for i, p := range look.Problems {
		_, isKnown := s.known[p.Key()]
		if isKnown || p.Since.IsZero() || p.Harm() != problem.AllClients || availability.Harmed(p) != now.Subject {
			continue
		}
		d := s.duties[p.Alias]
		from := slices.MaxFunc([]time.Time{p.Since, d.from, before.changed}, time.Time.Compare)
		if !d.to.After(from.Add(dutyEndsLate)) {
			continue
		}
		down := changeTo(availability.Standing{Subject: now.Subject, State: availability.Down, Causes: []int{i}}, look)
		down.changed = from
		up := change{Subject: now.Subject, noted: before}
		up.changed, up.since, up.backTo = d.to, d.to, d.to
		return []change{down, up}
	}
	return nil
}
