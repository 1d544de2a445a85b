package vip

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/testkit/logtest"
)

// TestChallenge: another machine claims a virtual IP of this host again and again. Only if it does not answer, clients are recalled.
func TestChallenge(t *testing.T) {
	for name, test := range map[string]struct {
		answers, ignored bool
		claims           int
		every            time.Duration
		want             int // announcements
	}{
		"it answers":                   {answers: true, claims: 15, every: time.Second},
		"it is deaf":                   {claims: 15, every: time.Second, want: 15},
		"it is deaf, and floods":       {claims: 100, every: 10 * time.Millisecond, want: 4},
		"neighbours are to be ignored": {ignored: true, claims: 15, every: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
				m.Ignores = func(string) bool { return test.ignored }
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
					time.Sleep(test.every)
				}
				time.Sleep(time.Second)
				got := system.announcements() - before
				if len(m.Contested()) > 0 {
					got -= len(burst) + 1 // see TestContested
				}
				if got != test.want {
					t.Errorf("announced %d times, want %d", got, test.want)
				}
			})
		})
	}
}

// TestAnnouncementIsNoAnswer: a deaf machine sends announcements, too.
func TestAnnouncementIsNoAnswer(t *testing.T) {
	from := device{kind: 1, addr: other}
	for _, packet := range gratuitousARP(netip.MustParseAddr("10.0.0.100"), from) {
		if c := parseARP(packet, other); !c.ip.IsValid() || c.isAnswer() {
			t.Errorf("IPv4: %+v", c)
		}
	}
	packet, err := neighbourAdvertisement(netip.MustParseAddr("fd00::100"), from, false)
	if c := parseNeighbourMessage(packet, other); err != nil || !c.ip.IsValid() || c.isAnswer() {
		t.Errorf("IPv6: %+v, %v", c, err)
	}
}
