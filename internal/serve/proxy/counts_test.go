package proxy

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/testkit/problemtest"
)

// Without a check, no further result would end the warning.
func TestReloadEndsFlakyBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checks := 0
		failsEveryOtherTime := func(context.Context) error {
			if checks++; checks%2 == 0 {
				return errors.New("status 502")
			}
			return nil
		}
		cfg := config.Proxy{Name: "web", MaxConns: 1, Check: new(expr.Script), CheckInterval: time.Second, CheckTimeout: time.Second}
		s := newService(cfg, Options{
			Log:   slog.New(slog.DiscardHandler),
			Probe: func(*expr.Script, netip.AddrPort) func(context.Context) error { return failsEveryOtherTime },
		}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		s.checkBackends(t.Context(), &cfg)
		time.Sleep(6 * cfg.CheckInterval)
		synctest.Wait()
		problemtest.Want(t, s.problems, "backend-flaky 502")

		s.checkBackends(t.Context(), &config.Proxy{Name: "web"})
		problemtest.Want(t, s.problems)
	})
}
