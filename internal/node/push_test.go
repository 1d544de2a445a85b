package node_test

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/node"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/sim"
)

// pushFile returns a configuration in which the alias web has the given health check, or none if it is empty.
func pushFile(t *testing.T, dir, health string) *config.Config {
	t.Helper()
	if health != "" {
		health = "web: " + health
	}
	cfg, err := config.Parse("f", fmt.Appendf(nil, `
auth-key: a key for the simulation
host: 10.0.0.1, server-01
domain: example.com
working-dir: %s
alias: [web, db, plain]
health-check:
  %s
  db: {script: tcp_check 80}
`, dir, health), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// pushed runs f with a node whose alias web has this health check.
func pushed(t *testing.T, health string, f func(t *testing.T, core *node.Core, log *logtest.Log)) {
	t.Helper()
	cfg := pushFile(t, t.TempDir(), health)
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Log
		endpoint := sim.NewNetwork(1).Listen(netip.MustParseAddrPort("10.0.0.1:10870"))
		core, err := node.NewCore(cfg, node.Env{
			Log: log.Logger(), Transport: endpoint,
			Probe: func(config.HealthCheck) check.Probe {
				return func(context.Context) error { return nil }
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- core.Run(ctx, nil) }()
		synctest.Wait()
		f(t, core, &log)
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		endpoint.Crash()
		time.Sleep(15 * time.Second) // as in Cluster.Stop
	})
}

// active reports whether the record of web is active.
func active(t *testing.T, core *node.Core) bool {
	t.Helper()
	synctest.Wait()
	for r := range core.View().Own().Records() {
		if r.Name == "web" {
			return r.Active
		}
	}
	t.Fatal("there is no record")
	return false
}

// reporter returns two functions: one reports a result for web, the other checks its record.
func reporter(t *testing.T, core *node.Core) (report func(success bool), expect func(want bool, when string)) {
	return func(success bool) {
			t.Helper()
			if err := core.Services.Report(t.Context(), "web", success); err != nil {
				t.Fatal(err)
			}
		}, func(want bool, when string) {
			t.Helper()
			if active(t, core) != want {
				t.Fatalf("%s: Active is %v", when, !want)
			}
		}
}

// TestPushCheck: each report is one result, and so is each ttl without a report.
func TestPushCheck(t *testing.T) {
	const ttl = 30 * time.Second
	pushed(t, "{ttl: 30, healthy: 2, unhealthy: 2}", func(t *testing.T, core *node.Core, log *logtest.Log) {
		report, expect := reporter(t, core)
		expect(false, "before the first report")
		time.Sleep(ttl - time.Millisecond)
		report(true)
		expect(true, "the first report alone decides")

		// Each ttl without a report is a failure.
		time.Sleep(2*ttl - time.Millisecond)
		expect(true, "after almost two ttls of silence")
		time.Sleep(time.Millisecond)
		expect(false, "after two ttls of silence")
		if len(log.Lines(`health condition changed: web: unhealthy`)) == 0 || len(log.Lines("no report within 30s")) == 0 {
			t.Errorf("the log does not say why: %s", log)
		}

		if advice := strings.Join(core.Survey.Assess(t.Context()).Verdict().Explanation(), "\n"); !strings.Contains(advice, "within each ttl") {
			t.Errorf("the advice lacks the reports: %s", advice)
		}

		// Reports of success count.
		report(true)
		expect(false, "one success after silence")
		report(true)
		expect(true, "two successes")

		// A report of success restarts the ttl and the count of failures.
		for range 5 {
			time.Sleep(2*ttl - time.Millisecond)
			report(true)
		}
		expect(true, "a success just before the end of each second ttl")

		// Reports of failure count at once, together with missing reports.
		report(false)
		expect(true, "one failure")
		report(true)
		time.Sleep(time.Second)
		report(false)
		expect(true, "failure, success, failure")
		time.Sleep(ttl - time.Millisecond)
		expect(true, "a failure and almost a ttl of silence")
		time.Sleep(time.Millisecond)
		expect(false, "a failure and a ttl of silence")
		report(true)
		report(true)
		report(false)
		report(false)
		expect(false, "two failures at once")
		if len(log.Lines("the application reported a failure")) == 0 {
			t.Errorf("the log does not say why: %s", log)
		}
	})
}

// TestPushCheckAtStart: with unhealthy: 1, a missing report is noticed after one ttl. A node without reports
// becomes unhealthy; init-status decides until then.
func TestPushCheckAtStart(t *testing.T) {
	pushed(t, "{ttl: 30, unhealthy: 1, init-status: active}", func(t *testing.T, core *node.Core, log *logtest.Log) {
		if !active(t, core) {
			t.Error("init-status: active")
		}
		time.Sleep(30*time.Second - time.Millisecond)
		if !active(t, core) {
			t.Error("not Active before the ttl is over")
		}
		time.Sleep(time.Millisecond)
		if active(t, core) {
			t.Error("Active after a ttl of silence")
		}
	})
	pushed(t, "{ttl: 30}", func(t *testing.T, core *node.Core, log *logtest.Log) {
		time.Sleep(30 * time.Second)
		if active(t, core) || len(log.Lines("initial health: web: unhealthy")) == 0 {
			t.Errorf("after a ttl of silence: %s", log)
		}
	})
}

// TestPushCheckManyAtOnce: all reports count, even if many arrive at once.
func TestPushCheckManyAtOnce(t *testing.T) {
	pushed(t, "{ttl: 1, unhealthy: 60}", func(t *testing.T, core *node.Core, _ *logtest.Log) {
		if err := core.Services.Report(t.Context(), "web.example.com", true); err != nil {
			t.Fatal(err)
		}
		fail := func(n int) {
			var all sync.WaitGroup
			for range n {
				all.Go(func() {
					if err := core.Services.Report(t.Context(), "web", false); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
		}
		fail(59)
		if !active(t, core) {
			t.Error("59 failures count as more")
		}
		fail(1)
		if active(t, core) {
			t.Error("60 failures count as less")
		}
	})
}

// TestReportRefused: a report for a check that does not accept it returns an error.
func TestReportRefused(t *testing.T) {
	pushed(t, "{ttl: 30}", func(t *testing.T, core *node.Core, _ *logtest.Log) {
		for _, c := range []struct {
			name string
			kind control.Kind
			text string
		}{
			{"db", control.Conflict, "the health check of db has a script or command and accepts no reports; to use reports, replace it with ttl"},
			{"plain", control.NotFound, "no health check of plain on this host"},
			{"nobody", control.NotFound, "no health check of nobody on this host"},
		} {
			err := core.Services.Report(t.Context(), c.name, true)
			if err == nil || control.KindOf(err) != c.kind || err.Error() != c.text {
				t.Errorf("%s: %v (%v)", c.name, err, control.KindOf(err))
			}
		}
		if active(t, core) {
			t.Error("a refused report counted")
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		// The result does not matter, but the call must return.
		_ = core.Services.Report(ctx, "web", true)
	})
}

// TestPushCheckReload: a reload that changes only limits or hooks does not restart the ttl. Another ttl or another
// kind of check restarts it and keeps the health. A removed check accepts no reports. No caller is left waiting.
func TestPushCheckReload(t *testing.T) {
	pushed(t, "{ttl: 30, unhealthy: 2}", func(t *testing.T, core *node.Core, log *logtest.Log) {
		dir := t.TempDir()
		reload := func(health string) {
			t.Helper()
			if err := core.Reload(func() (*config.Config, error) { return pushFile(t, dir, health), nil }); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		report, expect := reporter(t, core)
		time.Sleep(time.Second) // a report within a millisecond of the last one is delayed, and with it the ttl
		report(true)
		time.Sleep(29 * time.Second)
		reload("{ttl: 30, unhealthy: 1}")
		time.Sleep(time.Second - time.Millisecond)
		expect(true, "a ttl that went on over a reload, not over yet")
		time.Sleep(time.Millisecond)
		expect(false, "a ttl that went on over a reload")

		report(true)
		report(true)
		expect(true, "two reports")
		reload("{ttl: 10, unhealthy: 1}")
		expect(true, "another ttl")
		time.Sleep(10*time.Second - time.Millisecond)
		expect(true, "almost another ttl")
		time.Sleep(time.Millisecond)
		expect(false, "another ttl of silence")

		reload("{script: tcp_check 80, healthy: 1}")
		expect(true, "a script")
		if err := core.Services.Report(t.Context(), "web", false); control.KindOf(err) != control.Conflict {
			t.Errorf("reported to a script: %v", err)
		}
		reload("{ttl: 10, unhealthy: 1}")
		expect(true, "reports again")
		report(false)
		expect(false, "a failure")

		reload("")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := core.Services.Report(ctx, "web", true); control.KindOf(err) != control.NotFound {
			t.Errorf("reported to no check: %v", err)
		}
	})
}
