package clientcheck

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
)

// This file goes on testing when the active host falls silent, until it is back or replaced. During a
// freeze, or without a ready standby, nothing else tells a host that is cut off from blocked gossip.

// pollsMissed is how long after the last poll these tests begin.
const pollsMissed = 3 * pollInterval

// IsSilentActive reports whether at most stray heartbeats of a host have come since a time, and no other host takes its alias.
type IsSilentActive func(alias string, host netip.Addr, since time.Time) bool

// silence has the tests that follow the last poll of a series.
type silence struct {
	// due is the time of the next test; zero: they are over.
	due time.Time
	// latest is the beginning of the latest test that has ended, and passed the end of the latest success.
	latest, passed time.Time
	// failures is how many tests in a row have failed, and failingSince when that began.
	failures     int
	failingSince time.Time
	// noted is the result that is in force in the journal.
	noted availability.State
}

// testSilentHosts begins the tests that are due. It returns when the next one is, or the zero value.
// The caller holds mu.
func (t *Tester) testSilentHosts(ctx context.Context, testing *sync.WaitGroup, now time.Time) (next time.Time) {
	for alias, s := range t.series {
		switch c := t.checks[alias]; {
		case s.silence.due.IsZero():
			continue
		case s.silence.due.After(now):
		case t.isSilent(alias, s) && t.state.ProvenCheck(alias) == c.fingerprint:
			s.silence.due = now.Add(testInterval)
			testing.Go(func() { t.testSilentHost(ctx, c, s, now) })
		default:
			t.endSilence(alias, s)
			continue
		}
		if next.IsZero() || s.silence.due.Before(next) {
			next = s.silence.due
		}
	}
	return next
}

// isSilent reports whether the heartbeats of the active host have ended with its polls.
func (t *Tester) isSilent(alias string, s *series) bool {
	return t.isSilentActive(alias, s.id.active, s.polled.Add(testInterval))
}

// testSilentHost runs a check once, and notes each change of its result.
func (t *Tester) testSilentHost(ctx context.Context, c clientCheck, s *series, began time.Time) {
	err := t.run(ctx, c)
	t.mu.Lock()
	defer t.mu.Unlock()
	alias, tests := c.duty.Name, &s.silence
	isOutdated := tests.due.IsZero() || began.Before(tests.latest) || began.Before(s.polled)
	if ctx.Err() != nil || isOutdated || !t.isSilent(alias, s) {
		return
	}
	isFirst := tests.latest.IsZero()
	if hasStoodStill := time.Since(cmp.Or(tests.latest, s.polled)) > c.timeout+forgetAfter; hasStoodStill {
		err = check.ErrUnknown
	}
	tests.latest = began
	switch {
	case errors.Is(err, check.ErrUnknown):
		tests.failures = 0
		t.withdrawResult(alias, s)
	case err == nil:
		tests.failures, tests.passed = 0, time.Now()
		since := tests.passed // a slow test may have passed only with its last packet
		if isFirst {
			since = s.polled
		}
		t.noteResult(alias, s, availability.Up, since, "")
	default:
		if tests.failures++; isFirst {
			tests.failingSince = s.polled
		} else if tests.failures == 1 {
			tests.failingSince = began
		}
		if tests.failures >= availability.ConfirmingFailures {
			t.noteResult(alias, s, availability.Down, tests.failingSince, err.Error())
		}
	}
}

// noteResult writes a result into the journal, unless it is in force.
func (t *Tester) noteResult(alias string, s *series, result availability.State, since time.Time, failure string) {
	if result == s.silence.noted {
		return
	}
	s.silence.noted = result
	t.witness.journal.Add(journal.Entry{
		Event: journal.TestedSilent, Alias: alias, Peer: s.id.active,
		Status: result.String(), Unnoticed: time.Since(since).Seconds(), Error: failure,
	})
}

// withdrawResult ends the result that is in force. A success says nothing about the time after it.
func (t *Tester) withdrawResult(alias string, s *series) {
	since := time.Now()
	if s.silence.noted == availability.Up {
		since = s.silence.passed
	}
	t.noteResult(alias, s, availability.Unknown, since, "")
}

// endSilence ends these tests for a series, which may be nil.
func (t *Tester) endSilence(alias string, s *series) {
	if s != nil {
		t.withdrawResult(alias, s)
		s.silence = silence{}
	}
}

// ServedInSilence returns the aliases whose tests pass although their active hosts are silent.
func (t *Tester) ServedInSilence() (aliases []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for alias, s := range t.series {
		if s.silence.noted == availability.Up && time.Since(s.silence.passed) < forgetAfter {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}
