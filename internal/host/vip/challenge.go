package vip

import (
	"bytes"
	"net"
	"time"
)

// A machine that receives nothing believes that it is the last host, takes the virtual IPs, and announces them. Clients follow, and get no
// response there. So the holder asks each machine that claims one of its addresses. If no answer comes, it announces the address again.
// One that answers can serve clients, too: see contested.go.

const (
	// challengeWait is how long the answer may take.
	challengeWait = probeWait
	// maxChallenges is their number for an address within announceInterval, twice the announcements of a takeover. So two holders
	// whose answers get lost do not flood the network.
	maxChallenges = 2 * (len(burst) + 1)
)

// challenge is the question to a machine that has claimed an address of this host.
type challenge struct {
	to    net.HardwareAddr // nil: no question is open
	ends  time.Time
	count int
	since time.Time // of the count
}

// challenge asks the sender of a claim, or notes that the claim is its answer.
func (m *Manager) challenge(h *holding, c claim, now time.Time) {
	q := &h.challenge
	if now.Sub(q.since) >= announceInterval {
		q.count, q.since = 0, now
	}
	switch {
	case c.isAnswer() && bytes.Equal(c.from, q.to):
		q.to = nil
	case c.isAnswer(), q.to != nil, q.count == maxChallenges, m.Ignores != nil && m.Ignores(h.alias):
	case m.system.AskHolder(h.at, c.from) == nil:
		q.to, q.ends, q.count = c.from, now.Add(challengeWait), q.count+1
		m.wake.Set()
	}
}

// isLost reports once that no answer has come.
func (q *challenge) isLost(now time.Time) bool {
	lost := q.to != nil && !now.Before(q.ends)
	if lost {
		q.to = nil
	}
	return lost
}

// isAnswer reports whether a claim answers [kernel.AskHolder]. In IPv6, that question has a sender.
func (c claim) isAnswer() bool { return c.toProbe == c.ip.Is4() }
