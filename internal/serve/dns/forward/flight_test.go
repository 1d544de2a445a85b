package forward

import (
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/problemtest"
)

func TestOrder(t *testing.T) {
	ok, fails, refused := responds(dns.RcodeSuccess), responds(dns.RcodeServerFailure), responds(dns.RcodeRefused)
	const ms = time.Millisecond
	tests := []struct {
		name      string
		behaviors []behavior
		code      string
		queried   string
		took      time.Duration
	}{
		{"the first answers", []behavior{ok, ok}, "NOERROR", "1", 0},
		{"NXDOMAIN is an answer", []behavior{responds(dns.RcodeNameError), ok}, "NXDOMAIN", "1", 0},
		{"FORMERR is the client's fault", []behavior{responds(dns.RcodeFormatError), ok}, "FORMERR", "1 1", 0}, // with and without EDNS
		{"within the expected time", []behavior{after(399*ms, ok), ok}, "NOERROR", "1", 399 * ms},
		{"later, the next is queried, too", []behavior{after(401*ms, ok), after(500*ms, ok)}, "NOERROR", "1 2", 401 * ms},
		{"and may answer first", []behavior{after(900*ms, responds(dns.RcodeNameError)), after(100*ms, ok)}, "NOERROR", "1 2", 500 * ms},
		{"silent", []behavior{silent, ok}, "NOERROR", "1 2", 400 * ms},
		{"connection refused: the next at once", []behavior{refuses, ok}, "NOERROR", "1 2", 0},
		{"SERVFAIL: the next", []behavior{fails, ok}, "NOERROR", "1 2", 0},
		{"REFUSED: the next", []behavior{refused, ok}, "NOERROR", "1 2", 0},
		{"NOTIMP: the next", []behavior{responds(dns.RcodeNotImplemented), ok}, "NOERROR", "1 1 2", 0},
		{"SERVFAIL from all", []behavior{fails, fails}, "SERVFAIL", "1 2", 0},
		{"an error is passed on when no other responds", []behavior{refused, silent}, "REFUSED", "1 2", 2 * time.Second},
		{"a single one is queried twice", []behavior{refuses}, "none", "1 1", 0},
		{"a single silent one", []behavior{silent}, "none", "1 1", 4 * time.Second},
		{"a lost packet while no other can be queried", []behavior{losesFirst(ok), refuses}, "NOERROR", "1 2 1", 2 * time.Second},
		{"the only one that can be queried is silent", []behavior{silent, refuses}, "none", "1 2 1", 4 * time.Second},
		{"two silent ones", []behavior{silent, silent}, "none", "1 2", 2400 * ms},
		{"a late response is used", []behavior{after(2300*ms, ok), silent}, "NOERROR", "1 2", 2300 * ms},
		{"four silent ones share the time", []behavior{silent, silent, silent, silent}, "none", "1 2 3 4", 2200 * ms},
		{"the last of four is still queried", []behavior{silent, silent, silent, ok}, "NOERROR", "1 2 3 4", 1200 * ms},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, false, tt.behaviors...)
				code, took := h.ask("example.org.")
				if queried := h.queried(); code != tt.code || queried != tt.queried || took != tt.took {
					t.Errorf("%s after %v, queried %s; want %s after %v, queried %s", code, took, queried, tt.code, tt.took, tt.queried)
				}
			})
		})
	}
}

// TestWithoutEDNS: an upstream that does not support EDNS is queried again without it. After that, it gets queries
// without EDNS until withoutEDNSTime has passed. An upstream that only dislikes one query still gets EDNS.
func TestWithoutEDNS(t *testing.T) {
	for rcode, queried := range map[int][2]string{
		dns.RcodeFormatError:    {"1 1", "1"},
		dns.RcodeNotImplemented: {"1 1 1 1", "1 1"}, // another upstream might do better, so a single one is queried twice
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, false, func(q *dns.Msg, respond func(*dns.Msg)) error {
				if q.IsEdns0() != nil || strings.HasPrefix(strings.ToLower(q.Question[0].Name), "bad") {
					return responds(rcode)(q, respond)
				}
				return responds(dns.RcodeSuccess)(q, respond)
			})
			step := func(name, wantCode, wantQueried string) {
				t.Helper()
				code, _ := h.ask(name)
				if queried := h.queried(); code != wantCode || queried != wantQueried {
					t.Errorf("%s: %s, queried %s; want %s, queried %s", name, code, queried, wantCode, wantQueried)
				}
			}
			step("bad.example.", dns.RcodeToString[rcode], queried[0])
			step("example.org.", "NOERROR", "1 1")
			step("other.example.", "NOERROR", "1")
			step("bad.example.", dns.RcodeToString[rcode], queried[1])
			time.Sleep(withoutEDNSTime)
			step("example.org.", "NOERROR", "1 1")
			synctest.Wait() // log lines come after the response
			h.logged.Want(t, 2, "upstream does not support EDNS", "upstream=10.0.0.1:53")
		})
	}
}

