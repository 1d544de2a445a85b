package forward

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/problemtest"
)

// look waits until tests are due, and lets the forwarder send them.
func (h *harness) look() {
	time.Sleep(downInterval)
	h.Problems()
	synctest.Wait()
}

// TestRejectsEverything: an upstream that answers each query with an error is not up, although
// clients keep it busy. The problem ends without clients.
func TestRejectsEverything(t *testing.T) {
	for _, rcode := range []int{dns.RcodeRefused, dns.RcodeServerFailure} {
		for _, worked := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, false, responds(dns.RcodeSuccess))
				if worked {
					h.ask("example.org.")
				}
				h.change(1, responds(rcode))
				h.ask("example.net.")
				h.look()
				problemtest.Want(t, h.Problems, "upstream-rejects "+dns.RcodeToString[rcode])
				if h.Stats(nil).Upstreams[0].Up {
					t.Error("it counts as up")
				}
				h.change(1, responds(dns.RcodeSuccess))
				h.look()
				problemtest.Want(t, h.Problems)

				h.change(1, responds(rcode))
				time.Sleep(time.Second)
				h.Test(t.Context()) // as mrkmctl doctor does
				problemtest.Want(t, h.Problems, "upstream-rejects")
			})
		}
	}
}

// TestSpareUpstreamRecovers: after the repair, the first upstream answers all clients, and both refuse the SOA.
func TestSpareUpstreamRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		repaired := func(q *dns.Msg, respond func(*dns.Msg)) error {
			if q.Question[0].Qtype == dns.TypeSOA {
				return responds(dns.RcodeRefused)(q, respond)
			}
			return responds(dns.RcodeSuccess)(q, respond)
		}
		h := newHarness(t, false, responds(dns.RcodeRefused), responds(dns.RcodeRefused))
		h.ask("example.org.")
		h.look()
		h.change(1, repaired)
		h.ask("example.net.")
		h.look()
		problemtest.Want(t, h.Problems, "upstream-rejects 10.0.0.2")
		h.change(2, repaired)
		h.look()
		problemtest.Want(t, h.Problems)
	})
}

// TestRefusesBesideBusyUpstream: the other upstream answers clients while each test is under way.
func TestRefusesBesideBusyUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusesLate := func(q *dns.Msg, respond func(*dns.Msg)) error {
			return responds(dns.RcodeRefused)(q, func(m *dns.Msg) { time.AfterFunc(30*time.Millisecond, func() { respond(m) }) })
		}
		h := newHarness(t, false, refusesLate, responds(dns.RcodeSuccess))
		defer time.Sleep(time.Second) // for the last clients
		for n := range 1000 {
			go h.ask(fmt.Sprintf("n%d.org.", n))
			time.Sleep(10 * time.Millisecond)
			h.Problems()
		}
		problemtest.Want(t, h.Problems, "upstream-rejects 10.0.0.1")
	})
}

// TestSuccessorHasToRespond: a reload that replaces a dead upstream by another dead one repairs nothing.
func TestSuccessorHasToRespond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := func(*dns.Msg, func(*dns.Msg)) error { return nil }
		h := newHarness(t, false, silent)
		h.ask("example.org.")
		h.look()
		problemtest.Want(t, h.Problems, "no-names 10.0.0.1")

		h.change(2, silent)
		h.Route(dnstest.Resolvers(netip.MustParseAddrPort("10.0.0.2:53")), false, h.routes)
		problemtest.Want(t, h.Problems, "no-names 10.0.0.2")
		h.change(2, responds(dns.RcodeSuccess))
		h.look()
		problemtest.Want(t, h.Problems)
	})
}

// TestBrokenNamesAreNoProblem: clients ask only for names that fail. One of them worked earlier.
func TestBrokenNamesAreNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, responds(dns.RcodeSuccess))
		h.ask("a.broken.")
		h.change(1, func(q *dns.Msg, respond func(*dns.Msg)) error {
			if strings.HasSuffix(strings.ToLower(q.Question[0].Name), ".broken.") {
				return responds(dns.RcodeServerFailure)(q, respond)
			}
			return responds(dns.RcodeNameError)(q, respond)
		})
		for range 5 {
			h.ask("a.broken.")
			h.ask("b.broken.")
			h.look()
			problemtest.Want(t, h.Problems)
		}
	})
}

// TestRefusedTestIsNoProblem: an upstream resolves the names of clients, but not the root.
func TestRefusedTestIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, func(q *dns.Msg, respond func(*dns.Msg)) error {
			if q.Question[0].Name == "." {
				return responds(dns.RcodeRefused)(q, respond)
			}
			return responds(dns.RcodeSuccess)(q, respond)
		})
		for range 3 {
			h.Test(t.Context())
			h.look()
			problemtest.Want(t, h.Problems)
		}
		h.ask("example.org.")
		h.look()
		problemtest.Want(t, h.Problems)
	})
}

