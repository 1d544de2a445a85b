package forward

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

// TestDownWithoutClients: an upstream failed, for example because the network came up after the daemon, or was slow. No client asks for
// anything, and the metrics show soon that it responds.
func TestDownWithoutClients(t *testing.T) {
	t.Run("silent", func(t *testing.T) { downWithoutClients(t, silent) })
	t.Run("late", func(t *testing.T) { downWithoutClients(t, after(3*time.Second, responds(dns.RcodeSuccess))) })
}

func downWithoutClients(t *testing.T, fault behavior) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, fault)
		h.ask("example.org.")
		up := func() bool { return h.Stats(h.routes).Upstreams[0].Up }
		if up() {
			t.Fatal("it counts as up")
		}
		h.change(1, responds(dns.RcodeSuccess))
		time.Sleep(2 * downInterval)
		h.sendDueTests()
		synctest.Wait()
		if !up() {
			t.Error("the upstream responds, and counts as down")
		}
	})
}

// TestDiesWithoutClients: an upstream dies, and nobody asks for anything. The metrics and the page show it within half a minute, and mrkmctl
// --doctor at once.
func TestDiesWithoutClients(t *testing.T) {
	for _, asks := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t, false, responds(dns.RcodeSuccess))
			h.Test(t.Context())
			up := func() bool { return h.Stats(h.routes).Upstreams[0].Up }
			if !up() {
				t.Fatal("it responds, and counts as down")
			}
			h.change(1, silent)
			time.Sleep(time.Second)
			if asks {
				h.Test(t.Context())
			} else {
				h.wg.Go(func() { h.Watch(t.Context()) })
				time.Sleep(idleInterval + watchInterval + attemptTime)
				synctest.Wait()
			}
			if up() {
				t.Errorf("it is dead, and counts as up; asked: %v", asks)
			}
		})
	}
}

// TestLooksSendNothing: how often somebody reads the metrics or the problems changes nothing.
func TestLooksSendNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, silent)
		time.Sleep(2 * idleInterval)
		h.Stats(h.routes)
		h.Forwarder.Problems()
		if got := h.queried(); got != "" {
			t.Errorf("queries to %s", got)
		}
	})
}

// TestLate: an upstream that answers after 4 s is a problem. A single late response is not.
func TestLate(t *testing.T) {
	var h health
	for i, r := range []struct {
		took time.Duration
		late bool
	}{
		{10 * time.Millisecond, false},
		{4 * time.Second, false},
		{4 * time.Second, false},
		{4 * time.Second, true},
		{4 * time.Second, true},
		{10 * time.Millisecond, false},
	} {
		h.recordResponse(0, int64(r.took))
		if h.isLate() != r.late {
			t.Errorf("response %d, after %v: late is %v, mean %v", i+1, r.took, !r.late, h.mean)
		}
	}
}

// TestLossWithoutClients: a standby does not say that no name resolves because half of its tests get lost.
func TestLossWithoutClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, after(time.Millisecond, atTimes(50, silent)))
		const looks = 3000
		down := 0
		for range looks {
			time.Sleep(900 * time.Millisecond)
			down += len(h.Problems())
		}
		if t.Logf("down in %d of %d looks", down, looks); down > looks/100 {
			t.Error("that is over one in a hundred")
		}
	})
}

// TestDeadUpstreamGetsSingleTests: the copies of a test end once they have confirmed its silence.
func TestDeadUpstreamGetsSingleTests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t, false, silent)
		queriesOfAMinute := func() int {
			for range 60 {
				time.Sleep(time.Second)
				h.Problems()
			}
			return len(strings.Fields(h.queried()))
		}
		single := int(time.Minute / downInterval)
		if first, second := queriesOfAMinute(), queriesOfAMinute(); first <= single || second > single {
			t.Errorf("%d queries in the first minute, and %d in the second one", first, second)
		}
	})
}
