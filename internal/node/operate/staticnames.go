package operate

import (
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// This file gives a state to the static names that have a health check. For clients they are services,
// although no host serves them: a check that fails on any host takes the address from DNS on all.

// checkedStatics returns the static names that this host checks.
func (c *Commands) checkedStatics() (names []string) {
	view := c.View()
	isStatic := func(e catalog.Entry) bool { return e.Static }
	for _, h := range c.Config().HealthChecks {
		name := view.Name(h.Name)
		if slices.ContainsFunc(name.Of(view.Self()), isStatic) {
			names = append(names, h.Name)
		}
	}
	return names
}

// withStaticHarms puts the failed checks of static names in their own words, with what clients lose.
func (c *Commands) withStaticHarms(all []problem.Problem) []problem.Problem {
	if len(all) == 0 {
		return nil
	}
	statics := c.checkedStatics()
	isActive := func(e catalog.Entry) bool { return e.Active }
	for i, p := range all {
		if p.Code == problem.CheckFails.Code && slices.Contains(statics, p.Alias) {
			hasOtherAddress := slices.ContainsFunc(c.View().Name(p.Alias).Answers(), isActive)
			all[i] = problem.OfStaticName(p, hasOtherAddress)
		}
	}
	return all
}