// TestProblemHasTheError: the problem has the error of the latest query, and none that is over.
func TestProblemHasTheError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, refuses)
		h.ask("example.org.")
		problemtest.Want(t, h.Problems, "no-names connection refused")
		h.change(1, silent)
		h.look()
		h.look()
		if all := h.Problems(); len(all) != 1 || all[0].Arguments["errors"] != "" {
			t.Errorf("after a timeout: %v", all)
		}
	})
}

// TestSuffixWithoutUpstream: an upstream that works for other names does not help.
func TestSuffixWithoutUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, responds(dns.RcodeSuccess), refuses)
		resolvers := dnstest.Resolvers(netip.MustParseAddrPort("10.0.0.1:53"), netip.MustParseAddrPort("10.0.0.2:53"))
		resolvers[1].Suffix = "ad.example"
		h.routes = h.Route(resolvers, false, h.routes)
		unresolved := h.unresolved
		h.ask("example.org.")
		h.ask("www.ad.example.")
		problemtest.Want(t, unresolved, "no-names-below names below ad.example")
		h.change(3, func(*dns.Msg, func(*dns.Msg)) error { return nil })
		successors := dnstest.Resolvers(netip.MustParseAddrPort("10.0.0.1:53"), netip.MustParseAddrPort("10.0.0.3:53"))
		successors[1].Suffix = "ad.example"
		h.routes = h.Route(successors, false, h.routes)
		problemtest.Want(t, unresolved, "no-names-below names below ad.example") // a mistyped successor repairs nothing
		h.change(3, responds(dns.RcodeSuccess))
		h.look()
		problemtest.Want(t, unresolved)
	})
}

// TestCorrectedSuffix: what an upstream has said about a suffix ends with the reload that takes this suffix from it.
func TestCorrectedSuffix(t *testing.T) {
	onlyPartner := func(q *dns.Msg, respond func(*dns.Msg)) error {
		if dns.IsSubDomain("partner.org.", q.Question[0].Name) {
			return responds(dns.RcodeSuccess)(q, respond)
		}
		return responds(dns.RcodeRefused)(q, respond)
	}
	for _, c := range []struct {
		second behavior
		suffix string
		want   []string
	}{
		{onlyPartner, "partner.org", nil},
		{onlyPartner, "org", []string{"upstream-rejects", "no-names-below names below org"}},
		{silent, "partner.org", []string{"no-upstream", "no-names-below names below partner.org"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, false, responds(dns.RcodeSuccess), c.second)
			reload := func(suffix string) {
				resolvers := dnstest.Resolvers(netip.MustParseAddrPort("10.0.0.1:53"), netip.MustParseAddrPort("10.0.0.2:53"))
				resolvers[1].Suffix = suffix
				h.routes = h.Route(resolvers, false, h.routes)
			}
			unresolved := h.unresolved
			all := func() []problem.Problem { return append(h.Problems(), unresolved()...) }
			reload("org")
			h.ask("www.example.org.")
			h.look()
			problemtest.Want(t, unresolved, "no-names-below names below org")
			reload(c.suffix)
			problemtest.Want(t, all, c.want...)
			h.look()
			problemtest.Want(t, all, c.want...)
		})
	}
}

// TestSuffixThatStays: a reload that takes one of two suffixes from a broken upstream leaves the problem of the other one.
func TestSuffixThatStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, responds(dns.RcodeSuccess), responds(dns.RcodeRefused))
		broken := netip.MustParseAddrPort("10.0.0.2:53")
		resolvers := dnstest.Resolvers(netip.MustParseAddrPort("10.0.0.1:53"), broken, broken)
		resolvers[1].Suffix, resolvers[2].Suffix = "org", "net"
		h.routes = h.Route(resolvers, false, h.routes)
		h.ask("www.example.org.")
		h.look()
		h.routes = h.Route(resolvers[:2], false, h.routes)
		h.look()
		problemtest.Want(t, h.unresolved, "no-names-below names below org")
	})
}

// TestRefusalIsNoTimeout: the problem says of each upstream how it fails.
func TestRefusalIsNoTimeout(t *testing.T) {
	for _, c := range []struct {
		second behavior
		want   string
	}{
		{silent, "names outside the cluster do not resolve on srv1: 10.0.0.1:53: connection refused; 10.0.0.2:53: no response in time"},
		{responds(dns.RcodeSuccess), "queries to the DNS server 10.0.0.1:53 fail on srv1: 10.0.0.1:53: connection refused"},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, false, refuses, c.second)
			h.ask("example.org.")
			h.look()
			all := h.Problems()
			if len(all) != 1 || all[0].Words("srv1", "").Text() != c.want {
				t.Errorf("got %v, want %s", all, c.want)
			}
		})
	}
}

