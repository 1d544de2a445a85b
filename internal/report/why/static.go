package why

import (
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// This file tells of the static names that have a health check. No host serves them, so they have no
// tenures. A check that fails on any host takes the address from DNS on all: the worst record counts.

// staticRecords returns those of the times in which the name of the story was a static one.
func (s *story) staticRecords() []*record {
	return selected(s.records[availability.OfService(s.alias)], func(r *record) bool { return r.event.Entry.Static })
}

// staticHarms returns the times in which a check kept an address of the name from clients.
func (s *story) staticHarms() []*record { return selected(s.staticRecords(), (*record).isHarm) }

// isInStaticHarm reports whether one of them has a time.
func (s *story) isInStaticHarm(at time.Time) bool {
	return slices.ContainsFunc(s.staticHarms(), func(r *record) bool { return r.widened(lookDelay).has(at) })
}

// paintStatic paints what the clients of the static name got.
func (s *story) paintStatic(l *Lane) {
	records := s.staticRecords()
	for _, state := range []availability.State{availability.Up, availability.Degraded, availability.Down} {
		for _, r := range records {
			if r.state == state {
				l.paint(r.span, stretchOf(state))
			}
		}
	}
}