// TestFailedIsLast: an upstream that failed comes last. It is probed while the others answer, and has its place again
// when it responds.
func TestFailedIsLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ok := responds(dns.RcodeSuccess)
		h := newHarness(t, false, silent, ok)
		step := func(what, wantQueried string, wantTook time.Duration) {
			t.Helper()
			code, took := h.ask("example.org.")
			synctest.Wait()
			if queried := h.queried(); code != "NOERROR" || queried != wantQueried || took != wantTook {
				t.Errorf("%s: %s after %v, queried %s; want after %v, queried %s", what, code, took, queried, wantTook, wantQueried)
			}
		}
		step("first query", "1 2", 400*time.Millisecond)
		time.Sleep(attemptTime) // until it has timed out
		step("with a probe", "2 1", 0)
		step("while the probe waits", "2", 0)
		h.change(1, ok)
		time.Sleep(probeInterval)
		step("the probe is answered", "2 1", 0)
		step("then it is the first", "1", 0)
		h.logged.Want(t, 1, "upstream responds again", "upstream=10.0.0.1:53")
	})
}

// TestProbeRate: there is one probe a second, however many queries there are.
func TestProbeRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, refuses, responds(dns.RcodeSuccess))
		h.ask("example.org.")
		h.queried()
		for range 100 { // 10 s
			h.ask("example.org.")
			time.Sleep(100 * time.Millisecond)
		}
		if n := strings.Count(h.queried(), "1"); n != 10 {
			t.Errorf("%d probes in 10 s, want 10", n)
		}
	})
}

// TestServfailKeepsPlace: a broken zone does not turn other queries away from the upstream that reports it.
func TestServfailKeepsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, responds(dns.RcodeServerFailure), responds(dns.RcodeSuccess))
		h.ask("broken.example.")
		h.change(1, responds(dns.RcodeSuccess))
		h.ask("fine.example.")
		if queried := h.queried(); queried != "1 2 1" {
			t.Errorf("queried %s, want 1 2 1", queried)
		}
	})
}

// TestSlowIsLater: an upstream that is much slower than another comes after it. It is probed once a second and is the
// first again when it is fast.
func TestSlowIsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ok := responds(dns.RcodeSuccess)
		h := newHarness(t, false, after(500*time.Millisecond, ok), after(5*time.Millisecond, ok))
		if _, took := h.ask("example.org."); took != 405*time.Millisecond { // both are queried
			t.Errorf("at first: %v", took)
		}
		time.Sleep(time.Second)
		h.queried()
		for range 100 { // 3 s
			if _, took := h.ask("example.org."); took != 5*time.Millisecond {
				t.Errorf("then: %v", took)
			}
			time.Sleep(25 * time.Millisecond)
		}
		if n := strings.Count(h.queried(), "1"); n < 2 || n > 4 {
			t.Errorf("the slow one was probed %d times in 3 s", n)
		}
		h.change(1, after(time.Millisecond, ok))
		for range 60 {
			h.ask("example.org.")
			time.Sleep(time.Second)
		}
		h.queried()
		if _, took := h.ask("example.org."); took != time.Millisecond || h.queried() != "1" {
			t.Errorf("when it is fast again: %v", took)
		}
	})
}

// TestSilentIsFoundEarly: with many queries, a silent upstream is found long before the first of them times out.
func TestSilentIsFoundEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fast := after(time.Millisecond, responds(dns.RcodeSuccess))
		h := newHarness(t, false, fast, fast)
		for range 20 {
			h.ask("example.org.")
		}
		h.change(1, silent)
		slowest := time.Duration(0)
		var wg sync.WaitGroup
		for i := range 1000 { // in a second
			wg.Go(func() {
				_, took := h.ask(fmt.Sprintf("host-%d.example.", i))
				h.mu.Lock()
				defer h.mu.Unlock()
				slowest = max(slowest, took)
			})
			time.Sleep(time.Millisecond)
		}
		wg.Wait()
		if slowest > suspectTime+50*time.Millisecond {
			t.Errorf("one took %v", slowest)
		}
		h.queried()
		if _, took := h.ask("later.example."); took != time.Millisecond {
			t.Errorf("after that: %v", took)
		}
	})
}

