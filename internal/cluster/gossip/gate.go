package gossip

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/cluster/gossip/seal"
	"murakumo/internal/cluster/gossip/slots"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/loglimit"
	"murakumo/internal/lib/netio"
)

// gate stands between the network and memberlist. It encrypts what leaves and
// decrypts what arrives. memberlist gets only messages that were made with one
// of our keys and that it can parse safely. Strangers get no response: an
// encrypted one would let them try out keys.
type gate struct {
	Transport
	keys      func() seal.Keyring
	known     func(netip.Addr) bool              // reports whether a node was met before
	timeout   time.Duration                      // for a stranger's first message
	take      func(b []byte, from net.Addr) bool // handles a packet that is not for memberlist
	cut       func() bool                        // reports whether another host has this node's address
	deaf      func() bool                        // reports whether this machine receives nothing; see deafness.go
	arrived   func()                             // called for each packet of another node
	opened    atomic.Bool                        // memberlist takes packets; before, they are dropped
	log       loglimit.Logger
	minuteLog loglimit.Logger

	admission *admission
	onRefusal func()        // called when a node has refused our key
	surveyed  func() []byte // returns the response to Survey

	repeats repeats // only for receivePacket
	packets chan *Packet
	streams chan net.Conn
	slots   slots.Pool

	ctx    context.Context // ends with Shutdown
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// openGate puts a gate before a transport. The gate's Shutdown ends both.
func (g *Gossip) openGate(t Transport) {
	a := &gate{
		Transport: t,
		keys:      func() seal.Keyring { return *g.keys.Load() },
		known:     func(a netip.Addr) bool { _, ok := g.peers.get(a); return ok },
		timeout:   g.cfg.ReceiveTimeout,
		take:      g.takePacket,
		cut:       func() bool { return g.claim.isTaken(time.Now()) },
		deaf:      g.deafness.proved.Load,
		arrived:   g.endDeafness,
		log:       g.log,
		minuteLog: g.minuteLog,
		admission: g.admission,
		onRefusal: func() { g.judge(g.cat.View(), time.Now()) },
		surveyed:  g.surveyed,
		repeats:   newRepeats(),
		packets:   make(chan *Packet),
		streams:   make(chan net.Conn),
	}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	g.link = a
	a.wg.Go(func() { t.Receive(a.receivePacket) })
	a.wg.Go(a.passStreams)
}

// Shutdown ends the transport and waits for the gate's goroutines.
func (a *gate) Shutdown() error {
	a.cancel()
	err := a.Transport.Shutdown()
	a.wg.Wait()
	return err
}

// PacketCh delivers the decrypted packets of members.
func (a *gate) PacketCh() <-chan *Packet { return a.packets }

// StreamCh delivers the connections of members, each with its decrypted message.
func (a *gate) StreamCh() <-chan net.Conn { return a.streams }

// WriteTo encrypts and sends a packet.
func (a *gate) WriteTo(b []byte, addr string) (time.Time, error) {
	if a.cut() && !bytes.HasPrefix(b, []byte(heartbeatHeader)) {
		return time.Now(), nil // lost
	}
	if a.deaf() {
		b = []byte(knock)
	}
	return a.Transport.WriteTo(a.keys().SealPacket(b), addr)
}

// DialTimeout connects to a node. It sends the label at once, so that the node
// does not log a stranger if nothing follows.
func (a *gate) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	if a.cut() {
		return nil, errTaken
	}
	raw, err := a.Transport.DialTimeout(addr, timeout)
	if err != nil {
		a.admission.reach(addr, false)
		return nil, err
	}
	a.admission.reach(addr, true)
	c := a.connection(raw, true)
	c.dialled = addr
	if _, err := raw.Write([]byte(seal.LabelHeader)); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// receivePacket decrypts a packet.
func (a *gate) receivePacket(p *Packet) {
	message, err := a.keys().OpenPacket(p.Buf)
	if sourceOf(p.From) == netio.OnLink.Addr() { // also from other clusters
		if err == nil && bytes.HasPrefix(message, []byte(heartbeatHeader)) {
			a.take(message, p.From)
		}
		return
	}
	if err != nil {
		a.refused(p.From, err)
		return
	}
	if sourceOf(p.From) != a.admission.self {
		a.arrived()
	}
	switch string(message) {
	case knock:
		_, _ = a.Transport.WriteTo(a.keys().SealPacket([]byte(knockBack)), p.From.String()) // the next knock follows
		return
	case knockBack:
		return
	}
	a.admission.accept(sourceOf(p.From))
	if a.take(message, p.From) || !a.opened.Load() || a.cut() {
		return
	}
	if p.Buf = a.repeats.drop(message, time.Now()); len(p.Buf) == 0 {
		return
	}
	select {
	case a.packets <- p:
	case <-a.ctx.Done():
	}
}

// passStreams accepts connections until Shutdown.
func (a *gate) passStreams() {
	for {
		select {
		case raw := <-a.Transport.StreamCh():
			resets(raw, true)
			if a.cut() {
				_ = raw.Close()
				continue
			}
			c := a.connection(raw, a.known(sourceOf(raw.RemoteAddr())))
			a.wg.Go(func() { a.passStream(c) })
		case <-a.ctx.Done():
			return
		}
	}
}

// passStream hands a connection to memberlist once its message is there and was made
// with one of our keys.
func (a *gate) passStream(c *gateConn) {
	ctx, cancel := context.WithTimeout(a.ctx, a.timeout)
	defer cancel()
	_ = c.SetDeadline(time.Now().Add(a.timeout)) // fails only if the connection has ended
	if err := c.receive(seal.LabelHeader); err != nil {
		resets(c.Conn, !errors.Is(err, seal.ErrKey))
		_ = c.Close()
		if from := sourceOf(c.RemoteAddr()); errors.Is(err, seal.ErrKey) && a.known(from) {
			a.admission.refuseFrom(from)
		}
		a.refused(c.RemoteAddr(), err)
		return
	}
	a.slots.Authenticated(c.slot)
	if c.surveys {
		_, _ = c.Write(a.surveyed()) // Survey reports a failure
		_ = c.Close()
		return
	}
	select {
	case a.streams <- c:
	case <-ctx.Done(): // memberlist has not started yet, and the peer has given up
		_ = c.Close()
	}
}

// resets determines how a connection ends: with a reset, or in order. A node whose connection ends in order without a
// response has another auth-key. So all other ends are resets, also if this process is killed.
func resets(c net.Conn, reset bool) {
	if c, ok := c.(interface{ SetLinger(seconds int) error }); ok {
		seconds := -1 // the kernel sends what is left
		if reset {
			seconds = 0
		}
		_ = c.SetLinger(seconds) // fails only if the connection has ended
	}
}

// refused logs why a message was refused: another auth-key at most once per minute and host, the
// others at most once per second and reason. It does not log connections that end without a message: they come from health
// checks, port scanners and nodes that wait for us to start.
func (a *gate) refused(from net.Addr, err error) {
	peer := sourceOf(from).String()
	for _, reason := range []error{seal.ErrForeign, seal.ErrDamaged} {
		if errors.Is(err, reason) {
			a.log.Limited(slog.LevelWarn, reason.Error(), "gossip: message refused", "peer", peer, "reason", reason)
		}
	}
	if errors.Is(err, seal.ErrKey) {
		a.minuteLog.Limited(slog.LevelWarn, peer, "gossip: message refused",
			"peer", peer, "reason", seal.ErrKey, "hint", "if this host belongs to the cluster, give it the same auth-key", "problem", problem.OtherKey.Code)
	}
}

// connection takes a slot for a connection.
func (a *gate) connection(raw net.Conn, peer bool) *gateConn {
	c := &gateConn{Conn: raw, gate: a}
	from := sourceOf(raw.RemoteAddr())
	c.slot = slots.New(from, peer, func() { _ = raw.Close() })
	if a.slots.Enter(c.slot) {
		a.full()
	}
	return c
}

func (a *gate) full() {
	a.log.Limited(slog.LevelWarn, "full", "gossip: too many connections or too much data at once; closed the oldest connection of the busiest source",
		"hint", "if this continues, allow only the hosts of the cluster to reach the gossip port")
}

func sourceOf(a net.Addr) netip.Addr {
	var at netip.AddrPort
	switch a := a.(type) {
	case *net.TCPAddr:
		at = a.AddrPort()
	case *net.UDPAddr:
		at = a.AddrPort()
	}
	return at.Addr().Unmap()
}

// gateConn is a connection as memberlist sees it: without encryption. Each side
// sends at most one message.
type gateConn struct {
	net.Conn
	gate     *gate
	slot     *slots.Slot
	received *bytes.Reader // the peer's message; nil until it is there
	dialled  string        // the peer's address if this node connected
	responds bool          // the peer waits for a response
	states   bool          // the message is a state; see SetDeadline
	surveys  bool          // the message is that of Survey
}

// patience × the timeout is how much later the first exchange of a node may end. On busy hosts it takes longer. If one side gave up,
// it would begin again, and all that work would make the hosts busier.
const patience = 4

// SetDeadline gives the first exchange of a node more time. Later ones repair what got lost, so the next one must not wait.
func (c *gateConn) SetDeadline(t time.Time) error {
	if !t.IsZero() && c.states && (c.dialled == "" || !c.gate.admission.isAdmitted()) {
		t = t.Add(patience * c.gate.timeout)
	}
	return c.Conn.SetDeadline(t)
}

// receive reads and decrypts the peer's message.
func (c *gateConn) receive(prefix string) error {
	message, err := c.gate.keys().ReadFrame(c.Conn, prefix, func(bytes int) {
		if c.gate.slots.Grow(c.slot, bytes) {
			c.gate.full()
		}
	})
	if err != nil {
		return err
	}
	c.surveys = c.dialled == "" && string(message) == emptyState
	if string(message) != emptyPing && !c.surveys { // they come from a host that has no daemon yet; see Probe
		c.gate.admission.accept(sourceOf(c.RemoteAddr()))
	}
	if c.states = seal.IsState(message) && !c.surveys; c.states {
		c.gate.admission.admit()
	}
	c.received = bytes.NewReader(message)
	c.responds = c.dialled == "" && seal.ExpectsResponse(message)
	return nil
}

// Read reads from the peer's message.
func (c *gateConn) Read(p []byte) (int, error) {
	if c.received == nil {
		err := c.receive("")
		switch {
		case errors.Is(err, io.EOF):
			c.gate.admission.refuse(c.dialled)
			c.gate.onRefusal()
			return 0, errNoAnswer
		case err != nil:
			c.gate.admission.silent(c.dialled)
			return 0, err
		}
	}
	return c.received.Read(p)
}

// errNoAnswer is returned when the node closes the connection, as one with
// another key does.
var errNoAnswer = errors.New("the node closed the connection without a response; does it have the same auth-key?")

// Write sends one message: memberlist writes each as a whole.
func (c *gateConn) Write(p []byte) (int, error) {
	if c.dialled == "" {
		resets(c.Conn, false)
	}
	if c.states = seal.IsState(p); c.states {
		_ = c.SetDeadline(time.Now().Add(c.gate.timeout)) // fails only if the connection has ended
	}
	n, err := c.Conn.Write(c.gate.keys().SealFrame(p))
	c.responds = c.responds && n == 0 // a busy host can be too late to send anything
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// Close ends the connection. memberlist also closes it when it is busy, or has not started yet. A peer that got no
// response would believe that its auth-key is refused.
func (c *gateConn) Close() error {
	if c.responds {
		_ = c.Conn.SetDeadline(time.Now().Add(time.Second))
		if _, err := c.Write([]byte(seal.Busy)); err != nil { // the peer has given up
			resets(c.Conn, true)
		}
	}
	c.gate.slots.Leave(c.slot)
	return c.Conn.Close()
}
