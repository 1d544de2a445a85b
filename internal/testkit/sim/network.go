package sim

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/lib/netio"
)

// Rule reports whether packets from one host to another are lost.
type Rule func(from, to netip.Addr) bool

// Partition loses all packets between hosts of different groups. A host in no group is not affected.
func Partition(groups ...[]netip.Addr) Rule {
	side := make(map[netip.Addr]int)
	for i, g := range groups {
		for _, a := range g {
			side[a] = i + 1
		}
	}
	return func(from, to netip.Addr) bool {
		f, t := side[from], side[to]
		return f != 0 && t != 0 && f != t
	}
}

// Deaf loses all packets to a host.
func Deaf(a netip.Addr) Rule { return func(_, to netip.Addr) bool { return to == a } }

// Mute loses all packets from a host.
func Mute(a netip.Addr) Rule { return func(from, _ netip.Addr) bool { return from == a } }

// Traffic counts what one host has sent, including lost packets.
type Traffic struct {
	Packets, PacketBytes int64
	LargestPacket        int64
	Streams, StreamBytes int64 // connections dialled; bytes written to any connection
}

// Network connects endpoints. Create it inside the bubble that uses it.
type Network struct {
	mu        sync.Mutex // guards all below
	rng       *rand.Rand
	min, max  time.Duration
	loss      float64
	rules     map[int]Rule
	firewalls map[int]bool // the rules that only drop gossip
	nextRule  int
	endpoints map[netip.AddrPort]*Endpoint // the one that gets the packets for an address
	all       []*Endpoint                  // several can have one address
	traffic   map[netip.Addr]*Traffic
	received  map[netip.Addr]uint64    // packets, as a kernel counts them: also those that a firewall drops
	clients   bool                     // their packets arrive at all hosts
	gateway   bool                     // the hosts have one that answers
	paused    map[netip.Addr]time.Time // hosts whose daemon stands still, until then
	reads     map[netip.Addr]time.Time // hosts whose daemon reads nothing, until then
	changed   chan struct{}            // closed and replaced whenever reachability changes

	sites        map[netip.Addr]string // see Cluster.WithSites
	betweenSites time.Duration         // one way
}

// NewNetwork returns a network without loss. One-way delays are 0.2 to 0.5 ms, as in a data centre. The seed
// determines delays and losses.
func NewNetwork(seed uint64) *Network {
	return &Network{
		rng:       rand.New(rand.NewPCG(seed, seed)),
		min:       200 * time.Microsecond,
		max:       500 * time.Microsecond,
		rules:     make(map[int]Rule),
		firewalls: make(map[int]bool),
		endpoints: make(map[netip.AddrPort]*Endpoint),
		traffic:   make(map[netip.Addr]*Traffic),
		received:  make(map[netip.Addr]uint64),
		paused:    make(map[netip.Addr]time.Time),
		reads:     make(map[netip.Addr]time.Time),
		changed:   make(chan struct{}),
	}
}

// SetDelay sets the bounds of the one-way delay, 0 < least ≤ most.
func (n *Network) SetDelay(least, most time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.min, n.max = least, most
}

// SetLoss sets the share of lost packets, 0 to 1. On a connection, a loss is a delay of 200 ms, the shortest
// retransmission timeout of Linux.
func (n *Network) SetLoss(share float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = share
}

// Cut adds a rule, which applies until heal is called.
func (n *Network) Cut(r Rule) (heal func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	id := n.nextRule
	n.nextRule++
	n.rules[id] = r
	n.wakeLocked()
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.rules, id)
		n.wakeLocked()
	}
}

// Block is Cut by a firewall: the hosts remain neighbours on one link.
func (n *Network) Block(r Rule) (heal func()) {
	n.mu.Lock()
	n.firewalls[n.nextRule] = true // the number that Cut uses next
	n.mu.Unlock()
	return n.Cut(r)
}

// areNeighbours reports whether two hosts find each other on their link.
func (n *Network) areNeighbours(a, b netip.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.passesLocked(a, b) && n.passesLocked(b, a)
}

// passesLocked reports whether packets get as far as the firewall of a host.
func (n *Network) passesLocked(from, to netip.Addr) bool {
	for id, r := range n.rules {
		if !n.firewalls[id] && r(from, to) {
			return false
		}
	}
	return true
}

// Received returns how many packets have arrived at a host.
func (n *Network) Received(a netip.Addr) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.clients {
		n.received[a]++
	}
	return n.received[a]
}

