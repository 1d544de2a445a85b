package clientcheck

import (
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// This file remembers an outage that has ended because the service left this host. No client check tests a
// standby, so nothing shows whether the fault is still there.

const (
	// awaitsNextHost is how long a suspicion waits for the first test result at the next active host.
	awaitsNextHost = time.Minute
	// suspicionLasts is when a suspicion ends without a test.
	suspicionLasts = 24 * time.Hour
)

// suspicion is that a fault of this host has failed all tests of an alias, while its own checks passed.
type suspicion struct {
	failure problem.Tests
	// hasHelped reports that the service has worked at once on the next host. Before, the fault can be one that all hosts share.
	hasHelped bool
}

// suspicionAfter returns the suspicion that a watch leaves when the service goes, or nil.
func suspicionAfter(w *watch, now time.Time) *suspicion {
	i := slices.IndexFunc(w.problems, func(p problem.Problem) bool { return p.Code == problem.Unreached.Code })
	goesLast := w.isAnnounced && w.attempts.Refusal == nil // after the daemon's own move, which has a warning instead
	if i < 0 || w.expected != working || w.byActive || goesLast {
		return nil
	}
	failed := w.problems[i]
	return &suspicion{failure: problem.Tests{Alias: failed.Alias, Detail: failed.Arguments["detail"], Since: now}}
}

// weigh takes what the tests of this host at the next one have found. It reports whether the suspicion still holds.
func (s *suspicion) weigh(next availability.State, now time.Time) (holds bool) {
	age := now.Sub(s.failure.Since)
	if s.hasHelped {
		return age < suspicionLasts
	}
	s.hasHelped = next == availability.Up
	return next != availability.Down && age < awaitsNextHost
}

// weighSuspicions ends those that no longer hold. The caller has the lock.
func (o *Observer) weighSuspicions(now time.Time) {
	for alias, s := range o.suspicions {
		_, hasCheck := o.checks[alias]
		wasReported := s.hasHelped
		holds := hasCheck && o.watches[alias] == nil && s.weigh(o.FoundElsewhere(alias, s.failure.Since), now)
		if !holds {
			delete(o.suspicions, alias)
		}
		if wasReported != (holds && s.hasHelped) {
			o.Changed.Set()
		}
	}
}

// Found returns what the tests of an alias by this host show, if the latest one began after a time.
func (t *Tester) Found(alias string, after time.Time) availability.State {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch s := t.series[alias]; {
	case s == nil || s.latest.Before(after):
		return availability.Unknown
	case s.err == nil:
		return availability.Up
	case s.failures >= availability.ConfirmingFailures:
		return availability.Down
	}
	return availability.Unknown
}
