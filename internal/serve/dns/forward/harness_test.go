package forward

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/serve/dns/wire"
	"murakumo/internal/testkit/logtest"
)

// The harness runs a forwarder in virtual time. Its upstreams are functions. upstream_test.go has the tests over real
// sockets.

// behavior is how an upstream handles a query: it calls respond now or later or never, or returns an error.
type behavior func(q *dns.Msg, respond func(*dns.Msg)) error

// responds returns the behavior of an upstream that responds with a code.
func responds(rcode int) behavior {
	return func(q *dns.Msg, respond func(*dns.Msg)) error {
		m := new(dns.Msg).SetRcode(q, rcode)
		if rcode == dns.RcodeSuccess {
			m = dnstest.WithA(q, "192.0.2.1")
		}
		respond(m)
		return nil
	}
}

// respondsA returns the behavior of an upstream that responds with an A record.
func respondsA(ttl int, addr string) behavior {
	return func(q *dns.Msg, respond func(*dns.Msg)) error {
		m := dnstest.WithA(q, addr)
		m.Answer[0].Header().Ttl = uint32(ttl)
		respond(m)
		return nil
	}
}

func silent(*dns.Msg, func(*dns.Msg)) error { return nil }

func refuses(*dns.Msg, func(*dns.Msg)) error { return errors.New("connection refused") }

// losesFirst never gets the first query.
func losesFirst(b behavior) behavior {
	var queried atomic.Bool
	return func(q *dns.Msg, respond func(*dns.Msg)) error {
		if !queried.Swap(true) {
			return nil
		}
		return b(q, respond)
	}
}

// after delays a behavior.
func after(d time.Duration, b behavior) behavior {
	return func(q *dns.Msg, respond func(*dns.Msg)) error {
		time.AfterFunc(d, func() { b(q, respond) })
		return nil
	}
}

// harness is a forwarder whose upstreams are 10.0.0.1, 10.0.0.2 and so on.
type harness struct {
	*Forwarder
	t         *testing.T
	routes    *Routes
	logged    logtest.Log
	wg        sync.WaitGroup
	overTCP   behavior   // of all upstreams; nil: as over UDP
	mu        sync.Mutex // guards what follows
	behaviors map[string]behavior
	seen      []string // the upstreams that were queried
}

// newHarness starts a forwarder. The caller is in a synctest bubble.
func newHarness(t *testing.T, cached bool, behaviors ...behavior) *harness {
	h := &harness{t: t, behaviors: map[string]behavior{}}
	var addrs []netip.AddrPort
	for i, b := range behaviors {
		a := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), 53)
		addrs = append(addrs, a)
		h.behaviors[a.String()] = b
	}
	h.Forwarder = New(h.logged.Logger(), h.wg.Go)
	h.sendHook = h.sent
	h.routes = h.Route(dnstest.Resolvers(addrs...), cached, nil)
	for _, u := range h.upstreams {
		u.loop.next = math.MaxInt64 // loop_test.go tests loops
	}
	ctx, cancel := context.WithCancel(t.Context())
	h.wg.Go(func() { h.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		h.wg.Wait()
		if h.oldest != nil || h.newest != nil || len(h.flights) != 0 || h.waiting != 0 {
			t.Errorf("flights and %d places are left", h.waiting)
		}
	})
	return h
}

func (h *harness) sent(p *outgoing) error {
	var m dns.Msg
	if err := m.Unpack(p.packet[:p.size]); err != nil {
		h.t.Error(err)
		return err
	}
	h.mu.Lock()
	h.seen = append(h.seen, strings.TrimSuffix(p.to.String(), ":53")[len("10.0.0."):])
	b := h.behaviors[p.to.String()]
	h.mu.Unlock()
	if p.stream && h.overTCP != nil {
		b = h.overTCP
	}
	to, ref, at := p.to, p.attemptRef, p.at
	return b(&m, func(r *dns.Msg) {
		raw, err := r.Pack()
		if err != nil {
			h.t.Error(err)
		}
		h.wg.Go(func() {
			o := h.outboxes.Get().(*outbox)
			h.received(to, ref, at, raw, o)
			h.flush(o)
		})
	})
}

// change gives upstream i, from 1, another behavior.
func (h *harness) change(i int, b behavior) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.behaviors[fmt.Sprintf("10.0.0.%d:53", i)] = b
}

// queried returns the numbers of the upstreams that were queried since the last call, in order.
func (h *harness) queried() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := strings.Join(h.seen, " ")
	h.seen = nil
	return s
}

// newQuery returns a query with EDNS for an A record.
func newQuery(name string, dnssec bool, routes *Routes) *Query {
	q := &Query{Client: Client{Format: wire.Format{
		ID: uint16(len(name)), RD: true, RA: true, EDNS: true, DO: dnssec, Limit: wire.UDPSize,
	}}}
	q.SetQuestion(packName(name), dns.TypeA, false, routes)
	return q
}

// packName returns a name in wire format. It is empty for an invalid name, so that the query fails.
func packName(name string) []byte {
	var packed [wire.MaxName + 1]byte
	n, err := dns.PackDomainName(name, packed[:], 0, nil, false)
	if err != nil {
		return nil
	}
	return packed[:n]
}

// start sends a query and returns the channel for its response.
func (h *harness) start(name string) <-chan *dns.Msg {
	return h.forward(newQuery(name, false, h.routes))
}

func (h *harness) forward(q *Query) <-chan *dns.Msg {
	done := make(chan *dns.Msg, 1)
	respond := func(raw []byte) {
		r := new(dns.Msg)
		if err := r.Unpack(bytes.Clone(raw)); err != nil {
			h.t.Error(err)
		}
		if binary.BigEndian.Uint16(raw) != q.ID {
			h.t.Error("the response belongs to another client")
		}
		done <- r
	}
	q.To = ResponderFunc(respond)
	if response := h.Cached(q, nil); response != nil {
		respond(response)
	} else if response := h.Forward(q, nil); response != nil {
		respond(response)
	}
	return done
}

// ask sends a query and returns the code of the response, and how long it took. The code is "none" if the SERVFAIL is
// the forwarder's.
func (h *harness) ask(name string) (string, time.Duration) {
	start := time.Now()
	m := <-h.start(name)
	code := dns.RcodeToString[m.Rcode]
	if m.Rcode == dns.RcodeServerFailure && dnstest.ExtendedError(m) != "" {
		code = "none"
	}
	return code, time.Since(start)
}

// surveyed sends the tests that are due, as Watch does, and returns the survey from before their responses.
func (h *harness) surveyed() survey {
	s := h.survey()
	h.sendDueTests()
	return s
}

// Problems returns only an overload, and the upstreams that are not up.
func (h *harness) Problems() []problem.Problem {
	return append(h.raised.Problems(), upstreamProblems(h.surveyed().upstreams)...)
}

// others returns the rest of the problems: those of whole suffixes that do not resolve, or all but these.
func (h *harness) others(ofWholeSuffix bool) (found []problem.Problem) {
	s := h.surveyed()
	for _, p := range s.problems()[len(upstreamProblems(s.upstreams)):] {
		if (p.Code == problem.NoNamesBelow.Code) == ofWholeSuffix {
			found = append(found, p)
		}
	}
	return found
}

func (h *harness) unresolved() []problem.Problem { return h.others(true) }

func (h *harness) failing() []problem.Problem { return h.others(false) }

var discard = slog.New(slog.DiscardHandler)