// A server restarts, and its first response is that to a control query. It has refused connections, and nothing has timed out.
func TestControlQueryKeepsTheError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, responds(dns.RcodeSuccess))
		h.ask("example.org.")
		h.change(1, refuses)
		h.ask("a.example.org.")
		h.Forwarder.mu.Lock()
		for _, u := range h.Forwarder.upstreams {
			u.recordResponse(attemptRef{}, h.now(), h.now())
		}
		h.Forwarder.mu.Unlock()
		want := "names outside the cluster do not resolve on srv1: 10.0.0.1:53: connection refused"
		if all := h.Problems(); len(all) != 1 || all[0].Words("srv1", "").Text() != want {
			t.Errorf("got %v, want %s", all, want)
		}
	})
}

// TestDatedFromFirstFailure: tests prove a fault only later. Clients have failed since the last upstream did.
func TestDatedFromFirstFailure(t *testing.T) {
	for name, fault := range map[string]func(*dns.Msg, func(*dns.Msg)) error{
		"refuses": responds(dns.RcodeRefused),
		"silent":  func(*dns.Msg, func(*dns.Msg)) error { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, false, responds(dns.RcodeSuccess), responds(dns.RcodeSuccess))
				h.ask("example.org.")
				h.change(1, responds(dns.RcodeRefused))
				h.ask("example.com.")
				h.look()
				h.change(2, fault)
				began := time.Now()
				h.ask("example.net.")
				h.look()
				all := h.Problems()
				if len(all) != 2 {
					t.Fatalf("problems: %+v", all)
				}
				for _, p := range all {
					if !p.Since.Equal(began) {
						t.Errorf("%s since %v, want %v", p.Code, p.Since, began)
					}
				}
			})
		})
	}
}

// TestOnlyAnAnswerEndsFailure: an upstream that fails in another way has not recovered, and its problem keeps its beginning.
func TestOnlyAnAnswerEndsFailure(t *testing.T) {
	onlyTestsHang := func(q *dns.Msg, respond func(*dns.Msg)) error {
		if q.Question[0].Name == "." {
			return nil
		}
		return responds(dns.RcodeServerFailure)(q, respond)
	}
	for name, first := range map[string]behavior{"silent": silent, "refuses": refuses} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, false, responds(dns.RcodeSuccess))
				h.ask("example.org.")
				h.change(1, first)
				began := time.Now()
				h.ask("a.example.org.")
				h.look()
				for _, next := range []behavior{onlyTestsHang, silent, responds(dns.RcodeRefused), refuses} {
					h.change(1, next)
					for range 20 {
						time.Sleep(time.Second / 2)
						h.ask("b.example.org.")
						if all := h.Problems(); len(all) != 1 || !all[0].Since.Equal(began) {
							t.Fatalf("after %v: %+v", time.Since(began), all)
						}
					}
				}
				h.logged.Want(t, 0, "upstream responds again")
				h.change(1, responds(dns.RcodeSuccess))
				h.look()
				problemtest.Want(t, h.Problems)
				h.logged.Want(t, 1, "upstream responds again")
			})
		})
	}
}

// TestBrokenNameAfterSilence: the first response of a repaired upstream is an error for a broken name.
func TestBrokenNameAfterSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, responds(dns.RcodeSuccess))
		h.ask("example.org.")
		h.change(1, silent)
		h.ask("example.net.")
		time.Sleep(time.Minute)
		h.change(1, func(q *dns.Msg, respond func(*dns.Msg)) error {
			if strings.EqualFold(q.Question[0].Name, "broken.") {
				return responds(dns.RcodeServerFailure)(q, respond)
			}
			return responds(dns.RcodeSuccess)(q, respond)
		})
		h.ask("broken.")
		synctest.Wait()
		problemtest.Want(t, h.Problems)
	})
}

// TestRefusedTestAfterAnOutage: a second upstream that refuses tests, and that no client needs, recovers with the first one.
// One that fails them does not.
func TestRefusedTestAfterAnOutage(t *testing.T) {
	for rcode, want := range map[int][]string{dns.RcodeRefused: nil, dns.RcodeNotImplemented: nil, dns.RcodeServerFailure: {"no-upstream SERVFAIL"}} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, false, silent, silent)
			h.ask("example.org.")
			h.look()
			problemtest.Want(t, h.Problems, "no-names")
			h.change(1, responds(dns.RcodeSuccess))
			h.change(2, func(q *dns.Msg, respond func(*dns.Msg)) error {
				if q.Question[0].Name == "." {
					return responds(rcode)(q, respond)
				}
				return silent(q, respond) // so the first one answers all clients
			})
			h.look()
			h.ask("example.net.")
			h.look()
			h.look()
			problemtest.Want(t, h.Problems, want...)
		})
	}
}
