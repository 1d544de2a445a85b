package gossip

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/wake"
)

// refusedAfter is how long no message may come from a node with our key before the refusals of others count. A single
// one can come from a daemon that is stopping. It is less than the time after which a silent node is replaced.
const refusedAfter = 2500 * time.Millisecond

// portOpensWithin is how long a port of a switch may pass nothing after it got its link: 30 s with spanning tree (IEEE 802.1D), and
// a while until the hosts find each other. Until then, silence does not mean that all others are dead.
const portOpensWithin = time.Minute

// maxHeardFrom bounds the nodes of which is known when they were heard or reached. Only members can add one.
const maxHeardFrom = 4096

// admission decides whether this node may act. A host that is not in the cluster must not take a
// service from one that is: it hears no other node and would believe that all are dead.
type admission struct {
	self catalog.Owner
	done chan struct{} // closed when admitted
	once sync.Once

	mu       sync.Mutex
	alone    bool                     // no other node has responded so far
	accepted time.Time                // when the latest message of another node came that has one of our keys
	heard    map[netip.Addr]time.Time // the same by node
	refused  time.Time                // when a peer began to refuse our key
	refusals map[netip.AddrPort]bool  // peers whose latest response refused our key
	reached  map[netip.AddrPort]contact
	foreign  map[netip.Addr]time.Time // nodes with another key, and when the latest message came that none of ours opens
}

// contact is a peer to which this node tried to connect.
type contact struct {
	accepted time.Time // when it accepted a connection last, whether it responded or not
	lost     bool      // it did not accept a later one
}

func newAdmission(self catalog.Owner) *admission {
	return &admission{
		self: self, done: make(chan struct{}), accepted: time.Now(),
		heard: make(map[netip.Addr]time.Time), refusals: make(map[netip.AddrPort]bool), reached: make(map[netip.AddrPort]contact), foreign: make(map[netip.Addr]time.Time),
	}
}

func (a *admission) isAdmitted() bool { return wake.IsClosed(a.done) }

func (a *admission) admit() { a.once.Do(func() { close(a.done) }) }

func (a *admission) actAlone() {
	a.mu.Lock()
	a.alone = true
	a.mu.Unlock()
	a.admit()
}

func (a *admission) isAlone() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.alone
}

// accept records a message that was made with one of our keys.
func (a *admission) accept(from netip.Addr) {
	if from == a.self {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.accepted, a.alone = now, false
	delete(a.foreign, from)
	if _, known := a.heard[from]; known || len(a.heard) < maxHeardFrom {
		a.heard[from] = now
	}
	maps.DeleteFunc(a.refusals, func(at netip.AddrPort, _ bool) bool { return at.Addr() == from })
}

// refuse records that a peer took our message and closed the connection.
func (a *admission) refuse(peer string) {
	at, err := netip.ParseAddrPort(peer)
	if err != nil {
		return // a connection that the peer opened
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.refusals[at] {
		a.refusals[at], a.refused = true, time.Now()
	}
}

// reach records whether a peer accepted a connection.
func (a *admission) reach(peer string, accepted bool) {
	at, _ := netip.ParseAddrPort(peer)
	a.mu.Lock()
	defer a.mu.Unlock()
	c, known := a.reached[at]
	if accepted {
		if known || len(a.reached) < maxHeardFrom {
			a.reached[at] = contact{accepted: time.Now()}
		}
		return
	}
	delete(a.refusals, at)
	if known {
		c.lost = true
		a.reached[at] = c
	}
}

// acceptedSince reports whether a peer accepted a connection since a time.
func (a *admission) acceptedSince(at netip.AddrPort, since time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.reached[at].accepted.Before(since)
}

// hasSign reports whether there is another node, even if it did not respond in time.
func (a *admission) hasSign() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.reached {
		if !c.lost {
			return true
		}
	}
	return len(a.heard) > 0
}

// isHeard reports whether a message with one of our keys has come from another node.
func (a *admission) isHeard() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.heard) > 0
}

// latest returns when the latest message with one of our keys came from any other node, or when this one started.
func (a *admission) latest() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.accepted
}

// lastHeard returns when the latest message with one of our keys came from a node, or zero.
func (a *admission) lastHeard(from netip.Addr) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.heard[from]
}

// silent records that a peer did not respond.
func (a *admission) silent(peer string) {
	at, _ := netip.ParseAddrPort(peer)
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.refusals, at)
}

