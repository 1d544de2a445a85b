package forward

import (
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/problemtest"
)

// relay starts an upstream that forwards every query to another server, with its own OPT record as many do. It counts
// the queries, without probes.
func relay(t *testing.T, to func() netip.AddrPort, queries *atomic.Int64) netip.AddrPort {
	return dnstest.Serve(t, dnstest.Loopback, dns.HandlerFunc(func(w dns.ResponseWriter, r *dns.Msg) {
		if !strings.Contains(strings.ToLower(r.Question[0].Name), loopLabel) {
			queries.Add(1)
		}
		q := r.Copy()
		if q.IsEdns0() == nil {
			q.SetEdns0(1232, true)
		}
		q.Id = dns.Id()
		response, _, err := new(dns.Client).Exchange(q, to().String())
		if err != nil {
			return
		}
		response.Id = r.Id
		response.Question = r.Question
		w.WriteMsg(response)
	}))
}

// TestLoop: an upstream that sends our queries back to us is found and not used. So a client's query causes two packets
// at most, and goes to another upstream.
func TestLoop(t *testing.T) {
	for _, other := range []bool{false, true} {
		var self atomic.Pointer[netip.AddrPort]
		var queries atomic.Int64
		back := relay(t, func() netip.AddrPort { return *self.Load() }, &queries)
		to := []netip.AddrPort{back}
		want := dns.RcodeServerFailure
		if other {
			to = append(to, dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) { dnstest.AnswerA(w, r, "192.0.2.1") }))
			want = dns.RcodeSuccess
		}
		var log logtest.Log
		s := newServer(false, log.Logger(), dnstest.Resolvers(to...)...)
		addr := dnstest.Serve(t, dnstest.Loopback, s)
		self.Store(&addr)
		s.run(t)
		const n = 100
		for i := range n {
			q := dnstest.Question("example.org.", dns.TypeA)
			q.SetEdns0(1232, false)
			q.Question[0].Name = string(rune('a'+i%26)) + q.Question[0].Name
			r := dnstest.Ask(t, "udp", addr, q)
			if r.Rcode != want {
				t.Errorf("%v", r)
			}
			if i == n-1 && !other && dnstest.ExtendedError(r) != errLoop.Text {
				t.Errorf("the reason: %q", dnstest.ExtendedError(r))
			}
		}
		if got := queries.Load(); got > n {
			t.Errorf("%d queries went to the looping upstream, clients sent %d", got, n)
		}
		log.Want(t, 1, "upstream sends our queries back to us", "upstream="+back.String())
		problemtest.Want(t, s.Problems, "upstream-loop "+back.String())
	}
}

// TestLaterLoop: a loop that begins while the server runs is found when the upstream's host sends a query.
func TestLaterLoop(t *testing.T) {
	var self atomic.Pointer[netip.AddrPort]
	var queries atomic.Int64
	var loops atomic.Bool
	ok := dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) { dnstest.AnswerA(w, r, "192.0.2.1") })
	back := relay(t, func() netip.AddrPort {
		if loops.Load() {
			return *self.Load()
		}
		return ok
	}, &queries)
	s := newServer(false, discard, dnstest.Resolvers(back)...)
	addr := dnstest.Serve(t, dnstest.Loopback, s)
	self.Store(&addr)
	s.run(t)
	if r := dnstest.Ask(t, "udp", addr, dnstest.Question("before.example.", dns.TypeA)); len(r.Answer) != 1 {
		t.Fatalf("%v", r)
	}
	loops.Store(true)
	s.mu.Lock()
	for _, u := range s.upstreams {
		u.loop.next = 0 // the time between two probes has passed
	}
	s.mu.Unlock()
	queries.Store(0)
	const n = 50
	for i := range n {
		if r := dnstest.Ask(t, "udp", addr, dnstest.Question("after.example.", dns.TypeA)); r.Rcode != dns.RcodeServerFailure {
			t.Fatalf("%v", r)
		}
		if got := queries.Load(); i == 0 && got > 2 {
			t.Errorf("the first query caused %d packets", got)
		}
	}
	if got := queries.Load(); got > n {
		t.Errorf("%d queries went to the looping upstream, clients sent %d", got, n)
	}
}

// beginLoop lets the first upstream send all queries back, and waits until the forwarder has found that. It returns the
// counter of the queries to that upstream.
func (h *harness) beginLoop() *atomic.Int64 {
	var queries atomic.Int64
	h.change(1, func(q *dns.Msg, respond func(*dns.Msg)) error {
		queries.Add(1)
		h.wg.Go(func() { respond(new(dns.Msg).SetRcode(q, (<-h.start(q.Question[0].Name)).Rcode)) })
		return nil
	})
	o := h.outboxes.Get().(*outbox)
	h.Forwarder.mu.Lock()
	g := h.routes.fallback
	g.upstreams[0].loop.next = 0
	h.probeLoop(g.upstreams[0], g, h.now(), o)
	h.Forwarder.mu.Unlock()
	h.flush(o)
	synctest.Wait()
	problemtest.Want(h.t, h.Problems, "upstream-loop 10.0.0.1:53")
	queries.Store(0)
	return &queries
}

// TestRepairedLoop: the only upstream is used again a second after its repair. Until then it gets one query a second.
func TestRepairedLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, silent)
		queries := h.beginLoop()
		for range 100 {
			if code, took := h.ask("www.example."); code != "none" || took > 0 {
				t.Fatalf("in the loop: %s after %v", code, took)
			}
			time.Sleep(101 * time.Millisecond)
		}
		if got := queries.Load(); got > 10 {
			t.Errorf("%d queries went into the loop in 10 s", got)
		}
		// A server that restarts or is overloaded sends nothing back, but may still have the loop.
		for _, b := range []behavior{silent, refuses, responds(dns.RcodeRefused), responds(dns.RcodeServerFailure)} {
			h.change(1, b)
			time.Sleep(3 * time.Second)
			problemtest.Want(t, h.Problems, "upstream-loop 10.0.0.1:53")
		}
		h.change(1, responds(dns.RcodeNameError))
		time.Sleep(time.Second)
		problemtest.Want(t, h.Problems)
		if code, _ := h.ask("www.example."); code != "NXDOMAIN" {
			t.Errorf("after the repair: %s", code)
		}
		h.logged.Want(t, 1, "upstream sends our queries back to us")
	})
}

// TestLoopBesideAnotherUpstream: the pause stays while clients get answers. Two daemons that name each other
// would otherwise resume their loop every second.
func TestLoopBesideAnotherUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, silent, responds(dns.RcodeSuccess))
		queries := h.beginLoop()
		time.Sleep(10 * time.Second)
		if code, _ := h.ask("www.example."); code != "NOERROR" || queries.Load() > 0 {
			t.Errorf("%s, and %d queries went into the loop", code, queries.Load())
		}
		h.change(1, responds(dns.RcodeSuccess))
		h.change(2, refuses)
		h.ask("www.example.")
		time.Sleep(2 * time.Second)
		if code, _ := h.ask("www.example."); code != "NOERROR" {
			t.Errorf("after the repair, and without the other upstream: %s", code)
		}
	})
}
