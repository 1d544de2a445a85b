package doctor

import (
	"slices"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file lets the testers of a service speak for an active host that does not answer. Its last
// facts can be from before the outage, as when somebody has switched it off to end that.

// witnessedHarms adds the verdicts that testers have got from such a host since its last facts.
func (x *search) witnessedHarms() {
	for _, s := range x.Services {
		for _, c := range s.Select(roster.Candidate.Serves) {
			if h := x.hosts[c.Address]; h != nil && h.Unanswered {
				x.addWitnessedHarm(s.Name, h)
			}
		}
	}
}

// addWitnessedHarm adds the latest verdict about an alias, if it is worse than the facts of the active host.
func (x *search) addWitnessedHarm(alias string, active *Host) {
	verdicts := x.records[availability.OfService(alias)].witnessed
	if len(verdicts) == 0 {
		return
	}
	latest := slices.MaxFunc(verdicts, func(a, b availability.Witnessed) int { return a.To.Compare(b.To) })
	isAsBad := func(p problem.Problem) bool {
		return p.Alias == alias && isSymptom(p.Code) && availability.After(p.Harm()).Compare(latest.State) >= 0
	}
	age := x.Now.Sub(latest.To)
	isNews := age <= availability.Takeover && (active.FactsAge == 0 || age < active.FactsAge)
	if isNews && !slices.ContainsFunc(x.raised[active.Address].about(alias), isAsBad) {
		x.add(availability.StillUnreached(problem.Tests{Alias: alias, Since: latest.From}, latest.State).At(active.Address))
	}
}
