package static

import (
	"maps"
	"slices"

	"murakumo/internal/core/problem"
)

// This file notices the lost names that still have a health check. The check shows that the operator
// means them to work, so they are down, and not removed.

// noteGone updates these names after a change. Callers hold mu.
func (s *Files) noteGone(lost []Loss, after *Names) {
	gone := map[string]problem.GoneName{}
	if earlier := s.gone.Load(); earlier != nil {
		maps.Copy(gone, *earlier)
	}
	checked := map[string]bool{}
	for _, h := range s.cfg.HealthChecks {
		checked[h.Name] = true
	}
	for _, l := range lost {
		for _, name := range l.Names {
			if checked[name] {
				gone[name] = problem.GoneName{Alias: name, Source: l.Source}
			}
		}
	}
	if len(gone) > 0 {
		for n := range after.All() {
			delete(gone, n.Name)
		}
	}
	maps.DeleteFunc(gone, func(name string, _ problem.GoneName) bool { return !checked[name] || s.cfg.HasAlias(name) })
	s.gone.Store(&gone)
}

// Gone returns a problem for each of these names for which DNS has no answer, in their order. It does not wait for a file.
func (s *Files) Gone(isAnswered func(name string) bool) (all []problem.Problem) {
	gone := s.gone.Load()
	if gone == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(*gone)) {
		if !isAnswered(name) {
			all = append(all, problem.StaticGone.With((*gone)[name]))
		}
	}
	return all
}
