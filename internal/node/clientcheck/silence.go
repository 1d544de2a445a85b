package clientcheck

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"murakumo/internal/core/availability"
)

// This file goes on testing when the active host falls silent, until it is back or replaced. During a
// freeze, or without a ready standby, nothing else tells a host that is cut off from blocked gossip.

// pollsMissed is how long after the last poll these tests begin.
const pollsMissed = 3 * pollInterval

// IsSilentActive reports whether at most stray heartbeats of a host have come since a time, and no other host takes its alias.
type IsSilentActive func(alias string, host netip.Addr, since time.Time) bool

// testSilentHosts begins the tests that are due. It returns when the next one is, or the zero value.
// The caller holds mu.
func (t *Tester) testSilentHosts(ctx context.Context, testing *sync.WaitGroup, now time.Time) (next time.Time) {
	for alias, s := range t.series {
		switch c := t.checkOf(alias, s); {
		case s.unpolled.After(now):
		case !s.unpolled.IsZero() && t.isSilent(alias, s) && t.state.ProvenCheck(alias) == c.fingerprint:
			s.unpolled = now.Add(testInterval)
			if s.found.state == availability.Up && now.Sub(s.found.until) > pollsMissed { // the next result can take long
				s.found.state = availability.Unknown
			}
			s.begin(now)
			testing.Go(func() { t.testSilentHost(ctx, c, s, now) })
		default:
			s.unpolled, s.found.state = time.Time{}, availability.Unknown
			continue
		}
		if next.IsZero() || s.unpolled.Before(next) {
			next = s.unpolled
		}
	}
	return next
}

// isSilent reports whether the heartbeats of the active host have ended with its polls.
func (t *Tester) isSilent(alias string, s *series) bool {
	return t.isSilentActive(alias, s.id.active, s.polled.Add(testInterval))
}

// testSilentHost runs a check once. The result counts if the host is still silent then.
func (t *Tester) testSilentHost(ctx context.Context, c clientCheck, s *series, began time.Time) {
	err := t.run(ctx, c)
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() == nil && began.After(s.polled) && t.isSilent(c.duty.Name, s) {
		s.add(began, err)
	}
}

// ServedInSilence returns the aliases whose tests pass although their active hosts are silent.
func (t *Tester) ServedInSilence() (aliases []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for alias, s := range t.series {
		isRecent := s.found.until.Sub(s.polled) >= pollsMissed && time.Since(s.found.until) < forgetAfter
		if s.found.state == availability.Up && isRecent {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}
