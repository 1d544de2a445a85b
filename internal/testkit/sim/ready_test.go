package sim_test

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

const isReady = "this host is ready"

// awaitReady is mrkmctl ready, with its progress.
func awaitReady(t *testing.T, h *sim.Host, limit time.Duration) string {
	t.Helper()
	var lines []string
	ctx := control.WithProgress(context.Background(), func(s control.Step) { lines = append(lines, s.Text) })
	steps, err := h.Core().Orders.Order(ctx, control.Order{Action: control.Ready, Seconds: limit.Seconds()})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range steps {
		lines = append(lines, s.Text)
	}
	return strings.Join(lines, "\n")
}

// TestRollingReboot: each server starts late. When a host is ready, the drain of the next one passes.
func TestRollingReboot(t *testing.T) {
	for _, setup := range []nightSetup{plainSetup, exclusiveSetup, unitsSetup, nameSetup} {
		bubble(t, func(t *testing.T) {
			n := newNight(t, setup, trio, false, 1)
			defer n.Stop()
			for _, h := range n.Hosts {
				if got := drainRefusals(t, h); got != "" {
					t.Fatalf("%s: %s: %s", setup.name, h.Addr, got)
				}
				h.Shutdown()
				h.Break()
				mending := time.AfterFunc(20*time.Second, h.Mend)
				h.Start()
				order(t, h, control.Order{Action: control.Undrain})
				wantWords(t, awaitReady(t, h, time.Minute), isReady)
				if mending.Stop() && setup.name != unitsSetup.name { // a standby runs no unit
					t.Fatalf("%s: %s is ready before its server", setup.name, h.Addr)
				}
				h.Mend()
			}
		})
	}
}

// TestNotReadyAtTheLimit: ready and doctor name the lack.
func TestNotReadyAtTheLimit(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		standby := c.Hosts[1]
		standby.Break()
		time.Sleep(20 * time.Second)
		wantWords(t, awaitReady(t, standby, 5*time.Second), "waiting: ", "NOT READY: the check of mysql-server fails on server-02")
		wantWords(t, diagnosis(t, standby).Text(), "This host is not ready")
		wantWords(t, awaitReady(t, c.Hosts[2], 5*time.Second), isReady)
		standby.Mend()
		return c.Hosts[0]
	})
}

// TestReadyAfterReload: the health outlasts a change of the check, and proves nothing about the new one.
func TestReadyAfterReload(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		standby := c.Hosts[1]
		wantWords(t, awaitReady(t, standby, time.Minute), isReady)
		standby.Edit(func(cfg *config.Config) {
			changed := cfg.HealthChecks[0]
			changed.Script, changed.Command = nil, config.Command{"/bin/other-check"}
			cfg.HealthChecks = []config.HealthCheck{changed}
		})
		standby.Break()
		if err := standby.Reload(); err != nil {
			t.Fatal(err)
		}
		wantWords(t, awaitReady(t, standby, 0), "NOT READY: ")
		standby.Mend()
		wantWords(t, awaitReady(t, standby, time.Minute), isReady)
		return c.Hosts[0]
	})
}

// TestReadyDespiteOthers: a freeze and a stopped voter are nothing that a host could mend. The voter keeps it from stopping.
func TestReadyDespiteOthers(t *testing.T) {
	oneActiveWith(t, withWitness, func(t *testing.T, c *sim.Cluster) *sim.Host {
		standby, toStop := c.Hosts[1], control.Order{Action: control.ReadyToStop, Seconds: 10}
		wantWords(t, order(t, standby, toStop), "can do without this host")
		c.Hosts[2].Shutdown()
		time.Sleep(20 * time.Second)
		wantWords(t, order(t, standby, toStop), "would have no quorum")
		order(t, standby, control.Order{Action: control.Freeze, Alias: sim.Service})
		wantWords(t, awaitReady(t, standby, 10*time.Second), isReady)
		return c.Hosts[0]
	})
}

// TestGatesAskListeners: the listener of a third host has fixed backends, and gets no answer from the second host.
func TestGatesAskListeners(t *testing.T) {
	withListener := func(c *sim.Cluster) {
		c.Hosts[2].Listeners = []doctor.Listener{{Name: "front", Backends: []doctor.Backend{
			{Address: netip.AddrPortFrom(c.Hosts[0].Addr, 80), Status: "up"},
			{Address: netip.AddrPortFrom(c.Hosts[1].Addr, 80), Status: "unhealthy", Error: "timed out", FailingFor: 3},
		}}}
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Aliases, cfg.HealthChecks, cfg.ActivityChecks = nil, nil, nil })
		}
	}
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		withListener(c)
		c.Start()
		defer c.Stop()
		time.Sleep(20 * time.Second)
		wantWords(t, awaitReady(t, c.Hosts[1], 5*time.Second), "NOT READY: the listener front on server-03 does not count on the backend")
		wantWords(t, awaitReady(t, c.Hosts[0], 5*time.Second), isReady)
		wantWords(t, drainRefusals(t, c.Hosts[0]), "without it, the listener front on server-03 would have no backend that is ready")
	})
}
