package forward

import (
	"net/netip"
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
		found = append(found, h.Unresolved(h.routes)...)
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
			for range 7 { // tests end it without a client
				time.Sleep(time.Second)
				found = h.Unresolved(h.routes)
			}
			if found != nil {
				t.Errorf("after the repair: %v", found)
			}
		})
	}
}

// TestBrokenNamesOfASharedUpstream: all clients of a suffix fail, but only their names are to blame.
func TestBrokenNamesOfASharedUpstream(t *testing.T) {
	works, fails := responds(dns.RcodeSuccess), responds(dns.RcodeServerFailure)
	for name, upstream := range map[string]behavior{
		"only the SOA works": forSuffix(".corp.", fails, works),
		"the SOA is refused": forSuffix(".good.corp.", works, forSuffix("corp.", responds(dns.RcodeRefused), works)),
	} {
		withSharedUpstream(t, name, func(t *testing.T, h *harness) {
			h.change(1, upstream)
			if found := h.unresolvedWhileBusy(30, "broken.corp.", "example.org."); found != nil {
				t.Error(found[0].Words("srv1", "").Text())
			}
		})
	}
}
