package doctor

import (
	"cmp"
	"slices"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file finds out what the problems mean for each service.

// Service is a service whose readiness has all problems in it, also those that no table shows.
type Service struct {
	roster.Service
	Condition Condition
}

// Condition is how a service is doing.
type Condition uint8

// The conditions, the worst last.
const (
	Fine    Condition = iota
	Exposed           // it works, and no other host would take over
	Down              // no host that responds serves clients
)

// impact is a fault with one of its effects.
type impact struct {
	*fault
	effect effect
}

// services returns the services, and notes in each fault which of them it harms.
func (x *search) services() (all []Service) {
	byAlias := map[string][]impact{}
	var leaseless *fault
	for _, f := range x.found {
		for _, e := range f.effects {
			if e.Effect != 0 {
				byAlias[e.alias] = append(byAlias[e.alias], impact{f, e})
			}
			if e.Effect == problem.StopsLeases {
				leaseless = f
			}
		}
	}
	for _, s := range x.Services {
		impacts := slices.DeleteFunc(slices.Concat(byAlias[""], byAlias[s.Name]), func(i impact) bool {
			_, publishes := s.Candidate(i.effect.host)
			return i.effect.Effect == problem.StopsLeases || i.effect.alias == "" && !publishes
		})
		if leaseless != nil && s.IsExclusive() {
			impacts = append(impacts, impact{leaseless, effect{Effect: problem.Blocks}})
		}
		all = append(all, x.judge(lowered(s, impacts), impacts))
	}
	slices.SortStableFunc(all, func(a, b Service) int {
		return cmp.Or(cmp.Compare(b.Condition, a.Condition), cmp.Compare(b.rank(), a.rank()))
	})
	return all
}

// rank orders services of one condition: those with ignored hosts, then those whose duty can move.
func (s Service) rank() int {
	switch {
	case len(s.Ignored) > 0:
		return 2
	case s.HasDuty():
		return 1
	}
	return 0
}

// lowered returns a service with the readiness that its problems leave.
func lowered(s roster.Service, impacts []impact) roster.Service {
	s.Candidates = slices.Clone(s.Candidates)
	for _, i := range impacts {
		at := slices.IndexFunc(s.Candidates, func(c roster.Candidate) bool { return c.Address == i.effect.host })
		switch {
		case i.effect.Effect == problem.Blocks:
			s.Blocked = true
		case at < 0 || s.Candidates[at].Readiness == roster.NotKnown:
		case i.effect.Effect == problem.Stops:
			s.Candidates[at].Readiness = roster.Unable
		default:
			s.Candidates[at].Readiness = min(s.Candidates[at].Readiness, roster.Doubtful)
		}
	}
	return s
}

// judge returns the condition of a service. If that is bad, the fault that causes it gets the
// service. Without such a fault, the condition is a problem of its own.
func (x *search) judge(s roster.Service, impacts []impact) Service {
	of := problem.OfAlias{Alias: s.Name}
	blocker := worstFault(impacts, func(e effect) bool { return e.Effect == problem.Blocks })
	switch {
	case s.IsDown():
		starting := s.Select(func(c roster.Candidate) bool { return c.IsAlive() && c.Role == roster.Starting })
		if f := cmp.Or(blocker, causeOfOutage(s, impacts)); f != nil {
			f.down = append(f.down, s.Name)
			f.unheard = f.unheard || slices.ContainsFunc(s.Candidates, roster.Candidate.IsSilent)
		} else if len(starting) > 0 {
			x.add(problem.TakingOver.With(of).At(starting[0].Address))
		} else {
			x.add(problem.ServiceDown.With(of))
		}
		return Service{s, Down}
	case !lacksStandby(s, impacts), blocker != nil && blocker.Severity == problem.Quiet: // that passes in a moment
		return Service{s, Fine}
	}
	serving := addresses(s.Select(roster.Candidate.Serves))
	f := cmp.Or(blocker, worstFault(impacts, func(e effect) bool { return e.host != serving[0] }))
	switch {
	case blocker != nil && blocker.Effect >= problem.Blocks: // its own text says so
	case f == nil:
		x.add(problem.NoStandby.With(of))
	case slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool { return c.Frozen || c.Paused }) && f.Kind == problem.KindHeld:
		f.held = append(f.held, s.Name)
	default:
		f.exposed = append(f.exposed, s.Name)
	}
	return Service{s, Exposed}
}

// worstFault returns the most severe fault with a certain effect, nil if there is none.
func worstFault(impacts []impact, has func(effect) bool) (worst *fault) {
	for _, i := range impacts {
		if has(i.effect) && (worst == nil || i.Severity > worst.Severity) {
			worst = i.fault
		}
	}
	return worst
}

// lacksStandby reports whether a service that works should have a standby, and has none. While a
// duty moves, the hosts that take part in it count as standbys.
func lacksStandby(s roster.Service, impacts []impact) bool {
	if _, has := s.Standby(); has || !s.HasDuty() {
		return false
	}
	deleted := slices.ContainsFunc(impacts, func(i impact) bool { return i.Code == problem.Deleted.Code })
	meant := s.Select(func(c roster.Candidate) bool { return !c.Reserved })
	moving := slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool {
		return c.IsAlive() && (c.Role == roster.Starting || c.Role == roster.Stopping)
	})
	return (len(meant) > 1 || deleted) && (s.Blocked || !moving)
}

// ignoredNames adds the hosts that publish the names of others.
func (x *search) ignoredNames() {
	for _, s := range x.Services {
		for _, h := range s.Ignored {
			x.add(problem.NameIgnored.With(problem.OfAlias{Alias: s.Name}).At(h.Address))
		}
	}
}
