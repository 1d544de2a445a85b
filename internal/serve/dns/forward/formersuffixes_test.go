package forward

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/problemtest"
)

// routeToSecond reloads with the second upstream for some suffixes, and the first one for all other names.
func (h *harness) routeToSecond(suffixes ...string) {
	resolvers := dnstest.Resolvers(netip.MustParseAddrPort("10.0.0.1:53"))
	for _, suffix := range suffixes {
		second := dnstest.Resolvers(netip.MustParseAddrPort("10.0.0.2:53"))[0]
		second.Suffix = suffix
		resolvers = append(resolvers, second)
	}
	h.routes = h.Route(resolvers, true, h.routes)
}

// withoutCorp runs a test after a reload has removed "corp". The first upstream denies its names, and the second one keeps "lab.corp".
func withoutCorp(t *testing.T, name string, rcode int, test func(t *testing.T, h *harness)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			works := responds(dns.RcodeSuccess)
			h := newHarness(t, true, forSuffix("corp.", responds(rcode), works), works)
			h.routeToSecond("corp", "lab.corp")
			h.routeToSecond("lab.corp")
			test(t, h)
		})
	})
}

func TestClientsOfRemovedSuffix(t *testing.T) {
	for name, end := range map[string]func(*harness){
		"it is restored":      func(h *harness) { h.routeToSecond("corp") },
		"a part is restored":  func(h *harness) { h.routeToSecond("a.corp") },
		"its clients stop":    func(*harness) { time.Sleep(missesQuiet + time.Second) },
		"a day has passed":    func(h *harness) { time.Sleep(rememberFormer); h.busy(2, "a.corp.", "example.org.") },
		"the other one knows": func(h *harness) { h.change(1, responds(dns.RcodeSuccess)); h.ask("www.corp.") },
	} {
		for _, rcode := range []int{dns.RcodeNameError, dns.RcodeRefused} {
			withoutCorp(t, name, rcode, func(t *testing.T, h *harness) {
				h.busy(5, "a.corp.", "lab.corp.", "example.org.")
				problemtest.Want(t, h.failing, "suffix-lost corp")
				end(h)
				problemtest.Want(t, h.failing)
			})
		}
	}
}

func TestRemovedSuffixIsNotToBlame(t *testing.T) {
	for domain, rcode := range map[string]int{"a.othercorp.": dns.RcodeNameError, "a.corp.": dns.RcodeServerFailure} {
		withoutCorp(t, domain, rcode, func(t *testing.T, h *harness) {
			h.busy(5, domain, "example.org.")
			problemtest.Want(t, h.failing)
		})
	}
}

// TestWiderSuffix: the same server gets the queries, so the reload is not why it denies them.
func TestWiderSuffix(t *testing.T) {
	withoutCorp(t, "lab.corp becomes corp", dns.RcodeNameError, func(t *testing.T, h *harness) {
		h.change(2, responds(dns.RcodeNameError))
		h.routeToSecond("corp")
		h.busy(5, "lab.corp.")
		problemtest.Want(t, h.failing)
	})
}

// TestRemovedSuffixInCache: the problem lasts while clients get the denials from the cache.
func TestRemovedSuffixInCache(t *testing.T) {
	withoutCorp(t, "for five minutes", dns.RcodeNameError, func(t *testing.T, h *harness) {
		h.change(1, deniesForFiveMinutes("corp."))
		h.busy(1, "a.corp.")
		time.Sleep(5 * time.Minute)
		problemtest.Want(t, h.failing, "suffix-lost corp")
		time.Sleep(missesQuiet)
		problemtest.Want(t, h.failing)
	})
}

func TestOnlyLatestSuffixesAreWatched(t *testing.T) {
	withoutCorp(t, "corp is the oldest", dns.RcodeNameError, func(t *testing.T, h *harness) {
		for i := range maxFormer {
			h.routeToSecond(fmt.Sprint("zone", i))
		}
		h.busy(1, "a.corp.")
		problemtest.Want(t, h.failing)
	})
}
