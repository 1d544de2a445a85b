package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/netio"
	"murakumo/internal/serve/dns/forward"
)

const (
	// readSize is the longest message that is read. Longer ones are cut and thus malformed. Queries with cookies and
	// padding are much shorter.
	readSize = netio.MaxDatagram

	// errorPause is how long a reader waits after an error of its socket, so that a permanent error costs little.
	errorPause = 50 * time.Millisecond

	// waitingBytes is how many bytes of queries may wait for a worker; the kernel doubles it for its own data: some
	// 5,000 queries. They stay useful while other programs have the CPU, because even a tenth of a CPU answers that many
	// in 0.2 s, long before any client gives up. As many bytes of responses may wait for clients that are gone.
	waitingBytes = 2 << 20
)

// worker responds to the packets of one socket, one after the other.
type worker struct {
	s      *Server
	k      *socket
	simple simpleResponder
	counts *counters
	buf    []byte
}

func (s *Server) newWorker(k *socket) *worker {
	return &worker{s: s, k: k, simple: simpleResponder{s: s, rng: s.rng}, counts: s.newCounters()}
}

// respond returns what to send for a packet now, nil for nothing. source is the control message that makes responses
// leave from the address that was queried. The response is valid until the next call.
func (w *worker) respond(raw []byte, from netip.AddrPort, source []byte) []byte {
	s := w.s
	if !s.isComplete() {
		return w.respondEarly(raw, from, source)
	}
	l := s.policy.Load().limiter
	known := l != nil && s.hasCookie(raw, from.Addr(), time.Now())
	response := w.simple.respond(raw, w.buf, from.Addr())
	up := &w.simple.forward
	if response == nil && up.HasUpstream() {
		up.From = from
		response = s.forwarder.Cached(&up.Query, w.buf)
	} else if response == nil {
		r := s.handle(raw, w.buf, from, false)
		up, response = r.forward, r.response
	}
	if response == nil && up != nil {
		up.SetSource(source)
		to := forward.Responder(w.k)
		if l != nil {
			to = &limited{s, w.k, l, known}
		}
		response = s.forward(up, to, w.buf)
	}
	if response == nil {
		return nil
	}
	return s.limit(l, response, from.Addr(), known)
}

// serveUDP responds to the packets of one socket until it is closed.
func (s *Server) serveUDP(ctx context.Context, k *socket) {
	w := s.newWorker(k)
	batch := netio.NewBatch(k.udp, k.wildcard)
	// Queries that are still in the buffer at the end stay there: a flood must not delay the end.
	for ctx.Err() == nil {
		n, err := batch.Read()
		if err != nil {
			if s.readFailed(ctx, "read UDP", k.addr, err) {
				return
			}
			continue
		}
		begin, responses := time.Now(), 0
		for i := range n {
			raw, from, source, buf := batch.Datagram(i)
			w.buf = buf
			if response := w.respond(raw, from, source); response != nil {
				w.counts.count(overUDP, response)
				responses++
				batch.Reply(i, response, source)
			}
		}
		batch.Send()
		w.counts.durations.Add(time.Since(begin), responses)
	}
}

// limited sends responses over a socket within rate-limit.
type limited struct {
	s     *Server
	k     *socket
	l     *limiter
	known bool
}

func (t *limited) Respond(c *forward.Client, response []byte) {
	if response = t.s.limit(t.l, response, c.From.Addr(), t.known); response != nil {
		t.k.Respond(c, response)
	}
}

// Respond sends an upstream's response to its client. When that fails, the response is lost like a packet, and the
// client asks again.
func (k *socket) Respond(c *forward.Client, response []byte) {
	k.forwarded.count(overUDP, response)
	k.udp.Reply(response, c.Source(), c.From)
}

// readFailed logs the error of a socket and waits a little. It reports whether the reader must end.
func (s *Server) readFailed(ctx context.Context, operation string, address fmt.Stringer, err error) bool {
	if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
		return true
	}
	if s.broken.Allow() {
		s.raised.Raise(problem.DNSOverload.With(problem.Detail{Detail: err.Error()}))
		s.log.Warn("DNS socket failed; retrying", "operation", operation, "address", address.String(), "error", err, "problem", problem.DNSOverload.Code)
	}
	select {
	case <-ctx.Done():
		return true
	case <-time.After(errorPause):
		return false
	}
}
