package dbduty

import (
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
)

// This file decides when a database is examined. Somebody may be repairing what was found lately, and wants to see that it has worked.

// reexamineEvery is the time between two examinations, for reexamineFor after a warning was first seen.
const reexamineEvery, reexamineFor = 2 * time.Second, 10 * time.Minute

// examSchedule knows when the next examination is due.
type examSchedule struct {
	last      time.Time // the end of the latest one
	hasFailed bool      // so the server may be busy
	seen      map[problem.Code]span
}

// span is from when until when a warning was seen, without a pause of reexamineFor.
type span struct{ first, last time.Time }

func (s *examSchedule) isDue(warnings []problem.Code, now time.Time) bool {
	hasNew := false
	for _, code := range warnings {
		seen := s.seen[code]
		if now.Sub(seen.last) >= reexamineFor {
			seen.first = now
		}
		s.seen[code] = span{seen.first, now}
		hasNew = hasNew || now.Sub(seen.first) < reexamineFor
	}
	return now.Sub(s.last) >= examineEvery || hasNew && !s.hasFailed
}

// quickFailure is the longest time of an examination that leaves no session waiting on a busy server.
const quickFailure = time.Second

// noteAttempt takes the result of an examination that has just ended.
func (e *examiner) noteAttempt(began time.Time, err error) {
	if err != nil && time.Since(began) < quickFailure {
		e.refusedSince.CompareAndSwap(nil, &began)
	} else {
		e.refusedSince.Store(nil)
	}
}

// awaitsRepair reports whether operators are told of a failed examination, and another one costs the server little.
func (e *examiner) awaitsRepair() bool {
	since, clients := e.refusedSince.Load(), e.runner.State().Server.Clients
	hasRoom := !clients.NearlyFull && clients.Full == ""
	return e.failed.Load() != nil && since != nil && time.Since(*since) < reexamineFor && hasRoom
}

// mayBeMended reports whether the server has restarted since a comparison has found that it goes last.
// A restart brings slots, settings and modules. If that fails, the usual schedule counts.
func (e *examiner) mayBeMended() bool {
	found := e.examined.Load()
	hasRestarted := found != nil && found.run != e.runner.State().Server.RunID
	return hasRestarted && e.failed.Load() == nil && e.comparer.objection() != ""
}

// warnings returns the codes of those that only an examination ends. A server that is merely busy has none.
func (e *examiner) warnings() (codes []problem.Code) {
	found := e.examined.Load()
	if found == nil {
		return nil
	}
	for _, p := range found.ProblemsBeside(dbreport.Summary{}) {
		if p.Severity >= problem.Warning {
			codes = append(codes, p.Code)
		}
	}
	refuses := func(c dbreport.Closed) bool { return !c.TimedOut }
	if slices.ContainsFunc(found.Closed, refuses) || e.comparer.objection() != "" {
		codes = append(codes, problem.Unready.Code)
	}
	return codes
}