// AddClients makes packets of other machines arrive at each host from now on, whatever is cut between the hosts.
func (n *Network) AddClients() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clients = true
}

// AddGateway gives the hosts a gateway that answers them, unless a rule loses all that they send or receive.
func (n *Network) AddGateway() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.gateway = true
}

func (n *Network) askGateway(a netip.Addr) (asked, hasAnswered bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if gateway := netip.IPv4Unspecified(); n.gateway && n.passesLocked(a, gateway) && n.passesLocked(gateway, a) {
		n.received[a]++
	}
	return n.gateway, n.gateway
}

// areLinked reports whether packets pass between two hosts, in both directions.
func (n *Network) areLinked(a, b netip.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.cutLocked(a, b) && !n.cutLocked(b, a)
}

// Sent returns what a host has sent so far.
func (n *Network) Sent(a netip.Addr) Traffic {
	n.mu.Lock()
	defer n.mu.Unlock()
	return *n.countLocked(a)
}

// Listen starts an endpoint. It replaces an earlier one at the same address, as after a restart. If that has not ended,
// two hosts have the address, and packets of others reach the later one.
func (n *Network) Listen(at netip.AddrPort) *Endpoint {
	e := &Endpoint{
		net:     n,
		at:      at,
		packets: make(chan *gossip.Packet, 1024),
		streams: make(chan net.Conn, 128),
		down:    make(chan struct{}),
		conns:   make(map[*conn]struct{}),
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.endpoints[at] = e
	n.all = append(slices.DeleteFunc(n.all, func(e *Endpoint) bool { return e.ended }), e)
	n.wakeLocked()
	return e
}

func (n *Network) wakeLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *Network) countLocked(a netip.Addr) *Traffic {
	t := n.traffic[a]
	if t == nil {
		t = new(Traffic)
		n.traffic[a] = t
	}
	return t
}

func (n *Network) cutLocked(from, to netip.Addr) bool {
	for _, r := range n.rules {
		if r(from, to) {
			return true
		}
	}
	return false
}

func (n *Network) delayLocked() time.Duration {
	if n.max <= n.min {
		return n.min
	}
	return n.min + time.Duration(n.rng.Int64N(int64(n.max-n.min)))
}

// Pause delays everything from and to a host, as if its daemon got no CPU time. Its timers continue, unlike those of a real
// one: it believes that all others are silent. The kernel of the host still accepts connections.
func (n *Network) Pause(a netip.Addr, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paused[a] = time.Now().Add(d)
}

// PauseReading is Pause only for what a host receives.
func (n *Network) PauseReading(a netip.Addr, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reads[a] = time.Now().Add(d)
}

// delayBetweenLocked is delayLocked after the end of a pause.
func (n *Network) delayBetweenLocked(from, to netip.Addr) time.Duration {
	pause := max(0, time.Until(n.paused[from]), time.Until(n.paused[to]), time.Until(n.reads[to]))
	return n.delayLocked() + n.distanceLocked(from, to) + pause
}

func (n *Network) lostLocked() bool { return n.loss > 0 && n.rng.Float64() < n.loss }

// Endpoint is the network of one process. It implements gossip.Transport.
type Endpoint struct {
	net     *Network
	at      netip.AddrPort
	packets chan *gossip.Packet
	streams chan net.Conn

	down    chan struct{} // closed at the end of the process or the host
	crashed bool          // guarded by net.mu: the host is gone, not only the process
	ended   bool          // guarded by net.mu
	conns   map[*conn]struct{}
}

// Addr returns the address of the host.
func (e *Endpoint) Addr() netip.Addr { return e.at.Addr() }

// Crash ends the host. Its peers are not notified.
func (e *Endpoint) Crash() { e.end(true) }

// Shutdown ends the process. Its connections end, and new ones are refused.
func (e *Endpoint) Shutdown() error {
	e.end(false)
	return nil
}

func (e *Endpoint) end(crash bool) {
	e.net.mu.Lock()
	if e.ended {
		e.net.mu.Unlock()
		return
	}
	e.ended, e.crashed = true, crash
	close(e.down)
	conns := make([]*conn, 0, len(e.conns))
	for c := range e.conns {
		conns = append(conns, c)
	}
	e.net.wakeLocked()
	e.net.mu.Unlock()
	for _, c := range conns {
		c.abort(crash)
	}
}

