package doctor

import (
	"cmp"
	"slices"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// This file sends the reader from a client check that fails to a known fault at the address that it tests.

const repairFirst = "First repair what fails clients at this address: "

// referClientChecks makes such a fault a cause of the state of the service, and leaves all advice to it.
// The finding of the check stays: its port is not known, so it can have another cause, too.
func (x *search) referClientChecks() {
	for _, check := range x.found {
		if !slices.Contains(problem.OfClientChecks, check.Code) {
			continue
		}
		i := slices.IndexFunc(x.found, func(f *fault) bool {
			return x.failsAtAddress(f, check) && !f.isLongBefore(check) && !check.isLongBefore(f)
		})
		if i < 0 {
			continue
		}
		cause := x.found[i]
		cause.effects = append(cause.effects, effect{host: check.Host, alias: check.Alias, harms: availability.OfService(check.Alias)})
		check.Remedy, check.TryMove = repairFirst+x.words(cause).Title+".", false
		check.Faults = slices.Clone(check.Faults)
		for i := range check.Faults {
			check.Faults[i].Remedy = "" // it would replace that of the problem
		}
	}
}

// failsAtAddress reports whether a fault is of the resolver, or takes down a listener, at the host and virtual IP that a check tests.
func (x *search) failsAtAddress(f, check *fault) bool {
	if availability.IsOfResolver(f.Problem) {
		return slices.Contains(f.hosts, check.Host) && slices.Contains(cmp.Or(x.hosts[check.Host], &Host{}).Facts.ResolverOf, check.Alias)
	}
	return slices.ContainsFunc(f.effects, func(e effect) bool {
		return e.host == check.Host && e.alias == check.Alias && e.harms.Kind == availability.Listener && x.standings[e.harms].State == availability.Down
	})
}

// isLongBefore reports whether a fault is known to have begun too early to be the cause of another one.
func (f *fault) isLongBefore(other *fault) bool {
	return !f.Since.IsZero() && other.Since.Sub(f.Since) > noticedTogether
}
