package forward

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/testkit/problemtest"
)

func withoutRecords(q *dns.Msg, respond func(*dns.Msg)) error {
	m := new(dns.Msg).SetReply(q)
	m.RecursionAvailable = true
	respond(m)
	return nil
}

// TestUpstreamLosesNames: each response is valid, and no client gets an address.
func TestUpstreamLosesNames(t *testing.T) {
	works := responds(dns.RcodeSuccess)
	for name, lost := range map[string]behavior{"no such name": responds(dns.RcodeNameError), "no address": withoutRecords} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, true, works, works)
				h.busy(5, "example.org.")
				h.change(1, responds(dns.RcodeServerFailure))
				h.change(2, respondsA(86400, "192.0.2.2"))
				h.ask("of-the-spare.example.org.")
				h.change(1, lost)
				found := h.busy(20, "example.org.")
				if len(found) < 18 {
					t.Fatalf("a problem in only %d of 20 s", len(found))
				}
				if all := fmt.Sprint(found[0].Arguments); !strings.Contains(all, "10.0.0.1:53") || strings.Contains(all, "example.org") {
					t.Errorf("want the upstream, and no name of a client: %s", all)
				}
				h.change(1, works)
				time.Sleep(sampleTestInterval)
				h.failing() // its tests end the problem without a client
				synctest.Wait()
				problemtest.Want(t, h.failing)
			})
		})
	}
}

// withSamples runs a test after three names below "gone" have had an address for a second.
func withSamples(t *testing.T, name string, test func(t *testing.T, h *harness)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, true, respondsA(1, "192.0.2.1"), responds(dns.RcodeNameError))
			for _, name := range []string{"a.gone.", "b.gone.", "c.gone."} {
				h.ask(name)
			}
			time.Sleep(2 * time.Second)
			test(t, h)
		})
	})
}

// TestMissingNamesAreNoProblem: no forwarded query gets an address, but the upstream has not lost its names.
func TestMissingNamesAreNoProblem(t *testing.T) {
	works, missing := respondsA(3600, "192.0.2.1"), responds(dns.RcodeNameError)
	for name, prepare := range map[string]func(*harness){
		"they have never existed":   func(h *harness) { h.change(1, forSuffix(".never.", missing, works)) },
		"only the spare lacks them": func(h *harness) { h.change(1, silent) },
		"the samples time out":      func(h *harness) { h.change(1, forSuffix(".gone.", silent, missing)) },
		"only short-lived ones were deleted": func(h *harness) {
			h.change(1, forSuffix(".org.", works, respondsA(1, "192.0.2.1")))
			h.ask("www.example.org.")
			h.busy(10, "gone.")
			h.change(1, forSuffix(".org.", works, missing))
		},
		"other names have worked since": func(h *harness) {
			h.change(1, works)
			h.busy(1, "gone.")
			h.change(1, forSuffix(".org.", respondsA(1, "192.0.2.1"), missing))
			h.busy(5, "gone.")
			h.busy(1, "example.org.")
		},
		"they were lost a while ago": func(h *harness) {
			h.change(1, missing)
			h.busy(5, "gone.")
			time.Sleep(2 * missesQuiet)
			h.change(1, forSuffix(".never.", missing, works))
		},
	} {
		withSamples(t, name, func(t *testing.T, h *harness) {
			prepare(h)
			if found := h.busy(60, "never."); found != nil {
				t.Error(found[0].Words("srv1", "").Text())
			}
		})
	}
}

func deniesForFiveMinutes(zone string) behavior {
	return func(q *dns.Msg, respond func(*dns.Msg)) error {
		soa, err := dns.NewRR(zone + " 300 SOA ns. admin. 1 1 1 1 300")
		m := new(dns.Msg).SetRcode(q, dns.RcodeNameError)
		m.Ns = []dns.RR{soa}
		respond(m)
		return err
	}
}

// TestLostNamesInCache: the problem lasts while clients get the upstream's responses from the cache.
func TestLostNamesInCache(t *testing.T) {
	withSamples(t, "for five minutes", func(t *testing.T, h *harness) {
		h.change(1, deniesForFiveMinutes("gone."))
		h.busy(3, "gone.")
		if time.Sleep(5 * time.Minute); h.failing() == nil {
			t.Error("the problem has ended before the responses expired")
		}
		time.Sleep(missesQuiet)
		problemtest.Want(t, h.failing)
	})
}
