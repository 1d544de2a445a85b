package doctor

import (
	"slices"

	"murakumo/internal/core/availability"
)

// This file separates outages from what only belongs to one. Alerts and notices are about outages.

// Outages are the subjects that somebody has to look after now, with their states: those that are
// down, and the services whose state is unknown because of a fault.
type Outages map[availability.Subject]availability.State

// Outages returns those of the cluster.
func (a Assessment) Outages() Outages {
	all := Outages{}
	for _, s := range a.Subjects {
		isLost := s.Kind == availability.Service && s.State == availability.Unknown && slices.ContainsFunc(s.Causes, isCritical)
		if s.State == availability.Down || isLost {
			all[s.Subject] = s.State
		}
	}
	return all
}

func isCritical(f Finding) bool { return f.Down }

// HasCause reports whether a finding begins or prolongs one of the outages.
func (o Outages) HasCause(f Finding) bool {
	return slices.ContainsFunc(f.Harms(), func(s availability.Subject) bool {
		_, isOut := o[s]
		return isOut
	})
}

// IsPartOfService reports whether a listener or a resolver is down for the same cause as a service. That is one outage.
func (o Outages) IsPartOfService(s Standing) bool {
	isDownService := func(other availability.Subject) bool {
		return other.Kind == availability.Service && o[other] == availability.Down
	}
	isShared := func(f Finding) bool { return slices.ContainsFunc(f.Harms(), isDownService) }
	return s.Kind != availability.Service && s.State == availability.Down && slices.ContainsFunc(s.Causes, isShared)
}
