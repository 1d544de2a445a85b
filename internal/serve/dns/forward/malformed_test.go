package forward

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

// The log and the reports name malformed responses. Over UDP they may be forged, so the forwarder still waits for another one.
func TestMalformedResponsesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, func(q *dns.Msg, respond func(*dns.Msg)) error {
			m := new(dns.Msg).SetReply(q)
			m.Answer = []dns.RR{&dns.RFC3597{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, Rdata: "0a00"}} // half an address
			respond(m)
			return nil
		})
		h.ask("www.example.org.")
		time.Sleep(totalTime)
		synctest.Wait()
		h.logged.Want(t, 2, "upstream failed", "only malformed responses arrived")
		all := h.Problems()
		if len(all) != 1 || !strings.Contains(all[0].Words("a", "").Text(), "only malformed responses arrived") {
			t.Errorf("the problems are %+v", all)
		}
	})
}
