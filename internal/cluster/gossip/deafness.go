package gossip

import (
	"context"
	"sync/atomic"
	"time"

	"murakumo/internal/lib/wake"
)

// A machine can send and receive nothing, as with a broken fibre or a network card that hangs. It serves no client. But its heartbeats
// keep others from taking over, and when it takes over itself, the host that serves yields to it. So a node that finds its machine
// deaf stops talking. For the others it is cut off then, and they know what to do about that.
//
// The proof is that the kernel counts no packet on any interface, although two machines that were there should have sent some. A firewall
// does not cause that: the kernel counts what it drops. One silent machine proves nothing, because that one may be unable to send.

const (
	// deafSuspectedAfter is the number of heartbeat intervals without a message after which the packets are counted, and deafProvedIn
	// that of further ones in which none may come. Together they are well below silentAfter, when this node would take over.
	deafSuspectedAfter = 2
	deafProvedIn       = 3
	// deafWitnesses is how many machines must be silent.
	deafWitnesses = 2
)

// knock is what a deaf node sends in place of each packet. It tells the receiver only that packets arrive there. Without it, hosts behind a
// switch that restarts would all stay silent. To earlier releases it is memberlist's nack for a ping that they never sent.
const knock = "\x0b\x81\xa5SeqNo\x00"

// deafness is what a node knows about whether its machine receives packets.
type deafness struct {
	suspected wake.Signal
	proved    atomic.Bool
}

// suspectDeafness wakes watchDeafness if all other nodes are silent. It is called for each round of heartbeats.
func (g *Gossip) suspectDeafness(now time.Time) {
	if nodes, every := g.heartbeats.quickest(now); nodes > 0 && now.Sub(g.admission.latest()) >= deafSuspectedAfter*every {
		g.deafness.suspected.Set()
	}
}

// watchDeafness examines each silence of all other nodes once, until ctx is done.
func (g *Gossip) watchDeafness(ctx context.Context) {
	for examined := (time.Time{}); g.cfg.Received != nil; {
		select {
		case <-ctx.Done():
			return
		case <-g.deafness.suspected:
		}
		last := g.admission.latest()
		if nodes, every := g.heartbeats.quickest(time.Now()); nodes > 0 && !last.Equal(examined) && time.Since(last) >= deafSuspectedAfter*every {
			examined = last
			g.examineSilence(ctx, last, nodes, every)
			g.endDeafness()
		}
	}
}

// examineSilence returns when something has arrived since the last message, or if that cannot be known. witnesses are the nodes that
// should send something in each interval.
func (g *Gossip) examineSilence(ctx context.Context, last time.Time, witnesses int, every time.Duration) {
	before, err := g.cfg.Received()
	if g.cfg.AskGateway() { // after the count, which its answer has to change
		witnesses++
	}
	if err != nil || witnesses < deafWitnesses {
		return
	}
	for round := 1; sleepFor(ctx, every); round++ {
		packets, err := g.cfg.Received()
		if err != nil || packets != before || !g.admission.latest().Equal(last) {
			return
		}
		if round < deafProvedIn {
			g.cfg.AskGateway() // a question can get lost
		} else if round == deafProvedIn {
			g.deafness.proved.Store(true)
			g.log.Info("no packet arrives at this machine, so it serves no client: it sends no heartbeats until one does")
		}
	}
}

// endDeafness makes a deaf node talk again, at once.
func (g *Gossip) endDeafness() {
	if g.deafness.proved.CompareAndSwap(true, false) {
		g.heartbeats.respondToAll()
	}
}

// quickest returns the shortest interval in which heartbeats of nodes that are heard are due here, and how many nodes have it.
func (h *heartbeats) quickest(now time.Time) (nodes int, every time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for o, asked := range h.wanted {
		if o = o.Unmap(); o == h.self || asked <= 0 || !h.hearsLocked(o, now) {
			continue
		}
		switch its := max(asked, h.heard[o].life.Every); {
		case nodes == 0 || its < every:
			nodes, every = 1, its
		case its == every:
			nodes++
		}
	}
	return nodes, every
}

// respondToAll makes the next heartbeat to each node due now.
func (h *heartbeats) respondToAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range h.to {
		r.next = time.Time{}
	}
	h.wake.Set()
}
