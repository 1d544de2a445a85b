package proxy

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/testkit/logtest"
)

// TestClientFindsBackendThatIsBack: the next regular check is an hour away.
func TestClientFindsBackendThatIsBack(t *testing.T) {
	var works atomic.Bool
	h := newHarness(t, native)
	h.check = func(netip.AddrPort) error {
		if !works.Load() {
			return errors.New("it starts")
		}
		return nil
	}
	c := h.listener(says(t, "a"))
	c.Check, c.CheckInterval, c.CheckTimeout = new(expr.Script), time.Hour, patience
	h.apply(c)
	h.eventually("unhealthy", func() bool { return h.proxy.Stats()[0].Backends[0].Status == "unhealthy" })
	if got := h.ask(c); got == "a" {
		t.Fatal("a backend whose check fails has got a client")
	}
	works.Store(true)
	h.eventually("served", func() bool { return h.ask(c) == "a" })
}

// rechecked is a pool whose backends have failed their first checks. It runs in virtual time.
type rechecked struct {
	*Pool
	checks [2]atomic.Int64
	works  [2]atomic.Bool
	hangs  atomic.Bool // each check of the first one takes longer than clients wait
}

// newRechecked has two backends. A check of the first one takes 300 ms when it passes.
func newRechecked(t *testing.T, change func([]Endpoint)) *rechecked {
	r, backends := new(rechecked), endpoints(1, 1)
	backends[0].Checked, backends[1].Checked = true, true
	change(backends)
	cfg := config.Proxy{Name: "db", Check: new(expr.Script), CheckInterval: time.Hour, CheckTimeout: time.Minute}
	s := newService(cfg, Options{Log: new(logtest.Log).Logger(), Probe: func(_ *expr.Script, at netip.AddrPort) func(context.Context) error {
		i := slices.IndexFunc(backends, func(e Endpoint) bool { return e.Addr == at })
		return func(ctx context.Context) error {
			if i == 0 && r.hangs.Load() {
				select {
				case <-time.After(recheckWait * 3 / 2):
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			if r.checks[i].Add(1); !r.works[i].Load() {
				return errors.New("refused")
			}
			time.Sleep(time.Duration(1-i) * 300 * time.Millisecond)
			return nil
		}
	}}, nil)
	r.Pool = s.pool
	r.Update(backends)
	s.checkBackends(t.Context(), &cfg)
	time.Sleep(time.Second)
	return r
}

// clients sends one each millisecond for two seconds, and returns how many each backend has got.
func (r *rechecked) clients() (got [2]int) {
	for range 2000 {
		if b := r.Pick(netip.Addr{}, nil); b != nil {
			got[slices.Index(r.Backends(), b)]++
		} else {
			r.Recheck(time.Now())
		}
		time.Sleep(time.Millisecond)
	}
	return got
}

func TestClientsShareRechecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRechecked(t, func([]Endpoint) {})
		if got, checks := r.clients(), r.checks[0].Load(); got != [2]int{} || checks < 2 || checks > 10 {
			t.Errorf("the backends have got %v clients, and the first one %d checks", got, checks)
		}
	})
}

// TestRecheckAfterRegularCheck: one good result is not enough for a regular check, and must not delay the next one.
func TestRecheckAfterRegularCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRechecked(t, func(all []Endpoint) { all[0].Weight = 0 })
		r.works[1].Store(true)
		time.Sleep(time.Hour - time.Second + time.Millisecond)
		isPending := r.Recheck(time.Now())
		synctest.Wait()
		if !isPending || r.Pick(netip.Addr{}, nil) == nil {
			t.Error("the client is reset")
		}
	})
}

// TestRecheckKeepsWritesFromBackup: both are back, and the backup would pass first.
func TestRecheckKeepsWritesFromBackup(t *testing.T) {
	for _, mainWorks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRechecked(t, func(all []Endpoint) { all[1].Backup = 2 })
			r.works[0].Store(mainWorks)
			r.works[1].Store(true)
			if got := r.clients(); (got[0] > 0) != mainWorks || (got[1] > 0) == mainWorks {
				t.Errorf("the main backend works: %v; the backends have got %v clients", mainWorks, got)
			}
		})
	}
}

// TestHangingCheckKeepsItsTurn: no client waits for it, and the backup gets clients only if it fails.
func TestHangingCheckKeepsItsTurn(t *testing.T) {
	for _, mainWorks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRechecked(t, func(all []Endpoint) { all[1].Backup = 2 })
			r.hangs.Store(true)
			r.works[0].Store(mainWorks)
			r.works[1].Store(true)
			r.Recheck(time.Now())
			time.Sleep(recheckWait)
			if r.Recheck(time.Now()) {
				t.Error("a client waits, although the check of the main backend hangs")
			}
			if got := r.clients(); (got[0] > 0) != mainWorks || (got[1] > 0) == mainWorks {
				t.Errorf("the main backend works: %v; the backends have got %v clients", mainWorks, got)
			}
		})
	}
}

func TestRecheckLeavesOutDrainedHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRechecked(t, func([]Endpoint) {})
		r.SetDrained(map[netip.Addr]bool{r.Backends()[1].Addr.Addr(): true})
		r.works[1].Store(true)
		if got := r.clients(); got != [2]int{} {
			t.Errorf("the backends have got %v clients", got)
		}
	})
}

// TestDrainedBackendGoesLast: it still goes before a backup, which may be a standby.
func TestDrainedBackendGoesLast(t *testing.T) {
	for backup, want := range map[int]int{0: 1, 2: 0} {
		backends, p := endpoints(1, 1), NewPool(config.RoundRobin)
		backends[1].Backup = backup
		p.SetDrained(map[netip.Addr]bool{backends[0].Addr.Addr(): true})
		p.Update(backends)
		for range 4 {
			if got := p.Pick(netip.Addr{}, nil); got.Addr != backends[want].Addr {
				t.Errorf("with backup %d, a client goes to %v", backup, got.Addr)
			}
		}
	}
}