// TestHedgesAreLimited: when the first upstream is slow, only a tenth of the queries goes to the next one as well.
func TestHedgesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fast, slow := after(time.Millisecond, responds(dns.RcodeSuccess)), after(150*time.Millisecond, responds(dns.RcodeSuccess))
		h := newHarness(t, false, fast, fast)
		for range 50 {
			h.ask("example.org.")
		}
		h.change(1, slow)
		h.queried()
		const n = 2000
		first := h.upstreams[config.Resolver{Addr: netip.MustParseAddrPort("10.0.0.1:53")}]
		for i := range n {
			h.Forwarder.mu.Lock()
			first.health = health{mean: time.Millisecond} // it was known to be fast
			h.Forwarder.mu.Unlock()
			h.ask(fmt.Sprintf("host-%d.example.", i))
		}
		second := strings.Count(h.queried(), "2")
		if most := n*hedgeShare + maxHedgeTokens + 1; float64(second) > most || second < n/20 {
			t.Errorf("%d of %d queries went to the second, want %v at most and nearly that", second, n, most)
		}
	})
}

// TestAllDown: when no upstream responds, they get only a few queries. The other clients get SERVFAIL at once.
func TestAllDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, silent, silent)
		h.ask("example.org.")
		h.queried()
		start := time.Now()
		var at []time.Duration
		for time.Since(start) < 20*time.Second {
			done := h.start(fmt.Sprintf("at-%d.example.", time.Since(start).Milliseconds()))
			synctest.Wait()
			if h.queried() != "" {
				at = append(at, time.Since(start).Round(100*time.Millisecond))
			} else if r := <-done; r.Rcode != dns.RcodeServerFailure || dnstest.ExtendedError(r) == "" {
				t.Fatalf("%v", r)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if len(at) > 42 || len(at) < 38 { // each of the two, once a second
			t.Errorf("queried after %v", at)
		}
		h.change(2, responds(dns.RcodeSuccess))
		time.Sleep(time.Second)
		if code, took := h.ask("example.org."); code != "NOERROR" {
			t.Errorf("when one is back: %s after %v", code, took)
		}
	})
}

// TestDeadName: a client that keeps asking for a name that the upstreams cannot resolve does not turn other clients
// away from them, not even clients that ask rarely.
func TestDeadName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fast := after(5*time.Millisecond, responds(dns.RcodeSuccess))
		recursive := func(q *dns.Msg, respond func(*dns.Msg)) error {
			if q.Question[0].Qtype == dns.TypeA && strings.HasPrefix(strings.ToLower(q.Question[0].Name), "dead") {
				return nil
			}
			return fast(q, respond)
		}
		h := newHarness(t, false, recursive, recursive)
		start := time.Now()
		h.ask("alive.example.")
		time.Sleep(time.Second)
		h.wg.Go(func() {
			for i := 0; time.Since(start) < 5*time.Minute; i++ {
				if code, _ := h.ask(fmt.Sprintf("dead-%d.example.", i%5)); code != "none" {
					t.Errorf("%s for the dead name", code)
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
		for i := 0; time.Since(start) < 5*time.Minute; i++ {
			time.Sleep(3100 * time.Millisecond)
			if code, took := h.ask(fmt.Sprintf("alive-%d.example.", i)); code != "NOERROR" {
				t.Errorf("after %v: %s after %v", time.Since(start), code, took)
			}
		}
	})
}

// TestIdenticalQueries: identical queries in flight are sent once, whatever their spelling. Other queries do not wait
// for them.
func TestIdenticalQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, after(300*time.Millisecond, responds(dns.RcodeNameError)))
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() {
				name := "example.org."
				if i%2 == 1 {
					name = "EXAMPLE.org."
				}
				start := time.Now()
				r := <-h.start(name)
				if took := time.Since(start); r.Rcode != dns.RcodeNameError || took != 300*time.Millisecond || r.Question[0].Name != name {
					t.Errorf("%v after %v", r, took)
				}
			})
		}
		synctest.Wait()
		if queried := h.queried(); queried != "1" {
			t.Errorf("queried %s, want once", queried)
		}
		wg.Go(func() { h.ask("other.example.") })
		wg.Go(func() { <-h.forward(newQuery("example.org.", true, h.routes)) }) // the response depends on DO
		synctest.Wait()
		if queried := h.queried(); queried != "1 1" {
			t.Errorf("queried %s, want 1 1", queried)
		}
		wg.Wait()
		h.ask("example.org.")
		if queried := h.queried(); queried != "1" {
			t.Errorf("a later query: queried %s, want 1, because there is no cache", queried)
		}
	})
}

