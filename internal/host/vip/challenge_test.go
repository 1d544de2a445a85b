package vip

import (
	"testing"
	"time"

	"murakumo/internal/testkit/logtest"
)

// TestChallenge: another machine announces a virtual IP of this host. Only if it does not answer, clients are called back at once.
func TestChallenge(t *testing.T) {
	for name, test := range map[string]struct {
		answers       bool
		claims, wants int
	}{
		"it answers":           {true, 3, 0},
		"it is deaf":           {false, 3, 3},
		"its answers are lost": {false, 30, maxChallenges},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
				run(t, m)
				if err := m.Hold("db", db); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Second)
				system.mu.Lock()
				system.neighbours = []*neighbour{{mac: other, on: test.answers}}
				system.mu.Unlock()
				before := system.announcements()
				for range test.claims {
					system.send(claim{ip: db[0].Prefix.Addr(), link: 2, from: other})
					time.Sleep(2 * challengeWait)
				}
				if got := system.announcements() - before; got != test.wants {
					t.Errorf("announced %d times, want %d", got, test.wants)
				}
			})
		})
	}
}
