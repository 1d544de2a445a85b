package why

import (
	"slices"

	"murakumo/internal/core/availability"
)

// This file tells of the static names that have a health check. No host serves them, so they have no
// tenures. A check that fails on any host takes the address from DNS on all: the worst record counts.

func (s *story) isStatic() bool {
	all := s.serviceRecords()
	return len(all) > 0 && !slices.ContainsFunc(all, func(r *record) bool { return !r.event.Entry.Static })
}

// staticHarms returns the times in which a check kept an address of the name from clients.
func (s *story) staticHarms() []*record { return selected(s.serviceRecords(), (*record).isHarm) }

// staticClients returns the lane of the clients of the name.
func (s *story) staticClients() (l Lane) {
	for _, state := range []availability.State{availability.Up, availability.Degraded, availability.Down} {
		for _, r := range s.serviceRecords() {
			if r.state == state {
				l.paint(r.span, stretchOf(state))
			}
		}
	}
	return l
}
