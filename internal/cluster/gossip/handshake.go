package gossip

import (
	"time"

	"murakumo/internal/core/catalog"
)

// Two nodes that have lost each other may both be active for an alias. One of them may then yield
// for a reason that only it knows: it stood still, or it is not heard. If the other node yields by
// priority at the same time, no node is left. So the nodes do a handshake when they find each other:
//
//  1. It begins with a silence, a standstill, or a heartbeat that does not hear this node.
//  2. The peer answers: its heartbeat echoes one that was sent since. Packets that waited do not.
//  3. The records arrive that the peer had then.
//  4. All duties look at them, and [Gossip.Decide] ends the handshake.
//
// Until then, the heartbeats to the peer say "undecided". Earlier releases never answer.

// handshake is the latest handshake with one node.
type handshake struct {
	count    uint64 // of the handshakes so far
	after    uint64 // an answer echoes a higher number
	answered bool
	theirs   uint64 // the version of the peer's record set in its answer
	decided  bool
	ours     uint64 // the version of our record set with the decision
}

// begin begins another handshake.
func (s *handshake) begin(after uint64) { *s = handshake{count: s.count + 1, after: after} }

// receive notes a heartbeat, and reports whether it is the answer.
func (s *handshake) receive(b heartbeat, hearsUs bool) (answers bool) {
	if !hearsUs {
		s.begin(s.after)
	}
	if answers = hearsUs && !s.answered && b.echo > s.after; answers {
		s.answered, s.theirs = true, b.set.revision().Version
	}
	return answers
}

// isUndecided reports whether a heartbeat with this record set has to say "undecided".
func (s *handshake) isUndecided(own *catalog.Set) bool { return !s.decided || own.Version() < s.ours }

// Handshake is a handshake that waits for the duties of this node.
type Handshake struct {
	peer   catalog.Owner
	count  uint64
	theirs uint64
}

// Answered is set when a peer has answered in a handshake.
func (g *Gossip) Answered() <-chan struct{} { return g.heartbeats.answered }

// Handshakes returns the handshakes for which a view has the records, and whether others wait for theirs.
func (g *Gossip) Handshakes(view *catalog.View) (ready []Handshake, waiting bool) {
	for _, m := range g.heartbeats.handshakes() {
		if member, _ := view.Member(m.peer); member.Set != nil && member.Set.Version() >= m.theirs {
			ready = append(ready, m)
		} else {
			waiting = true
		}
	}
	return ready, waiting
}

// Decide ends a handshake. Each duty has taken a step since Handshakes returned it, and has published the result.
func (g *Gossip) Decide(m Handshake) {
	g.heartbeats.decide(m, g.cat.View().Own().Version())
	g.heartbeats.respond(m.peer)
}

func (h *heartbeats) handshakes() (all []Handshake) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for o, p := range h.heard {
		if m := p.handshake; m.answered && !m.decided {
			all = append(all, Handshake{o, m.count, m.theirs})
		}
	}
	return all
}

func (h *heartbeats) decide(m Handshake, ours uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.heard[m.peer]; p != nil && p.handshake.count == m.count {
		p.handshake.decided, p.handshake.ours = true, ours
	}
}

// hasGap reports whether this process has stood still since its last heartbeat to the node.
func (r *receiver) hasGap(now time.Time) bool {
	gap := max(now.Sub(r.sent), now.Round(0).Sub(r.sent.Round(0))) // during a suspend only the wall clock advances
	return !r.sent.IsZero() && gap > silentAfter*r.every/2
}
