package forward

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/wake"
	"murakumo/internal/testkit/problemtest"
)

// atTimes behaves badly for some percent of the queries, and answers the others. The fate of a query follows from
// its question and its time. One stream of random numbers would depend on the order of goroutines.
func atTimes(percent int, bad behavior) behavior {
	var mu sync.Mutex
	copies := map[string]int{}
	return func(q *dns.Msg, respond func(*dns.Msg)) error {
		query := fmt.Sprint(strings.ToLower(q.Question[0].String()), time.Now().UnixNano())
		mu.Lock()
		copies[query]++
		seed := sha256.Sum256(fmt.Append(nil, query, " ", copies[query]))
		mu.Unlock()
		if rand.New(rand.NewChaCha8(seed)).IntN(100) < percent {
			return bad(q, respond)
		}
		return responds(dns.RcodeSuccess)(q, respond)
	}
}

// forSuffix behaves badly for the names with a suffix, and as the other behavior for the rest.
func forSuffix(suffix string, bad, other behavior) behavior {
	return func(q *dns.Msg, respond func(*dns.Msg)) error {
		if strings.HasSuffix(strings.ToLower(q.Question[0].Name), suffix) {
			return bad(q, respond)
		}
		return other(q, respond)
	}
}

// busy asks for ten new names a second, in turn below these domains. It returns the problems of each second that has some.
func (h *harness) busy(seconds int, domains ...string) (found []problem.Problem) {
	for range seconds {
		for i := range 10 {
			h.start(fmt.Sprintf("n%d.%s", time.Now().UnixMilli(), domains[i%len(domains)]))
			time.Sleep(100 * time.Millisecond)
		}
		found = append(found, h.failing()...)
	}
	return found
}

// TestUpstreamAnswersAtTimes: it is never down for long, but many clients get errors.
func TestUpstreamAnswersAtTimes(t *testing.T) {
	for name, bad := range map[string]behavior{"loss": atTimes(70, silent), "errors": atTimes(50, responds(dns.RcodeServerFailure))} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, true, responds(dns.RcodeSuccess))
				h.busy(30, "example.org.")
				h.change(1, bad)
				found := h.busy(90, "example.org.")
				t.Logf("a problem in %d of 90 s", len(found))
				if len(found) < 45 {
					t.Fatalf("a problem in only %d of 90 s", len(found))
				}
				const want = "some DNS queries fail on srv1, because 10.0.0.1:53 answers only at times: "
				if p := found[0]; !strings.HasPrefix(p.Words("srv1", "").Text(), want) || p.Harm() != problem.SomeClients {
					t.Errorf("%s, with the harm %d", p.Words("srv1", "").Text(), p.Harm())
				}
				h.change(1, responds(dns.RcodeSuccess))
				h.busy(10, "example.org.")
				problemtest.Want(t, h.failing)
			})
		})
	}
}

// TestUpstreamRestarts: each outage stands for itself. No problem outlasts one, or reaches back to the one before.
func TestUpstreamRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, true, responds(dns.RcodeSuccess))
		h.busy(5, "example.org.")
		for restart := range 6 {
			stopped := time.Now()
			h.change(1, refuses)
			for _, p := range h.busy(7, "example.org.") {
				if p.Since.Before(stopped) {
					t.Errorf("restart %d: %s dates from %v before it", restart, p.Code, stopped.Sub(p.Since))
				}
			}
			if found := h.Problems(); len(found) != 1 || found[0].Code != problem.NoNames.Code {
				t.Errorf("restart %d: got %v", restart, found)
			}
			h.change(1, responds(dns.RcodeSuccess))
			h.busy(1, "example.org.")
			if found := h.busy(3, "example.org."); len(found) > 0 {
				t.Errorf("after restart %d: %s", restart, found[0].Words("srv1", "").Text())
			}
		}
	})
}

// TestRetriesHideLoss: a second attempt saves most queries, but their clients have waited for 2 s.
func TestRetriesHideLoss(t *testing.T) {
	for before := 20; before < 30; before++ {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, true, responds(dns.RcodeSuccess))
			time.Sleep(time.Duration(before) * time.Millisecond) // each beginning has other losses
			h.busy(before, "example.org.")
			h.change(1, after(time.Millisecond, atTimes(20, silent)))
			began := time.Now()
			found := h.busy(90, "example.org.")
			if len(found) < 60 {
				t.Fatalf("after %d s: a problem in only %d of 90 s", before, len(found))
			}
			if late := found[0].Since.Sub(began); late.Abs() > 2*time.Second {
				t.Errorf("after %d s: it dates from %v after the fault", before, late)
			}
		})
	}
}

