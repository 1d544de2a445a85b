package proxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

var errCheck = errors.New("the check has failed")

// TestSinceWhenBackendsFail: checks begin every 5 s, and those of a broken backend take 4 s. A problem dates from the first one that
// failed. That of a backend goes on while the listener has none left.
func TestSinceWhenBackendsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken [2]atomic.Bool
		backends, start := endpoints(1, 1), time.Now()
		cfg := config.Proxy{Name: "web", MaxConns: 1, Check: new(expr.Script), CheckInterval: 5 * time.Second, CheckTimeout: 4 * time.Second}
		s := newService(cfg, Options{Log: slog.New(slog.DiscardHandler), Probe: func(_ *expr.Script, at netip.AddrPort) func(context.Context) error {
			i := slices.IndexFunc(backends, func(e Endpoint) bool { return e.Addr == at })
			return func(ctx context.Context) error {
				if broken[i].Load() {
					<-ctx.Done()
				}
				return ctx.Err()
			}
		}}, nil)
		s.pool.Update(backends)
		s.populate()
		s.checkBackends(t.Context(), &cfg)
		time.Sleep(time.Second)
		for _, step := range []struct {
			what    string
			broken  [2]bool
			seconds time.Duration
			want    string
		}{
			{"one check fails", [2]bool{true, false}, 5, ""},
			{"the next one succeeds", [2]bool{}, 5, ""},
			{"one backend breaks", [2]bool{true, false}, 15, "backend-out 15s"},
			{"the other one, too", [2]bool{true, true}, 15, "no-backend 30s, backend-out 15s, backend-out 30s"},
			{"that one is repaired", [2]bool{true, false}, 10, "backend-out 15s"},
			{"both work", [2]bool{}, 10, ""},
		} {
			broken[0].Store(step.broken[0])
			broken[1].Store(step.broken[1])
			time.Sleep(step.seconds * time.Second)
			var got []string
			for _, p := range s.problems() {
				got = append(got, fmt.Sprint(p.Code, " ", p.Since.Sub(start)))
			}
			if strings.Join(got, ", ") != step.want {
				t.Errorf("%s: %q, want %s", step.what, got, step.want)
			}
		}
	})
}

// TestOneFailedCheckIsNoProof: such a backend still gets clients, but no report may promise that it works.
func TestOneFailedCheckIsNoProof(t *testing.T) {
	p := NewPool(0)
	p.Update([]Endpoint{{Addr: netip.MustParseAddrPort("10.0.0.1:80"), Weight: 1, Checked: true}})
	b := p.Backends()[0]
	p.SetHealth(b, nil)
	for _, err := range []error{nil, errCheck, nil} {
		fails := err != nil
		if p.NoteCheck(b, time.Now(), err); p.State(b).PassesCheck() == fails || p.State(b).Status != "up" {
			t.Errorf("its check fails: %t; it is %+v", fails, p.State(b))
		}
	}
}

// TestOutageAfterAReload: it is not as old as the failure of the last backend, if another one has served until a reload.
func TestOutageAfterAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, failsFirst := range []bool{true, false} {
			p, failure := NewPool(0), errors.New("refused")
			p.Update(endpoints(1, 1))
			last := p.Backends()[0]
			if p.NoteCheck(last, time.Now(), errCheck); failsFirst {
				p.SetHealth(last, failure)
			}
			time.Sleep(time.Minute)
			p.Update(endpoints(1))
			p.SetHealth(last, failure)
			if since := p.OutSince(); !since.IsZero() && since.Before(time.Now()) {
				t.Errorf("the outage began %v before the reload", time.Since(since))
			}
		}
	})
}

// TestTrialIsNoRecovery: the backend of a UDP listener gets clients again without a probe. The outage goes on, with
// its beginning, until a reply comes, or no error for a while.
func TestTrialIsNoRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(config.Proxy{Name: "dns", UDP: true, MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.pool.Update(endpoints(1))
		s.populate()
		b, start := s.pool.Backends()[0], time.Now()
		fail := func() { s.failed(b, time.Now(), errors.New("refused")) }
		readmit := func() { s.pool.Readmit(b) }
		wait := func() {}
		for i, step := range []struct {
			do   func()
			want string // the beginning of the outage; steps are a second apart
		}{
			{fail, "0s"}, {readmit, "0s"}, {fail, "0s"}, {readmit, "0s"}, {func() { s.answered(b, time.Now()) }, ""},
			{fail, "5s"}, {readmit, "5s"}, {wait, "5s"}, {wait, "5s"}, {wait, ""},
			{fail, "10s"},
		} {
			step.do()
			got := ""
			if all := s.problems(); len(all) > 0 {
				got = all[0].Since.Sub(start).String()
			}
			if got != step.want {
				t.Errorf("at %d s: down since %q, want %q", i, got, step.want)
			}
			time.Sleep(time.Second)
		}
	})
}

