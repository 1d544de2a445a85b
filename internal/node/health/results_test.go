package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/core/failover"
)

// TestFullForLong: a server that accepts no further connection lives. But its clients do not wait for ever.
func TestFullForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var result error
		c, h := new(Checks), new(healthCheck)
		c.Probe = func(config.HealthCheck) check.Probe { return func(context.Context) error { return result } }
		probe := c.probe(h, config.HealthCheck{})
		for i, step := range []struct {
			after  time.Duration
			result error
			want   string
		}{
			{0, check.ErrUnknown, "unknown"},
			{59 * time.Second, nil, "good"},
			{time.Second, check.ErrUnknown, "unknown"},
			{59 * time.Second, check.ErrUnknown, "unknown"},
			{time.Second, check.ErrUnknown, "bad"},
			{time.Second, check.ErrUnknown, "bad"},
		} {
			time.Sleep(step.after)
			result = step.result
			_, unknown := errors.AsType[failover.Unknown](probe(t.Context()))
			if got := h.last.Load().Result; got != step.want || unknown != (step.want == "unknown") {
				t.Errorf("step %d: %s, unknown for the driver: %t; want %s", i, got, unknown, step.want)
			}
		}
	})
}

// TestOnlyTryHasAnswers: the results that are published lack what a server has sent.
func TestOnlyTryHasAnswers(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "customer-4711") }))
	defer server.Close()
	script, err := expr.Parse(fmt.Sprintf("http_match '/', 'fine', %d", server.Listener.Addr().(*net.TCPAddr).Port))
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.HealthCheck{Name: "web", Script: script, Rule: failover.HealthRule{Timeout: time.Minute}}
	c, h := new(Checks), new(healthCheck)
	c.Probe = func(h config.HealthCheck) check.Probe { return check.Compile(h.Script) }
	h.cfg.Store(&cfg)
	c.Add("web", h)
	published := c.probe(h, cfg)(t.Context())
	if tried, err := c.Try(t.Context(), "web"); err != nil || !strings.Contains(tried.Error, "customer-4711") {
		t.Errorf("mrkmctl check gets %+v, %v", tried, err)
	}
	if got := fmt.Sprint(published, c.Last("web")); !strings.Contains(got, "no match") || strings.Contains(got, "customer") {
		t.Errorf("published: %s", got)
	}
}

// A failure that an application reports begins with that report, and not with the one before.
func TestReportedFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &healthCheck{}
		probe := new(Checks).probe(h, config.HealthCheck{TTL: time.Hour})
		start := time.Now()
		for _, success := range []bool{true, false, false} {
			time.Sleep(20 * time.Second)
			go h.push.Load().Report(t.Context(), success)
			if err := probe(t.Context()); (err == nil) != success {
				t.Fatal(err)
			}
		}
		if got := h.good.Load().Sub(start); got != 40*time.Second {
			t.Errorf("it has worked for %v", got)
		}
	})
}

// A service that a file takes out has worked until its host became unhealthy, and no longer.
func TestTakenOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := new(Checks), new(healthCheck)
		c.Probe = func(config.HealthCheck) check.Probe { return func(context.Context) error { return check.ErrTakenOut } }
		probe, start := c.probe(h, config.HealthCheck{}), time.Now()
		for _, isUnhealthy := range []bool{false, false, true} {
			time.Sleep(time.Second)
			h.isUnhealthy.Store(isUnhealthy)
			if probe(t.Context()) == nil {
				t.Fatal("the check has passed")
			}
		}
		if got := h.good.Load().Sub(start); got != 2*time.Second {
			t.Errorf("it has worked for %v", got)
		}
	})
}
