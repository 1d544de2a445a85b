package web

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"murakumo/internal/lib/wake"
)

// This file bounds the connections, so that no client can keep another one waiting.

const (
	// maxConns protects the descriptors that DNS and hooks need.
	maxConns = 128
	// maxLeaving is how many dismissed connections may still wait for their response. It is more
	// than maxRequests, so requests that hang cannot take all of them.
	maxLeaving = 64
)

// room is a listener that makes room for each new connection. Above maxConns it dismisses the oldest
// one, whatever that is doing. If one address has more than half of them, it loses its own oldest.
// So a connection stays at least until maxConns/2 newer ones are open.
type room struct {
	net.Listener
	changed wake.Signal // a connection has ended, or the listener

	mu      sync.Mutex // guards the fields below, and those of each guest
	staying []*guest   // the oldest first
	leaving int
	closed  bool
}

// guest is a connection of a room.
type guest struct {
	net.Conn
	room *room
	from netip.Addr
	// answered: the server has written to it. leaving: it is dismissed, and still open.
	answered, leaving bool
}

func newRoom(l net.Listener) *room { return &room{Listener: l, changed: wake.New()} }

// Accept waits only while maxLeaving connections wait for the server, as probes do during a start.
func (r *room) Accept() (net.Conn, error) {
	for r.isFull() {
		<-r.changed
	}
	c, err := r.Listener.Accept()
	if err != nil {
		return nil, err
	}
	g := &guest{Conn: c, room: r}
	if from, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		g.from = from.AddrPort().Addr()
	}
	if dismissed, answered := r.enter(g); dismissed != nil {
		dismissed.dismiss(answered)
	}
	return g, nil
}

func (r *room) Close() error {
	err := r.Listener.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.changed.Set()
	return err
}

func (r *room) isFull() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leaving >= maxLeaving && !r.closed
}

// enter adds a connection. It returns the one that has to leave for it, if any.
func (r *room) enter(g *guest) (dismissed *guest, answered bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.staying = append(r.staying, g); len(r.staying) <= maxConns {
		return nil, false
	}
	counts := map[netip.Addr]int{}
	for _, g := range r.staying {
		counts[g.from]++
	}
	i := max(0, slices.IndexFunc(r.staying, func(g *guest) bool { return counts[g.from] > maxConns/2 }))
	dismissed = r.staying[i]
	r.staying = slices.Delete(r.staying, i, i+1)
	dismissed.leaving = true
	r.leaving++
	return dismissed, dismissed.answered
}

// dismiss ends a connection without waiting for its client. A first request that has arrived still
// gets its response: after a shutdown for reading, Linux delivers what it has received, and then EOF.
func (g *guest) dismiss(answered bool) {
	if half, ok := g.Conn.(interface{ CloseRead() error }); ok && !answered {
		_ = half.CloseRead() // it fails only if the connection has ended
		return
	}
	g.Close()
}

// Write closes a dismissed connection afterwards. The response to a probe is one write, and the buffer
// of a new connection has room for that.
func (g *guest) Write(data []byte) (int, error) {
	n, err := g.Conn.Write(data)
	g.room.mu.Lock()
	g.answered = true
	leaving := g.leaving
	g.room.mu.Unlock()
	if leaving {
		g.Close()
	}
	return n, err
}

func (g *guest) Close() error {
	err := g.Conn.Close()
	r := g.room
	r.mu.Lock()
	defer r.mu.Unlock()
	r.staying = slices.DeleteFunc(r.staying, func(other *guest) bool { return other == g })
	if g.leaving {
		g.leaving = false
		r.leaving--
		r.changed.Set()
	}
	return err
}
