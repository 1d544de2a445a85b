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

func (x *search) addWitnessedHarm(alias string, active *Host) {
	subject := availability.OfService(alias)
	isOfTests := func(p problem.Problem) bool {
		return p.Alias == alias && isSymptom(p.Code) && p.Harm() != problem.Harmless
	}
	if slices.ContainsFunc(x.raised[active.Address].about(alias), isOfTests) {
		return
	}
	for _, w := range x.reported[subject].witnessed {
		age := x.Now.Sub(w.To)
		if isNewer := active.FactsAge == 0 || age < active.FactsAge; isNewer && age <= availability.Takeover {
			x.add(availability.StillUnreached(problem.Tests{Alias: alias, Since: w.From}, w.State).At(active.Address))
			return
		}
	}
}
