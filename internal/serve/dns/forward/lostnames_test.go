package forward

import (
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

// TestUpstreamLosesNames: each response is valid, and no client gets an address. A spare upstream is not asked.
func TestUpstreamLosesNames(t *testing.T) {
	works := responds(dns.RcodeSuccess)
	for name, lost := range map[string]behavior{"no such name": responds(dns.RcodeNameError), "no address": withoutRecords} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, true, works, works)
				h.busy(5, "example.org.")
				h.change(1, lost)
				found := h.busy(20, "example.org.")
				if len(found) < 18 {
					t.Fatalf("a problem in only %d of 20 s", len(found))
				}
				if text := found[0].Words("srv1", "").Text(); !strings.Contains(text, "10.0.0.1:53") || !strings.Contains(text, ".example.org") {
					t.Error(text)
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

// TestMissingNamesAreNoProblem: clients ask only for names that have never existed, and two earlier ones were deleted.
func TestMissingNamesAreNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		works := responds(dns.RcodeSuccess)
		h := newHarness(t, true, works)
		for _, name := range []string{"a.example.org.", "b.gone.", "c.gone."} {
			h.ask(name)
		}
		h.change(1, forSuffix(".gone.", responds(dns.RcodeNameError), works))
		if found := h.busy(60, "gone."); found != nil {
			t.Error(found[0].Words("srv1", "").Text())
		}
	})
}
