package proxy

import (
	"net/netip"
	"os"

	"murakumo/internal/lib/handover"
	"murakumo/internal/lib/netio"
)

// Connection is an open connection that a daemon hands over to the next one. Both may be of
// different versions, so fields are only added.
type Connection struct {
	Listener string         `json:"listener"`
	Client   netip.AddrPort `json:"client"`
	// To is the destination that the client's PROXY header named. Until that header is complete,
	// InHeader is true.
	To       *netip.AddrPort `json:"to,omitempty"`
	InHeader bool            `json:"in_header,omitempty"`
	// Backend is zero if none has accepted the connection yet. The next daemon chooses one.
	Backend netip.AddrPort `json:"backend,omitzero"`
	// Up and Down are what was read and not yet written. All else about the two directions the next
	// daemon learns from the sockets.
	Up   unsent `json:"up,omitzero"`
	Down unsent `json:"down,omitzero"`
	// FDs are the descriptors: of the client, of the backend, and of the pipes of Up and Down. The
	// last three may be missing.
	FDs []int `json:"fds"`
}

// unsent is the data of one direction that is on its way through the proxy.
type unsent struct {
	Copied []byte `json:"copied,omitempty"`
	Piped  int    `json:"piped,omitempty"` // bytes in a pipe
}

func closeAll(all []Connection) {
	for _, c := range all {
		for _, fd := range c.FDs {
			netio.Socket(fd).Close()
		}
	}
}

// HandOver stops accepting and relaying. It returns copies of the listening sockets for TCP, and the
// open connections, for the next daemon. Clients notice nothing but a pause. Sessions of UDP are not
// handed over: the client's next datagram starts a new one. The caller owns the descriptors, and ends
// Run.
func (p *Proxy) HandOver() ([]handover.Socket, []Connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loops == nil {
		return nil, nil
	}
	return p.loops.handOver()
}

func (ls *loops) handOver() (sockets []handover.Socket, open []Connection) {
	for i, l := range ls.loops {
		l.call(ls.done, func() {
			for socket, a := range l.acceptors {
				if i == 0 { // all loops have the same
					cfg := a.cfg.Load()
					if s, err := socket.Copy(); err == nil {
						sockets = append(sockets, handover.Socket{Network: networkOf(cfg), Address: cfg.Listen.String(), FD: int(s)})
					}
				}
				l.unlisten(socket)
			}
			for _, c := range l.conns {
				if c != nil {
					open = append(open, l.handOver(c))
				}
			}
		})
	}
	return sockets, open
}

// handOver removes a connection from the loop without closing it.
func (l *loop) handOver(c *conn) Connection {
	out := Connection{Listener: c.listener.name, Client: c.from, To: c.to, InHeader: c.state == readingHeader, FDs: []int{int(c.clientSocket)}}
	l.poller.Remove(c.clientSocket)
	switch {
	case c.state == relaying:
		l.poller.Remove(c.backendSocket)
		out.Backend = c.backend.Addr
		out.FDs = append(out.FDs, int(c.backendSocket))
	case c.backendSocket != netio.None:
		c.backendSocket.Close()
	}
	out.Up = l.unload(&c.up, &out.FDs)
	out.Down = l.unload(&c.down, &out.FDs)
	l.forget(c)
	return out
}

// unload removes the data from a stream, and adds its pipe to fds.
func (l *loop) unload(h *stream, fds *[]int) unsent {
	data := unsent{h.pending, h.piped}
	if h.piped > 0 {
		r, w := h.pipe.FDs()
		*fds = append(*fds, r, w)
		h.pipe, h.piped = nil, 0
		l.piped--
	}
	return data
}

// takeOver continues connections of the previous daemon. The listener has to listen.
func (ls *loops) takeOver(f *listener, all []Connection) {
	for i, l := range ls.loops {
		l.call(ls.done, func() {
			for j := i; j < len(all); j += len(ls.loops) {
				l.takeOver(f, &all[j])
			}
		})
	}
}

func (l *loop) takeOver(f *listener, from *Connection) {
	f.open.Add(1)
	f.total.Add(1)
	c, fds := l.fresh(), from.FDs
	next := func() int {
		fd := fds[0]
		fds = fds[1:]
		return fd
	}
	*c = conn{listener: l.acceptorOf(f), clientSocket: netio.Socket(next()), backendSocket: netio.None, from: from.Client, to: from.To, state: opening}
	l.place(c)
	if from.Backend.IsValid() {
		c.state, c.backend, c.backendSocket = relaying, f.pool.Adopt(from.Backend), netio.Socket(next())
	}
	for _, d := range []struct {
		*stream
		unsent
	}{{&c.up, from.Up}, {&c.down, from.Down}} {
		d.pending = d.Copied
		if d.Piped > 0 {
			pipe := netio.PipeOf(next(), next())
			d.pipe, d.piped = &pipe, d.Piped
			l.piped++
		}
	}
	// The poller reports what the sockets are ready for at present.
	e := l.poller.Add(c.clientSocket, changes, l.token(c, tokenClient))
	if e == 0 && c.state == relaying {
		e = l.poller.Add(c.backendSocket, changes, l.token(c, tokenBackend))
	}
	cfg := f.cfg.Load()
	switch {
	case e != 0:
		f.noDescriptors(os.NewSyscallError("epoll_ctl", e))
		l.reset(c)
	case from.InHeader:
		c.state = readingHeader
		l.await(c, &c.listener.heading)
	case c.state == opening:
		l.dial(c)
	case f.pool.MustLeave(c.backend, cfg):
		l.reset(c)
	case cfg.IdleTimeout > 0:
		l.await(c, &c.listener.idling)
	}
}

// acceptorOf returns the acceptor of a listener. If it accepts no more, because the next daemon takes
// over already, it returns one without a socket.
func (l *loop) acceptorOf(f *listener) *acceptor {
	for _, a := range l.owned {
		if a.listener == f {
			return a
		}
	}
	a := &acceptor{listener: f, socket: netio.None}
	l.owned = append(l.owned, a)
	return a
}