// FinalAdvertiseAddr returns the endpoint's own address and ignores its arguments.
func (e *Endpoint) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IP(e.at.Addr().AsSlice()), int(e.at.Port()), nil
}

// Receive passes on the packets that arrive until the process or the host ends.
func (e *Endpoint) Receive(handle func(*gossip.Packet)) {
	for {
		select {
		case p := <-e.packets:
			handle(p)
		case <-e.down:
			return
		}
	}
}

// StreamCh returns the connections that peers open.
func (e *Endpoint) StreamCh() <-chan net.Conn { return e.streams }

// WriteTo sends a packet. A lost packet is not an error.
func (e *Endpoint) WriteTo(b []byte, addr string) (time.Time, error) {
	now := time.Now()
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return now, fmt.Errorf("send to %q: %w", addr, err)
	}
	n := e.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if e.ended {
		return now, net.ErrClosed
	}
	count := n.countLocked(e.at.Addr())
	count.Packets++
	count.PacketBytes += int64(len(b))
	count.LargestPacket = max(count.LargestPacket, int64(len(b)))
	if to == netio.OnLink {
		for _, d := range n.all { // only hosts with the same address are interested
			if d != e && d.at == e.at && !n.cutLocked(e.at.Addr(), e.at.Addr()) {
				n.deliverLocked(e, d, b, to)
			}
		}
		return now, nil
	}
	if to != e.at && n.passesLocked(e.at.Addr(), to.Addr()) {
		n.received[to.Addr()]++
	}
	d := n.endpoints[to]
	if to == e.at {
		d = e // even if another host has the address
	} else if n.cutLocked(e.at.Addr(), to.Addr()) {
		return now, nil
	}
	if d != nil {
		n.deliverLocked(e, d, b, e.at)
	}
	return now, nil
}

func (n *Network) deliverLocked(e, d *Endpoint, b []byte, from netip.AddrPort) {
	if d.ended || n.lostLocked() {
		return
	}
	p := &gossip.Packet{Buf: slices.Clone(b), From: net.UDPAddrFromAddrPort(from)}
	time.AfterFunc(n.delayBetweenLocked(e.at.Addr(), d.at.Addr()), func() {
		p.Timestamp = time.Now()
		select {
		case <-d.down:
			return
		default:
		}
		select {
		case d.packets <- p:
		default: // full, as a socket's buffer
		}
	})
}

// DialTimeout connects. The connection is refused if no process listens on a running host. If the host cannot be
// reached, the call hangs until the timeout.
func (e *Endpoint) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, fmt.Errorf("dial %q: %w", addr, err)
	}
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	n := e.net
	n.mu.Lock()
	if e.ended {
		n.mu.Unlock()
		return fail(net.ErrClosed)
	}
	n.countLocked(e.at.Addr()).Streams++
	d := n.endpoints[to]
	wait, refused := n.delayLocked()+n.delayLocked(), d != nil && d.ended && !d.crashed
	wait += 2 * n.distanceLocked(e.at.Addr(), to.Addr())
	reachable := d != nil && !d.crashed &&
		!n.cutLocked(e.at.Addr(), to.Addr()) && !n.cutLocked(to.Addr(), e.at.Addr())
	if n.lostLocked() {
		wait += time.Second // the first retransmission of a SYN
	}
	n.mu.Unlock()
	if !reachable || wait > timeout {
		wait = timeout
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-e.down:
		return fail(net.ErrClosed)
	case <-timer.C:
	}
	switch {
	case !reachable || wait == timeout:
		return fail(os.ErrDeadlineExceeded)
	case refused:
		return fail(syscall.ECONNREFUSED)
	}
	near, far, err := n.connect(e, d)
	if err != nil {
		return fail(err)
	}
	select {
	case d.streams <- far:
		return near, nil
	default:
		far.abort(false)
		return fail(syscall.ECONNREFUSED)
	}
}

func (n *Network) connect(a, b *Endpoint) (near, far *conn, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if a.ended {
		return nil, nil, net.ErrClosed
	}
	if b.ended {
		return nil, nil, syscall.ECONNREFUSED
	}
	out, back := newHalf(n, a, b), newHalf(n, b, a)
	near = &conn{own: a, peer: b, read: back, write: out}
	far = &conn{own: b, peer: a, read: out, write: back}
	a.conns[near] = struct{}{}
	b.conns[far] = struct{}{}
	return near, far, nil
}