// refusedBy reports whether the latest response of a peer refused our key.
func (a *admission) refusedBy(at netip.AddrPort) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.refusals[at]
}

// isRefused reports whether the latest response of any peer refused our key.
func (a *admission) isRefused() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.refusals) > 0
}

// refusing returns the peers that refuse our key if no other node accepts it, sorted. If they all refused it while
// another one accepted it, they have the wrong key, and the other one is dead.
func (a *admission) refusing(now time.Time) []netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.accepted) < refusedAfter || a.refused.Before(a.accepted) {
		return nil
	}
	var peers []netip.Addr
	for at := range a.refusals {
		peers = append(peers, at.Addr())
	}
	slices.SortFunc(peers, netip.Addr.Compare)
	return slices.Compact(peers)
}

// Refusing returns the nodes that refuse this node's auth-key if no other node accepts it. This can also begin after a
// reload, here or there. Then this node hears no other one, and must not believe that they are dead.
func (g *Gossip) Refusing() []netip.Addr { return g.admission.refusing(time.Now()) }

// Admitted returns a channel that is closed once this node may act: another node has accepted its auth-key and sent what
// it knows, or this one knows no other node, or it has waited in vain (see solitude). If some respond and all refuse the
// key, it stays open.
func (g *Gossip) Admitted() <-chan struct{} { return g.admission.done }

// admit waits until this node may act.
func (g *Gossip) admit(ctx context.Context) {
	if !g.knowsOthers(ctx) {
		g.completed()
		g.admission.admit()
	}
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	var wait solitude
	checks := rand.IntN(initialEvery) // after a power failure, all nodes ask the same ones
	toAsk, last, linked := g.peers.missing(), time.Now(), g.cfg.Booted
	share, open := (len(toAsk)+askWithin-1)/askWithin, false
	for {
		select {
		case <-g.admission.done:
			return
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		wait = wait.next(now.Sub(last), g.admission.hasSign())
		last = now
		isEarly := now.Sub(linked) < portOpensWithin
		if isEarly && !open && g.cfg.PortOpen != nil && g.cfg.PortOpen() {
			open, wait = true, solitude{} // others can answer only since a moment ago
		}
		switch {
		case g.admission.isRefused():
			wait = solitude{}
			g.judge(g.cat.View(), now)
		case !g.cfg.LinkUp():
			wait, linked, open = solitude{}, now, false
		case g.claim.isTaken(now):
			wait = solitude{}
		case !wait.isOver() || isEarly && !open:
			n := min(share, len(toAsk))
			g.ask(toAsk[:n])
			toAsk = toAsk[n:]
			if checks++; checks%initialEvery == 0 {
				g.ask(g.initialAddresses())
			}
		case g.admission.isHeard():
			g.log.Warn("other nodes respond, but none has sent what it knows; this node acts without that",
				"hint", "open the gossip port between all hosts, UDP and TCP")
			g.admission.admit()
			return
		default:
			g.log.Warn("no other node responds; this node acts alone")
			g.admission.actAlone()
			return
		}
	}
}

// ask sends pings. The answers count however late they come, while an attempt to join has a timeout.
func (g *Gossip) ask(all []netip.AddrPort) {
	for _, at := range all {
		if at.Addr() != g.cfg.Self {
			g.sendDirect([]byte(emptyPing), at)
		}
	}
}

// initialAddresses returns the addresses that the initial nodes had at the last lookup.
func (g *Gossip) initialAddresses() (all []netip.AddrPort) {
	for _, i := range *g.initial.Load() {
		i.mu.Lock()
		all = append(all, i.last...)
		i.mu.Unlock()
	}
	return all
}

// Alone reports whether this node may act because no other one has responded since its start.
func (g *Gossip) Alone() bool { return g.admission.isAlone() }

// knowsOthers reports whether there are other nodes to wait for: initial nodes, or nodes of an
// earlier run.
func (g *Gossip) knowsOthers(ctx context.Context) bool {
	if len(g.peers.forNextRun()) > 0 {
		return true
	}
	for _, i := range *g.initial.Load() {
		all, err := g.resolve(ctx, i)
		if err != nil {
			return true
		}
		for _, at := range all {
			if at.Addr() != g.cfg.Self {
				return true
			}
		}
	}
	return false
}