// TestLossIsProvedLate: control queries have luck for a long time. The problem still dates from the first harm to clients.
func TestLossIsProvedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		works, fails := responds(dns.RcodeSuccess), responds(dns.RcodeServerFailure)
		h := newHarness(t, true, works)
		h.busy(5, "example.org.")
		began := time.Now()
		var found []problem.Problem
		for _, luck := range []int{8, 12} {
			h.change(1, forSuffix(".org.", atTimes(50, fails), works))
			h.busy(luck, "example.org.")
			h.change(1, forSuffix(".org.", atTimes(50, fails), fails))
			found = h.busy(1, "example.org.")
		}
		if len(found) != 1 || found[0].Since.Sub(began).Abs() > time.Second {
			t.Errorf("the fault began at %v: %+v", began, found)
		}
	})
}

// TestOutageAsksForLook: an outage is signalled within seconds, and errors between answers are not.
func TestOutageAsksForLook(t *testing.T) {
	works, fails := responds(dns.RcodeSuccess), responds(dns.RcodeServerFailure)
	for name, test := range map[string]struct {
		upstream behavior
		signals  int
	}{"silent": {silent, 1}, "refuses": {refuses, 1}, "errors": {fails, 1}, "one domain": {forSuffix(".broken.", fails, works), 0}} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, true, works)
			synctest.Wait()
			h.Changed = wake.New()
			h.busy(5, "example.org.")
			h.change(1, test.upstream)
			if h.busy(3, "example.org.", "example.broken."); len(h.Changed) != test.signals {
				t.Errorf("%s: %d signals", name, len(h.Changed))
			}
		})
	}
}

// TestErrorsThatAreNoProblem: the upstreams are not to blame for the errors, or another upstream helps.
func TestErrorsThatAreNoProblem(t *testing.T) {
	works, fails := responds(dns.RcodeSuccess), responds(dns.RcodeServerFailure)
	onlyClients := func(root behavior) behavior { return forSuffix(".broken.", fails, forSuffix(".org.", works, root)) }
	for name, upstreams := range map[string][]behavior{
		"a domain with errors":     {forSuffix(".broken.", fails, works)},
		"a silent domain":          {forSuffix(".broken.", silent, works)},
		"a domain that flickers":   {forSuffix(".broken.", atTimes(50, fails), works)},
		"the root is refused":      {onlyClients(responds(dns.RcodeRefused))},
		"the root has errors":      {onlyClients(fails)},
		"a second upstream helps":  {forSuffix(".broken.", fails, atTimes(50, fails)), onlyClients(works)},
		"a second upstream is off": {onlyClients(works), silent},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, true, upstreams...)
				if found := h.busy(60, "example.org.", "example.broken."); found != nil {
					t.Error(found[0].Words("srv1", "").Text())
				}
			})
		})
	}
}

var manyDomains = strings.Fields("a.com. b.com. c.com. d.com. e.com. f.com. g.com. h.com. cached.org.")

// TestOneOutageIsOverAtOnce: errors that are still counted do not keep the resolver degraded.
func TestOneOutageIsOverAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, true, responds(dns.RcodeSuccess))
		before := h.busy(5, manyDomains...)
		h.change(1, silent)
		during := h.busy(10, manyDomains...)
		h.change(1, responds(dns.RcodeSuccess))
		if found := slices.Concat(before, during, h.busy(10, manyDomains...)); found != nil {
			t.Error(found[0].Words("srv1", "").Text())
		}
	})
}

// TestQueriesOfAnOutageFailLate: those that still wait when an upstream returns say nothing of their domains.
func TestQueriesOfAnOutageFailLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, true, responds(dns.RcodeServerFailure), responds(dns.RcodeSuccess))
		h.busy(5, manyDomains...)
		h.look()
		h.change(2, silent)
		for range 4 {
			h.busy(4, manyDomains...)
			h.Problems()
		}
		h.change(2, responds(dns.RcodeSuccess))
		if found := h.busy(10, manyDomains...); found != nil {
			t.Error(found[0].Words("srv1", "").Text())
		}
	})
}