// TestWaitingIsLimited: no more queries wait than MaxWaiting. Each further one takes the place of the query that has
// waited longest, but only if an upstream had time to answer that one.
func TestWaitingIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, silent, silent)
		h.MaxWaiting = 100
		start := time.Now()
		var rejected, evicted atomic.Int32
		var wg sync.WaitGroup
		for i := range 20_000 { // in a second
			sent := time.Now()
			done := h.start(fmt.Sprintf("host-%d.example.", i))
			wg.Go(func() {
				r, took := <-done, time.Since(sent)
				if r.Rcode != dns.RcodeServerFailure {
					t.Errorf("%v", r)
				}
				switch {
				case took == 0:
					rejected.Add(1)
				case took < evictAfter:
					t.Errorf("evicted after %v", took)
				case took < totalTime/2:
					evicted.Add(1)
				}
			})
			if i%20 == 0 {
				time.Sleep(time.Millisecond)
			}
			h.Forwarder.mu.Lock()
			waiting := h.waiting
			h.Forwarder.mu.Unlock()
			if waiting > 100 {
				t.Fatalf("%d wait", waiting)
			}
		}
		wg.Wait()
		if took := time.Since(start); took > time.Second+totalTime {
			t.Errorf("the last client had a response after %v", took)
		}
		if n := evicted.Load(); n < 350 || n > 450 {
			t.Errorf("%d queries evicted and %d rejected, want 400 and 19500", n, rejected.Load())
		}
		problemtest.Want(t, h.Problems, "dns-overload", "no-names")
		time.Sleep(problem.DNSOverload.Lasts)
		problemtest.Want(t, h.Problems, "no-names")
	})
}

// TestKnownQueriesAreLimited: while a flood of queries goes to one upstream, a dead one is checked now and then, and not
// with each query.
func TestKnownQueriesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, responds(dns.RcodeSuccess), responds(dns.RcodeSuccess))
		h.ask("first.example.")
		h.change(1, silent)
		h.ask("second.example.")
		time.Sleep(attemptTime)
		h.queried()
		for i := range 7000 { // in a second
			h.start(fmt.Sprintf("host-%d.example.", i))
			if i%7 == 0 {
				time.Sleep(time.Millisecond)
			}
		}
		if n := strings.Count(h.queried(), "1"); n < 10 || n > 200 {
			t.Errorf("the dead upstream got %d queries", n)
		}
	})
}

// TestDeadQueriesLeaveRoom: while clients, or many forged addresses, send 7,000 queries a second that no
// upstream answers, other queries are still answered.
func TestDeadQueriesLeaveRoom(t *testing.T) {
	needs.Long(t)
	synctest.Test(t, func(t *testing.T) {
		answers := after(100*time.Millisecond, responds(dns.RcodeSuccess))
		recursive := func(q *dns.Msg, respond func(*dns.Msg)) error {
			if strings.HasPrefix(strings.ToLower(q.Question[0].Name), "dead") {
				return nil
			}
			return answers(q, respond)
		}
		h := newHarness(t, false, recursive, recursive)
		var wg sync.WaitGroup
		for i := range 2000 { // milliseconds
			for j := range 7 {
				done := h.start(fmt.Sprintf("dead-%d-%d.example.", i, j))
				wg.Go(func() { <-done })
			}
			if i%50 == 0 {
				wg.Go(func() {
					if code, took := h.ask(fmt.Sprintf("alive-%d.example.", i)); code != "NOERROR" {
						t.Errorf("%d ms after the start: %s after %v", i, code, took)
					}
				})
			}
			time.Sleep(time.Millisecond)
		}
		wg.Wait()
	})
}

// TestFailuresAreLogged: there is a warning a second for each upstream. It has the upstream, the query and the error.
func TestFailuresAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, refuses, refuses)
		for range 30 { // 3 s
			h.ask("example.org.")
			time.Sleep(100 * time.Millisecond)
		}
		// At first, and after pauses of 0.5 s, 1 s and 2 s. The second of these is within a second of the first.
		for i := 1; i <= 2; i++ {
			lines := h.logged.Lines(fmt.Sprintf("level=WARN msg=\"upstream failed\" upstream=10.0.0.%d:53 error=\"connection refused\" name=example.org. type=A", i))
			if n := len(lines); n < 2 || n > 3 {
				t.Errorf("%d lines about %d", n, i)
			}
		}
	})
}

// TestShutdown: the end of the server is not a failure of an upstream, and no client waits after it.
func TestShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, silent, silent)
		done := h.start("example.org.")
		time.AfterFunc(100*time.Millisecond, h.close)
		start := time.Now()
		if r := <-done; r.Rcode != dns.RcodeServerFailure || time.Since(start) != 100*time.Millisecond {
			t.Errorf("%v after %v", r, time.Since(start))
		}
		if r := <-h.start("example.org."); r.Rcode != dns.RcodeServerFailure {
			t.Errorf("after the end: %v", r)
		}
		h.logged.Want(t, 0)
	})
}
