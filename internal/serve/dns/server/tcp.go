package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/netio"
	"murakumo/internal/serve/dns/forward"
)

const (
	// maxConns is the most open TCP connections of all bind addresses, and maxConnsOfHost of one client. That is enough
	// for a busy resolver or many hosts behind one address, and leaves room for others.
	maxConns       = 1000
	maxConnsOfHost = 100

	// Clients that allow-query refuses have limits of their own, so that they replace no connection of an allowed client.
	maxRefused       = 100
	maxRefusedOfHost = 10

	// maxPipelined is how many queries of one connection may wait for upstreams. The next one is read when one of them
	// has its response.
	maxPipelined = 64

	// maxBacklog is how many bytes of upstreams' responses a client may leave unread.
	maxBacklog = 1 << 18

	// tcpIdle is how long a client may take to send a whole query after the one before (RFC 7766 §6.2.3 suggests
	// seconds), also byte by byte. A forwarded query takes less time, so its response finds the connection open.
	tcpIdle = 10 * time.Second

	// tcpWrite is how long a client may take to accept a response or one message of a zone.
	tcpWrite = 5 * time.Second
)

// buffers are for queries. Only connections in the middle of a message have one.
var buffers = sync.Pool{New: func() any { return new([readSize]byte) }}

// serveTCP accepts the connections of one listener until it is closed. secure is for DNS over TLS.
func (s *Server) serveTCP(ctx context.Context, l *net.TCPListener, secure bool) {
	for {
		conn, err := l.AcceptTCP()
		if err != nil {
			if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
				s.conns.makeRoom()
			}
			if s.readFailed(ctx, "accept TCP", l.Addr(), err) {
				return
			}
			continue
		}
		if netio.UsesReserve(conn) { // the next client gets the descriptor of the idlest one
			conn.Close()
			s.conns.makeRoom()
			s.raised.Raise(problem.DNSOverload.With(problem.Detail{Detail: "clients have all file descriptors that the daemon can spare: raise LimitNOFILE"}))
			continue
		}
		from := conn.RemoteAddr().(*net.TCPAddr).AddrPort()
		from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
		conns := s.conns
		if !s.mayQuery(s.policy.Load(), from.Addr()) {
			conns = s.refused
		}
		c, full := conns.add(conn, from.Addr())
		if c == nil && conns == s.conns {
			s.raised.Raise(problem.DNSOverload.With(problem.Detail{Detail: "too many TCP connections are open"}))
		}
		if full && conns == s.conns && s.overfull.Allow() {
			s.log.Warn("too many TCP connections; closing those that have been idle for longest",
				"max", s.conns.most, "max_per_client", s.conns.share, "client", from.Addr(), "accepted", c != nil, "problem", problem.DNSOverload.Code)
		}
		if c == nil { // the client uses another server instead of waiting
			conn.Close()
			continue
		}
		s.wg.Go(func() {
			defer conns.remove(c)
			if !secure {
				s.serveConn(ctx, c, conn, from, nil)
			} else if t, err := s.secure(ctx, conn); err == nil {
				s.serveConn(ctx, c, t, from, pad)
			}
		})
	}
}

// serveConn responds to the queries of one connection, in the order in which responses are ready. It ends when the client
// closes the connection or is idle for too long, or when connections closes it. conn may be a TLS connection above c. pad,
// if not nil, is applied to responses for clients that want padding.
func (s *Server) serveConn(ctx context.Context, c *connection, conn net.Conn, from netip.AddrPort, pad func([]byte) []byte) {
	p := overTCP
	if pad != nil {
		p = overTLS
	}
	stop := context.AfterFunc(ctx, func() { c.Close() })
	var pending sync.WaitGroup
	defer func() {
		// The client may close its side after its queries. It still gets the responses.
		pending.Wait()
		stop()
		conn.Close()
	}()

	var (
		places = make(chan struct{}, maxPipelined)
		mu     sync.Mutex // held while a response is written
		late   backlog
	)
	write := func(response []byte) bool {
		framed := make([]byte, 2, 2+len(response))
		binary.BigEndian.PutUint16(framed, uint16(len(response)))
		framed = append(framed, response...)
		mu.Lock()
		defer mu.Unlock()
		conn.SetWriteDeadline(time.Now().Add(s.slow))
		if _, err := conn.Write(framed); err != nil {
			c.Close() // a part may have been written, so the stream is unusable
			return false
		}
		return true
	}
	// respond reads a query and responds to it, or forwards it. It returns false if the connection has ended.
	respond := func() bool {
		conn.SetReadDeadline(time.Now().Add(s.idle))
		var length [2]byte // before each message (RFC 1035 §4.2.2)
		if _, err := io.ReadFull(conn, length[:]); err != nil {
			return false
		}
		room := buffers.Get().(*[readSize]byte)
		defer buffers.Put(room)
		raw, err := readMessage(conn, int(binary.BigEndian.Uint16(length[:])), room[:])
		if err != nil {
			return false
		}
		finish := func(response []byte) []byte { return response }
		if pad != nil && wantsPadding(raw) {
			finish = pad
		}
		c.table.queried(c)
		begin := time.Now()
		r := s.handle(raw, nil, from, true)
		if r.table && s.awaitTable() {
			r = s.handle(raw, nil, from, true)
		}
		if r.forward == nil {
			defer c.table.answered(c)
			switch {
			case r.transfer != nil:
				return s.transfers.Send(r.transfer, func(message []byte) bool { return write(finish(message)) })
			case r.response != nil:
				s.overTCP.count(p, r.response)
				sent := write(finish(r.response))
				s.overTCP.durations.Add(time.Since(begin), 1)
				return sent
			}
			return false // no real client sends this
		}
		places <- struct{}{}
		pending.Add(1)
		done := forward.ResponderFunc(func(response []byte) {
			s.overTCP.count(p, response)
			waits, idle := late.add(finish(response))
			if waits > maxBacklog {
				c.Close() // the client sends queries and does not read
			}
			if !idle {
				return
			}
			s.wg.Go(func() {
				for response := late.next(); response != nil; response = late.next() {
					write(response)
					<-places
					c.table.answered(c)
					pending.Done()
				}
			})
		})
		if response := s.forward(r.forward, done, nil); response != nil {
			done(response)
		}
		return true
	}
	for respond() {
	}
}

// backlog has the upstreams' responses that were not written to a connection yet. The forwarder's goroutines serve all
// clients and must not wait for one.
type backlog struct {
	mu        sync.Mutex // guards the fields below
	responses [][]byte
	size      int  // in bytes
	busy      bool // a goroutine calls next
}

// add adds a copy of a response. It returns how many bytes wait. If idle is true, the caller must start a goroutine that
// calls next.
func (b *backlog) add(response []byte) (size int, idle bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.responses = append(b.responses, bytes.Clone(response))
	b.size += len(response)
	idle, b.busy = !b.busy, true
	return b.size, idle
}

// next removes and returns the first response. It returns nil if there is none; the goroutine must then end.
func (b *backlog) next() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.responses) == 0 {
		b.responses, b.busy = nil, false
		return nil
	}
	response := b.responses[0]
	b.responses, b.size = b.responses[1:], b.size-len(response)
	return response
}

// readMessage reads a message of n bytes into buf. A longer one is cut, as over UDP, and thus malformed. Its rest is skipped.
func readMessage(conn io.Reader, n int, buf []byte) ([]byte, error) {
	raw := buf[:min(n, len(buf))]
	if _, err := io.ReadFull(conn, raw); err != nil {
		return nil, err
	}
	_, err := io.CopyN(io.Discard, conn, int64(n-len(raw)))
	return raw, err
}