// TestSlowUpstreamIsOneProblem: the first late responses of an upstream are no recovery, and the last ones no relapse.
func TestSlowUpstreamIsOneProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, true, responds(dns.RcodeSuccess))
		h.busy(5, "example.org.")
		h.change(1, after(3900*time.Millisecond, responds(dns.RcodeSuccess)))
		h.busy(3, "example.org.")
		for i := range 100 {
			if len(h.Problems()) == 0 {
				t.Fatalf("no problem after %d more queries", i)
			}
			h.start(fmt.Sprintf("n%d.example.org.", i))
			time.Sleep(100 * time.Millisecond)
		}
		h.change(1, responds(dns.RcodeSuccess))
		for i := range 100 {
			h.start(fmt.Sprintf("m%d.example.org.", i))
			time.Sleep(100 * time.Millisecond)
			if i >= 10 && len(h.Problems()) > 0 {
				t.Fatalf("it has been fast for %d queries: %v", i, h.Problems())
			}
		}
	})
}

// TestUpstreamWithoutTCP: its answers for some names are too large for UDP, and a firewall refuses TCP.
func TestUpstreamWithoutTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var overTCP atomic.Value
		overTCP.Store(behavior(refuses))
		h := newHarness(t, true, forSuffix("large.org.", truncates, responds(dns.RcodeSuccess)))
		h.overTCP = func(q *dns.Msg, respond func(*dns.Msg)) error { return overTCP.Load().(behavior)(q, respond) }
		found := h.busy(5, "example.org.", "large.org.")
		const want = "names with large answers do not resolve on srv1: 10.0.0.1:53 responds over UDP, but not over TCP"
		if len(found) != 5 || found[0].Words("srv1", "").Text() != want {
			t.Fatalf("got %v, want in each second: %s", found, want)
		}
		overTCP.Store(responds(dns.RcodeSuccess))
		if found := h.busy(2, "example.org.", "large.org."); len(found) > 0 {
			t.Errorf("after the repair: %v", found)
		}
	})
}

func truncates(q *dns.Msg, respond func(*dns.Msg)) error {
	m := new(dns.Msg).SetReply(q)
	m.Truncated = true
	respond(m)
	return nil
}

// TestOneSlowName: the servers of one name are slow, and nobody asks for another one.
func TestOneSlowName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		works := responds(dns.RcodeSuccess)
		h := newHarness(t, true, forSuffix("slow.org.", after(2500*time.Millisecond, works), works))
		h.busy(1, "example.org.")
		h.start("slow.org.")
		time.Sleep(2 * time.Second)
		for i := range 100 {
			if time.Sleep(100 * time.Millisecond); len(h.Problems()) > 0 {
				t.Fatalf("look %d: %v", i, h.Problems())
			}
		}
	})
}

// TestUpstreamWithOnlyItsCache: it passes each control query, and resolves no new name.
func TestUpstreamWithOnlyItsCache(t *testing.T) {
	for name, bad := range map[string]behavior{"errors": responds(dns.RcodeServerFailure), "silence": silent} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				works := responds(dns.RcodeSuccess)
				h := newHarness(t, true, works)
				h.busy(30, manyDomains...)
				h.change(1, forSuffix(".com.", bad, works))
				found := h.busy(60, manyDomains...)
				if len(found) < 35 || found[0].Code != problem.DomainsFail.Code {
					t.Fatalf("%d problems in 60 s: %v", len(found), found)
				}
				h.change(1, works)
				h.busy(12, manyDomains...)
				problemtest.Want(t, h.failing)
			})
		})
	}
}

// dropsEDNS is a firewall that drops the queries with EDNS.
func dropsEDNS(q *dns.Msg, respond func(*dns.Msg)) error {
	if q.IsEdns0() != nil {
		return nil
	}
	return responds(dns.RcodeSuccess)(q, respond)
}

// watch is busy with many domains, and returns all problems of each second.
func (h *harness) watch(seconds int) (found [][]problem.Problem) {
	for range seconds {
		failing := h.busy(1, manyDomains...)
		synctest.Wait()
		found = append(found, append(h.Problems(), failing...))
	}
	return found
}

// wantFrom expects one problem with a text in each second of a fault, from one of them on.
func (h *harness) wantFrom(from, seconds int, text string) (first problem.Problem) {
	h.t.Helper()
	found := h.watch(seconds)[from-1:]
	for i, all := range found {
		if len(all) != 1 || !strings.Contains(all[0].Words("srv1", "").Text(), text) {
			h.t.Fatalf("after %d s: got %v, want: %s", i+from, all, text)
		}
	}
	return found[0][0]
}

