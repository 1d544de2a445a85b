package duty

import (
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/product"
)

// This file decides when a database is examined. Somebody may be repairing what was found lately, and wants to see that it has worked.

// reexamineEvery is the time between two examinations, for reexamineFor after their warnings have changed.
const reexamineEvery, reexamineFor = 2 * time.Second, 10 * time.Minute

// examSchedule knows when the next examination is due.
type examSchedule struct {
	last     time.Time // the end of the latest one
	warnings []problem.Code
	changed  time.Time // when the warnings did
}

func (s *examSchedule) isDue(warnings []problem.Code, now time.Time) bool {
	if !slices.Equal(warnings, s.warnings) {
		s.warnings, s.changed = warnings, now
	}
	return now.Sub(s.last) >= examineEvery || warnings != nil && now.Sub(s.changed) < reexamineFor
}

// warnings returns the codes of those that only an examination ends. A server that is merely busy has none.
func (e *examiner) warnings() (codes []problem.Code) {
	found := e.examined.Load()
	if found == nil {
		return nil
	}
	host := dbreport.Host{Summary: dbreport.Summary{Kind: product.KeyOf(e.cfg.Kind, e.cfg.Program)}, Examined: found.Examination}
	host.Examined.MistakeText = found.Mistake.String()
	for _, p := range product.Problems(e.name, host) {
		if p.Severity >= problem.Warning {
			codes = append(codes, p.Code)
		}
	}
	if found.Closed != nil || e.comparer.objection() != "" {
		codes = append(codes, problem.Unready.Code)
	}
	return codes
}
