package sim_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/sim"
)

// TestFirstStart: all hosts start for the first time. Only the master becomes active and runs a hook,
// which puts the address in place.
func TestFirstStart(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 4)
		defer c.Stop()
		for _, h := range c.Hosts {
			h.Start() // together
		}
		c.Within(10*time.Second, "the master has the address", func() string { return c.Settled(c.Hosts[0]) })
		c.Holds(time.Minute, "and keeps it", func() string { return c.Settled(c.Hosts[0]) })
		if all := c.World.Moves(); len(all) != 1 {
			t.Errorf("%d hooks, want one:\n%s", len(all), moves(c))
		}
	})
}

// TestFirstStartOfTwoMasters: two hosts are configured as master of one address. Only one becomes active.
// The other takes over when the first stops.
func TestFirstStartOfTwoMasters(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 2)
		defer c.Stop()
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Aliases[0].Priority = catalog.Master })
			h.Start()
		}
		time.Sleep(time.Minute)
		if all := c.World.Moves(); len(all) != 1 || c.World.Holder() != c.Hosts[0].Addr {
			t.Errorf("the address is at %v, want one hook:\n%s", c.World.Holder(), moves(c))
		}
		c.Hosts[0].Shutdown()
		time.Sleep(2 * time.Second)
		if c.World.Holder() != c.Hosts[1].Addr {
			t.Errorf("the address is at %v after the first master has stopped:\n%s", c.World.Holder(), moves(c))
		}
	})
}

// TestFirstStartAsBefore: with init-status: active, the master runs no hook, because it expects the
// address to be in place. Older versions did so by default.
func TestFirstStartAsBefore(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 2)
		defer c.Stop()
		c.Hosts[0].Edit(func(cfg *config.Config) { cfg.ActivityChecks[0].Rule.Init = catalog.DutyActive })
		c.Start()
		time.Sleep(time.Minute)
		if all := c.World.Moves(); len(all) != 0 {
			t.Errorf("hooks ran:\n%s", moves(c))
		}
	})
}

// TestRebootOfAll: all hosts lose power, and the address is gone. After the start, one hook brings it
// back.
func TestRebootOfAll(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		defer c.Stop()
		c.Start()
		c.Within(20*time.Second, "the master has the address", func() string { return c.Settled(c.Hosts[0]) })
		for _, h := range c.Hosts {
			h.Kill()
		}
		c.World.Reboot()
		c.Start()
		c.Within(20*time.Second, "the master has it again", func() string { return c.Settled(c.Hosts[0]) })
		if all := c.World.Moves(); len(all) != 1 {
			t.Errorf("%d hooks, want one:\n%s", len(all), moves(c))
		}
	})
}

// TestHookFailsInTheOlderForm: a notice reports that the hook of the master failed.
func TestHookFailsInTheOlderForm(t *testing.T) {
	posts := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		posts <- string(body)
	}))
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 2)
		defer c.Stop()
		c.Hosts[0].Edit(func(cfg *config.Config) {
			cfg.Notification = &config.Notification{Webhooks: []config.Webhook{{URL: server.URL, Timeout: time.Minute}}}
		})
		c.Hosts[0].HangHooks()
		c.Start()
		time.Sleep(time.Minute)
	})
	server.Close()
	close(posts)
	var failures []string
	for p := range posts {
		if strings.Contains(p, `"kind":"hook"`) {
			failures = append(failures, p)
		}
	}
	if want := "server-01 should take over mysql-server, but on-activate failed: "; len(failures) != 1 || !strings.Contains(failures[0], want) {
		t.Errorf("notices of failures: %q, want one with %q", failures, want)
	}
}
