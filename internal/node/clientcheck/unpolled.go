package clientcheck

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/report/journal"
)

// This file goes on testing when the active host falls silent, until it is back or replaced. During a
// freeze, or without a ready standby, nothing else tells a host that is cut off from blocked gossip.

// pollsMissed is how long after the last poll these tests begin.
const pollsMissed = 3 * pollInterval

// IsSilentActive reports whether no heartbeat of a host has come since a time, and no other host has taken its alias.
type IsSilentActive func(alias string, host netip.Addr, since time.Time) bool

// unpolled has the tests that follow the last poll of a series.
type unpolled struct {
	// due is the time of the next test; zero: they are over.
	due time.Time
	// latest is the beginning of the latest test that has ended, and fails its result.
	latest time.Time
	fails  bool
	// succeeded is the end of the latest success.
	succeeded time.Time
}

// testUnpolled begins the tests that are due. It returns when the next one is, or the zero value.
// The caller holds mu.
func (t *Tester) testUnpolled(ctx context.Context, testing *sync.WaitGroup, now time.Time) (next time.Time) {
	for alias, s := range t.series {
		if due := s.unpolled.due; !due.IsZero() && !due.After(now) {
			s.unpolled.due = time.Time{}
			if c := t.checks[alias]; t.isLeftAlone(alias, s) {
				s.unpolled.due = now.Add(testInterval)
				testing.Go(func() { t.testAlone(ctx, c, s, now) })
			}
		}
		if due := s.unpolled.due; !due.IsZero() && (next.IsZero() || due.Before(next)) {
			next = due
		}
	}
	return next
}

// isLeftAlone reports whether the heartbeats of the active host have ended with its polls, and the check is known to be right.
func (t *Tester) isLeftAlone(alias string, s *series) bool {
	isProven := t.state.ProvenCheck(alias) == s.id.fingerprint
	return t.series[alias] == s && isProven && t.isSilentActive(alias, s.id.active, s.polled.Add(testInterval))
}

// testAlone runs a check once, and notes in the journal the first result and each change.
func (t *Tester) testAlone(ctx context.Context, c clientCheck, s *series, began time.Time) {
	err := t.run(ctx, c)
	if ctx.Err() != nil || errors.Is(err, check.ErrUnknown) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	u, now := &s.unpolled, time.Now()
	isOvertaken := began.Before(u.latest) || began.Before(s.polled)
	if isOvertaken || !t.isLeftAlone(c.duty.Name, s) {
		return
	}
	if fails := err != nil; fails != u.fails || u.latest.IsZero() {
		since := began
		if u.latest.IsZero() {
			since = s.polled
		}
		e := journal.Entry{Time: now, Event: journal.TestedSilent, Alias: c.duty.Name, Peer: s.id.active, Unnoticed: now.Sub(since).Seconds()}
		if fails {
			e.Error = err.Error()
		}
		t.witness.journal.Add(e)
	}
	u.latest, u.fails = began, err != nil
	if err == nil {
		u.succeeded = now
	}
}

// ServedInSilence returns the aliases whose tests succeed although their active hosts are silent.
func (t *Tester) ServedInSilence() (aliases []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for alias, s := range t.series {
		if u := s.unpolled; !u.fails && !u.due.IsZero() && time.Since(u.succeeded) < repliesCount {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}
