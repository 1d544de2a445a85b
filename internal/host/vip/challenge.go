package vip

import (
	"net"
	"time"
)

// A machine that receives nothing believes that it is the last host, takes the virtual IPs, and announces them. Clients follow, and get no
// response there. So the holder asks each machine that claims one of its addresses. If no answer comes, it recalls the clients: it announces
// the address again after each claim. A machine that answers can serve clients, too: see contested.go.

const (
	// verdictFor is how long it counts whether a machine has answered. It is asked once for all addresses of a network.
	verdictFor = 5 * time.Second
	// recallPause is the least time between two recalls of an address. So they are no denser than the announcements of a takeover, even
	// if two holders take each other for deaf.
	recallPause = 350 * time.Millisecond
	// maxClaimants bounds the machines that are asked.
	maxClaimants = 16
)

// claimantKey tells claimants apart. The VLANs of a machine share a link address, and it can be deaf in one of them.
type claimantKey struct {
	from string
	link int
	is4  bool
}

// claimant is a machine that has claimed an address of this host.
type claimant struct {
	link     net.HardwareAddr
	question question
	judged   time.Time // zero: it is being asked
	isDeaf   bool
}

// recall is what an address owes to its clients.
type recall struct {
	after *claimant // has claimed the address since the last recall; nil: none has
	last  time.Time
}

// challenge notes a claim for an address that this host holds, or the answer of a claimant.
func (m *Manager) challenge(h *holding, c claim, now time.Time) {
	key := claimantKey{string(c.from), c.link, c.ip.Is4()}
	of := m.claimants[key]
	switch {
	case c.isAnswer() && of != nil:
		of.judged, of.isDeaf = now, false
		return
	case c.isAnswer(), m.Ignores != nil && m.Ignores(h.alias), of == nil && len(m.claimants) == maxClaimants:
		return
	case of == nil:
		of = &claimant{link: c.from, question: question{at: h.at, began: now, to: c.from}}
		m.claimants[key] = of
	}
	h.recall.after = of
	m.wake.Set()
}

// askClaimants sends the questions that are due, and returns when to call it again, or zero.
func (m *Manager) askClaimants(now time.Time) (next time.Time) {
	for key, c := range m.claimants {
		if c.judged.IsZero() {
			if c.question.due(now) && m.system.AskHolder(c.question.at, c.link) != nil {
				c.judged = now // not knowing changes nothing
			} else if c.question.known {
				c.judged, c.isDeaf = now, true
			}
		}
		due := c.question.next
		if !c.judged.IsZero() {
			due = c.judged.Add(verdictFor)
		}
		if due.After(now) {
			next = earlier(next, due)
		} else {
			delete(m.claimants, key)
		}
	}
	return next
}

// due reports whether to announce the address now, and otherwise when that may be; zero: unknown.
func (r *recall) due(now time.Time) (isDue bool, at time.Time) {
	switch at = r.last.Add(recallPause); {
	case r.after == nil, r.after.judged.IsZero():
		return false, time.Time{}
	case r.after.isDeaf && now.Before(at):
		return false, at
	case r.after.isDeaf:
		isDue, r.last = true, now
	}
	r.after = nil
	return isDue, time.Time{}
}

// isAnswer reports whether a claim answers [kernel.AskHolder]. In IPv6, that question has a sender.
func (c claim) isAnswer() bool { return c.toProbe == c.ip.Is4() }

// earlier returns the earlier one of two times, of which zero means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