// TestNewAddressIsNoRecovery: the name of a failed backend gets another address. The outage goes on until its check passes.
func TestNewAddressIsNoRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := NewPool(0), time.Now()
		named := func(address string) []Endpoint {
			return []Endpoint{{Addr: netip.MustParseAddrPort(address), Weight: 1, Checked: true, Name: "app:80"}}
		}
		p.Update(named("10.0.0.1:80"))
		p.NoteCheck(p.Backends()[0], began, errCheck)
		p.SetHealth(p.Backends()[0], errors.New("refused"))
		time.Sleep(time.Minute)
		p.Update(named("10.0.0.2:80"))
		time.Sleep(2 * trialTime)
		if p.Update(named("10.0.0.2:80")); !p.OutSince().Equal(began) {
			t.Errorf("before the first check, the outage is from %v", p.OutSince())
		}
		if p.SetHealth(p.Backends()[0], nil); !p.OutSince().IsZero() {
			t.Error("the outage goes on after a good check")
		}
	})
}

// TestNewHostOfAlias: it ends an outage at once, unless a host that fails here is still healthy by its own check.
func TestNewHostOfAlias(t *testing.T) {
	for _, failedOneStays := range []bool{true, false} {
		s, hosts := newService(config.Proxy{Name: "api", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil), endpoints(1, 1)
		s.pool.Update(hosts[:1])
		s.failed(s.pool.Backends()[0], time.Now(), errors.New("refused"))
		if !failedOneStays {
			hosts = hosts[1:]
		}
		s.pool.Update(hosts)
		if goesOn := !s.pool.OutSince().IsZero(); goesOn != failedOneStays {
			t.Errorf("the failed host stays: %t; the outage goes on: %t", failedOneStays, goesOn)
		}
	}
}

// TestHealthyAgainEndsPause: a backend that was away for long is probed as soon as its check passes.
func TestHealthyAgainEndsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, failure := NewPool(0), errors.New("refused")
		p.Update(endpoints(1))
		b := p.Backends()[0]
		p.SetHealth(b, failure)
		for range 10 {
			time.Sleep(lastEjection)
			p.Failed(b, time.Now(), time.Now(), failure)
		}
		p.SetHealth(b, nil)
		if due, next := p.Probes(time.Now()); len(due) != 1 {
			t.Errorf("the next probe is in %v", time.Until(next))
		}
	})
}

// TestLookupBeforeListening: a listener has no socket until the names of its backends were looked up.
func TestLookupBeforeListening(t *testing.T) {
	s := newService(config.Proxy{Name: "front", MaxConns: 1, Backends: []config.ProxyBackend{{Host: "app", Port: 80}}}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
	if all := s.problems(); len(all) != 1 || all[0].Code != problem.NoBackend.Code {
		t.Errorf("got %v", all)
	}
}

// TestPassedAt: a check that fails leaves the time of the last good one.
func TestPassedAt(t *testing.T) {
	p, b, good := NewPool(0), &Backend{}, time.Unix(10, 0)
	p.NoteCheck(b, good, nil)
	p.NoteCheck(b, good.Add(time.Second), errCheck)
	p.NoteCheck(b, good.Add(2*time.Second), check.ErrUnknown)
	if got := p.State(b).PassedAt; !got.Equal(good) {
		t.Errorf("passed at %v", got)
	}
}

// TestOnlyAnswersDecline: gates do not wait for a backend that declines, unless it should pass.
func TestOnlyAnswersDecline(t *testing.T) {
	status := errors.New("status 503")
	for _, result := range []error{status, nil, syscall.ECONNREFUSED, context.DeadlineExceeded, check.ErrNotReady, check.ErrFull} {
		p, began := NewPool(config.RoundRobin), time.Now()
		p.Update(endpoints(1))
		b := p.Backends()[0]
		p.NoteCheck(b, began, status)
		p.NoteCheck(b, began, result)
		if s := p.State(b); s.Declines != (result == status) || !s.DeclinedAt.Equal(began) {
			t.Errorf("after %v, it declines: %t, last at %v", result, s.Declines, s.DeclinedAt)
		}
	}
}
