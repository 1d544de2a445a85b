package server

import (
	"bytes"
	"encoding/binary"
	"net/netip"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/forward"
)

// A node that has just started knows only its own records. Clients would keep a wrong answer for its TTL, so answers from
// the table wait until it is complete. Other queries are forwarded at once.

// maxEarly is how many queries over UDP wait for the table. More are dropped, and clients retry.
const maxEarly = 4096

// isComplete reports whether the table has the records of other nodes.
func (s *Server) isComplete() bool {
	select {
	case <-s.cfg.Complete:
		return true
	default:
		return false
	}
}

// awaitTable waits until the table is complete. It reports whether it had to.
func (s *Server) awaitTable() bool {
	early := !s.isComplete()
	<-s.cfg.Complete
	return early
}

// respondEarly is respond while the table is not complete.
func (w *worker) respondEarly(raw []byte, from netip.AddrPort, source []byte) []byte {
	s, k := w.s, w.k
	r := s.handle(raw, w.buf, from, false)
	if r.forward == nil && !r.table {
		return r.response
	}
	if s.early.Add(1) > maxEarly {
		s.early.Add(-1)
		if s.overfull.Allow() {
			s.raised.Raise(problem.DNSOverload.With(problem.Detail{Detail: "too many queries waited for the records of other hosts after the start"}))
		}
		return nil
	}
	raw, source = bytes.Clone(raw), bytes.Clone(source)
	send := func(response []byte) {
		if response != nil {
			k.udp.Reply(response, source, from) // if it fails, the client asks again
		}
	}
	later := func() {
		defer s.early.Add(-1)
		s.awaitTable()
		send(s.newWorker(k).respond(raw, from, source))
	}
	if r.table {
		s.wg.Go(later)
		return nil
	}
	forwarded := func(response []byte) {
		if response[3]&0xF != dns.RcodeSuccess || binary.BigEndian.Uint16(response[6:]) == 0 {
			s.wg.Go(later) // the upstream does not know the name, but the table may
			return
		}
		s.early.Add(-1)
		send(response)
	}
	if response := s.forward(r.forward, forward.ResponderFunc(forwarded), nil); response != nil {
		forwarded(response)
	}
	return nil
}
