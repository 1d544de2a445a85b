package e2e

import (
	"slices"
	"sync"
	"testing"
	"time"

	"murakumo/test/e2e/judge"
)

// This file finds the standstills of TestRandomFaults that the test has not caused. On a busy
// machine they are faults, too.

// standstill is a time in which the daemon of a host did not respond on its own host, for harmfulStall or longer.
type standstill struct {
	judge.Span
	host *mixedHost
}

// standstillWatch queries the DNS server of each daemon from the daemon's own host. So no fault of
// the network delays a response, and neither does a daemon whose duties hang.
type standstillWatch struct {
	mu  sync.Mutex // guards all
	all []standstill
}

func watchStandstills(t *testing.T, hosts []*mixedHost) *standstillWatch {
	w := &standstillWatch{}
	for _, h := range hosts {
		local := &mixedClient{ns: h.ns, patience: func() time.Duration { return harmfulStall }}
		last := time.Now()
		repeatEvery(t, poll, func() {
			local.resolve(t.Context(), h, h.name) // only its duration counts
			now := time.Now()
			if now.Sub(last)-poll >= harmfulStall {
				w.add(standstill{judge.Span{From: last, To: now}, h})
			}
			last = now
		})
	}
	return w
}

func (w *standstillWatch) add(s standstill) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = append(w.all, s)
}

// take returns the standstills of a round, without those that its faults have caused. It keeps
// the latest ones, which can explain changes of the next round.
func (w *standstillWatch) take(mishaps []*mishap) []standstill {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = slices.DeleteFunc(w.all, func(s standstill) bool { return slices.ContainsFunc(mishaps, s.isCausedBy) })
	all := slices.Clone(w.all)
	w.all = slices.DeleteFunc(w.all, func(s standstill) bool { return !s.explains(time.Now()) })
	return all
}

func (s standstill) isCausedBy(m *mishap) bool {
	isOnHost := m.host == s.host || m.reach == reachesAllHosts
	isDuring := s.To.After(m.began) && s.From.Before(m.ended)
	return (m.stopsDaemon || m.endsDaemon) && isOnHost && isDuring
}

// explains reports whether the standstill can be the reason for a change at a time.
func (s standstill) explains(at time.Time) bool {
	return at.After(s.From) && at.Before(s.To.Add(healWithin))
}
