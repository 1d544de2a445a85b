package forward

import (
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