// TestControlQueriesHaveEDNS: queries of another form do not hide that no client gets a response.
func TestControlQueriesHaveEDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, true, responds(dns.RcodeSuccess))
		h.watch(20)
		h.change(1, dropsEDNS)
		h.wantFrom(3, 40, "do not resolve on srv1: no response in time from 10.0.0.1:53")
	})
}

// TestFailuresInARow: earlier successes do not delay the problem, and its words follow from what the queries got.
func TestFailuresInARow(t *testing.T) {
	onlyKnown := func(bad behavior) behavior {
		return forSuffix(".com.", bad, forSuffix("cached.org.", bad, responds(dns.RcodeSuccess)))
	}
	for name, c := range map[string]struct {
		bad     behavior
		noticed int // in this second: a query without a response fails after totalTime
		remedy  string
	}{
		"errors":  {onlyKnown(responds(dns.RcodeServerFailure)), 3, "Check that this server"},
		"silence": {onlyKnown(silent), 5, "its own upstreams"},
		"no EDNS": {dropsEDNS, 5, "EDNS"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, true, responds(dns.RcodeSuccess))
				h.watch(20)
				q := newQuery("known.org.", false, h.routes) // the tests repeat this query, and pass
				q.key.setQuestion(dns.TypeA, 0)
				<-h.forward(q)
				time.Sleep(50 * time.Millisecond)
				began := time.Now()
				h.change(1, c.bad)
				p := h.wantFrom(c.noticed, 40, "many domains")
				if p.Code != problem.DomainsFail.Code || !p.Since.Equal(began) || !strings.Contains(p.Words("srv1", "").Remedy, c.remedy) {
					t.Errorf("the fault began at %v: %+v", began, p)
				}
				h.change(1, responds(dns.RcodeSuccess))
				h.watch(10)
				problemtest.Want(t, h.failing)
			})
		})
	}
}

// oncePerSecond is a firewall that limits the rate of queries.
func oncePerSecond() behavior {
	var mu sync.Mutex
	var passed time.Time
	return func(q *dns.Msg, respond func(*dns.Msg)) error {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(passed) < time.Second {
			return nil
		}
		passed = time.Now()
		return responds(dns.RcodeSuccess)(q, respond)
	}
}

// TestUpstreamLimitsItsRate: neither earlier successes nor the few present ones hide the failures, or their beginning.
func TestUpstreamLimitsItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, true, responds(dns.RcodeSuccess))
		h.watch(30)
		began := time.Now()
		h.change(1, oncePerSecond())
		const noticed = 8 // seconds: a query fails after totalTime
		for i, all := range h.watch(40)[noticed:] {
			if len(all) == 0 || i == 0 && all[0].Since.Sub(began).Abs() > 2*time.Second {
				t.Fatalf("%d s after %v: got %+v", i+noticed, began, all)
			}
		}
		h.change(1, responds(dns.RcodeSuccess))
		h.watch(12)
		problemtest.Want(t, h.failing)
	})
}

// TestBurstOfBrokenNames: some failures between two successes are no problem.
func TestBurstOfBrokenNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, true, forSuffix(".com.", responds(dns.RcodeServerFailure), responds(dns.RcodeSuccess)))
		if found := slices.Concat(h.busy(10, "example.org."), h.busy(1, manyDomains[:8]...), h.busy(10, "example.org.")); found != nil {
			t.Error(found)
		}
		h.busy(1, manyDomains[:8]...)
		time.Sleep(3 * time.Second)
		if found := h.failing(); found != nil {
			t.Errorf("after a burst and a quiet time: %v", found)
		}
	})
}

// TestEverythingTruncated: the lack of TCP is the only problem. It ends a minute after the answers fit into UDP again.
func TestEverythingTruncated(t *testing.T) {
	for name, overTCP := range map[string]behavior{"dropped": silent, "refused": refuses} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t, true, responds(dns.RcodeSuccess))
				h.overTCP = overTCP
				h.watch(5)
				began := time.Now()
				h.change(1, truncates)
				if p := h.wantFrom(5, 30, "but not over TCP"); !p.Since.Equal(began) {
					t.Errorf("since %v, want %v", p.Since, began)
				}
				h.change(1, responds(dns.RcodeSuccess))
				if found := slices.Concat(h.watch(70)[65:]...); len(found) > 0 {
					t.Errorf("after the repair: %v", found)
				}
			})
		})
	}
}
