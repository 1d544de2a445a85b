package forward

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/dnstest"
)

// withSharedUpstream runs a test with one upstream for "corp" and for all other names. It has answered for both.
func withSharedUpstream(t *testing.T, name string, test func(t *testing.T, h *harness)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, false, responds(dns.RcodeSuccess))
			shared := netip.MustParseAddrPort("10.0.0.1:53")
			resolvers := dnstest.Resolvers(shared, shared)
			resolvers[1].Suffix = "corp"
			h.routes = h.Route(resolvers, false, h.routes)
			h.busy(3, "good.corp.", "example.org.")
			test(t, h)
		})
	})
}

// unresolvedWhileBusy returns the suffixes that do not resolve, for each of some seconds.
func (h *harness) unresolvedWhileBusy(seconds int, domains ...string) (found []problem.Problem) {
	for range seconds {
		h.busy(1, domains...)
		synctest.Wait()
		found = append(found, h.unresolved()...)
	}
	return found
}

// TestUpstreamFailsOneOfItsSuffixes: its answers for the other one hide nothing.
func TestUpstreamFailsOneOfItsSuffixes(t *testing.T) {
	works, refusal := responds(dns.RcodeSuccess), responds(dns.RcodeRefused)
	for name, test := range map[string]struct {
		upstream behavior
		names    string
	}{
		"no recursion":  {forSuffix("corp.", works, refusal), "most names outside the cluster"},
		"a broken zone": {forSuffix("corp.", responds(dns.RcodeServerFailure), works), "names below corp"},
		"a silent zone": {forSuffix("corp.", silent, works), "names below corp"},
	} {
		withSharedUpstream(t, name, func(t *testing.T, h *harness) {
			h.change(1, test.upstream)
			began := time.Now()
			h.unresolvedWhileBusy(12, "good.corp.", "example.org.")
			found := h.unresolvedWhileBusy(30, "good.corp.", "example.org.")
			if len(found) != 30 || found[0].Arguments["names"] != test.names || found[0].Since.Sub(began).Abs() > time.Second {
				t.Fatalf("%d problems in 30 s: %v", len(found), found)
			}
			h.change(1, works)
			if found := h.unresolvedWhileBusy(5, "good.corp.", "example.org."); found != nil {
				t.Errorf("after the repair: %v", found)
			}
			h.change(1, forSuffix(".broken.corp.", refusal, works))
			h.busy(5, "broken.corp.", "example.org.")
			if found := h.unresolved(); found != nil {
				t.Errorf("a test of the earlier fault counts for broken names: %v", found)
			}
		})
	}
}

// TestBrokenNamesOfASharedUpstream: all clients of a suffix fail, but only their names are to blame.
func TestBrokenNamesOfASharedUpstream(t *testing.T) {
	withSharedUpstream(t, "only the SOA works", func(t *testing.T, h *harness) {
		h.change(1, forSuffix(".corp.", responds(dns.RcodeServerFailure), responds(dns.RcodeSuccess)))
		if found := h.unresolvedWhileBusy(30, "broken.corp.", "example.org."); found != nil {
			t.Error(found[0].Words("srv1", "").Text())
		}
	})
}

// TestSuffixTestsAreHarmless: they are few, end with the clients, and do not count against their upstream.
func TestSuffixTestsAreHarmless(t *testing.T) {
	works, fails := responds(dns.RcodeSuccess), responds(dns.RcodeServerFailure)
	for name, forTests := range map[string]behavior{"silent": silent, "slow": after(1500*time.Millisecond, fails), "late": after(5*time.Second, fails), "fast": fails} {
		withSharedUpstream(t, name, func(t *testing.T, h *harness) {
			var tests atomic.Int64
			counted := func(q *dns.Msg, respond func(*dns.Msg)) error {
				tests.Add(1)
				return forTests(q, respond)
			}
			h.change(1, forSuffix(".new.corp.", fails, forSuffix("corp.", counted, works)))
			if found := h.unresolvedWhileBusy(20, "new.corp.", "example.org."); found == nil {
				t.Fatal("no problem")
			}
			for i := range 300 {
				time.Sleep(100 * time.Millisecond)
				h.unresolved()
				if u := h.Stats(nil).Upstreams[0]; !u.Up || u.Failures > 0 || u.Mean > time.Millisecond {
					t.Fatalf("look %d without clients: %+v", i, u)
				}
			}
			const rounds = int64(20 * time.Second / controlInterval)
			if left := h.unresolved(); tests.Load() > rounds || left != nil {
				t.Errorf("%d queries, and the problems %v", tests.Load(), left)
			}
		})
	}
}

// TestSuffixHasNoProblemOfItsOwn: the failures are only a burst, or another problem has them.
func TestSuffixHasNoProblemOfItsOwn(t *testing.T) {
	works, fails := responds(dns.RcodeSuccess), responds(dns.RcodeServerFailure)
	for name, test := range map[string]struct {
		upstream behavior
		seconds  int
		domains  []string // the first one is asked for after the repair
	}{
		"a burst":      {forSuffix("corp.", fails, works), 1, []string{"example.org.", "good.corp."}},
		"all suffixes": {fails, 12, []string{"example.org.", "good.corp."}},
		"many domains": {forSuffix("corp.", works, fails), 12, append([]string{"good.corp."}, manyDomains...)},
	} {
		withSharedUpstream(t, name, func(t *testing.T, h *harness) {
			h.change(1, test.upstream)
			h.unresolvedWhileBusy(test.seconds, test.domains...)
			h.change(1, works)
			h.ask(test.domains[0])
			time.Sleep(time.Second)
			if found := h.unresolved(); found != nil {
				t.Error(found[0].Words("srv1", "").Text())
			}
		})
	}
}
