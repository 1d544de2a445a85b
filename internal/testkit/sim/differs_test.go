package sim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// reloadWith changes the file of a host, and waits until the others know that.
func reloadWith(t *testing.T, h *sim.Host, edit func(*config.Config)) {
	t.Helper()
	h.Edit(edit)
	if err := h.Reload(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(6 * time.Second)
}

// passes gives an order for a whole host, which must not fail.
func passes(t *testing.T, h *sim.Host, action control.Action) {
	t.Helper()
	steps, err := h.Core().Orders.Order(t.Context(), control.Order{Action: action})
	if err != nil || slices.ContainsFunc(steps, func(s control.Step) bool { return s.Failed }) {
		t.Fatalf("%s on %s: %+v, %v", action, h.Addr, steps, err)
	}
}

func otherCheck(cfg *config.Config) {
	cfg.HealthChecks = slices.Clone(cfg.HealthChecks)
	cfg.HealthChecks[0].Command = config.Command{"check", "another port"}
}

// TestDifferingHostGoesLast: the secondary has another check, so the backup takes over. When that dies, too, the secondary serves.
func TestDifferingHostGoesLast(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reloadWith(t, c.Hosts[1], otherCheck)
		wantProblem(t, c.Hosts[2], problem.DutyDiffers.Row, 1)
		c.Hosts[0].Kill()
		c.Within(10*time.Second, "the host that agrees takes over", func() string { return c.Acts(c.Hosts[2]) })
		c.Hosts[2].Kill()
		c.Within(20*time.Second, "the last host takes over", func() string { return c.Acts(c.Hosts[1]) })
		return c.Hosts[1]
	})
}

func TestMayDiffer(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reloadWith(t, c.Hosts[1], func(cfg *config.Config) {
			otherCheck(cfg)
			cfg.MayDiffer = map[string][]string{sim.Service: {"check"}}
		})
		wantProblem(t, c.Hosts[2], problem.DutyDiffers.Row, 0)
		c.Hosts[0].Kill()
		c.Within(10*time.Second, "the secondary takes over", func() string { return c.Acts(c.Hosts[1]) })
		return c.Hosts[1]
	})
}

func TestMoveToDifferingHostNeedsForce(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reloadWith(t, c.Hosts[1], otherCheck)
		if _, err := move(t, c, c.Hosts[1]); err == nil || !strings.Contains(err.Error(), "They differ in: check") {
			t.Errorf("without --force: %v", err)
		}
		forced := control.Order{Action: control.Move, Alias: sim.Service, To: c.Hosts[1].Addr.String(), Force: true}
		if steps, err := c.Hosts[2].Core().Orders.Order(t.Context(), forced); err != nil || steps[0].Failed {
			t.Errorf("with --force: %+v, %v", steps, err)
		}
		return c.Hosts[1]
	})
}

// TestChangeHostByHost: the standbys have the new check first. The master can be drained, and preempt leads back only when it agrees.
func TestChangeHostByHost(t *testing.T) {
	preempt := func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].Preempt = 5 * time.Second })
		}
	}
	oneActiveWith(t, preempt, func(t *testing.T, c *sim.Cluster) *sim.Host {
		master, secondary := c.Hosts[0], c.Hosts[1]
		reloadWith(t, secondary, otherCheck)
		passes(t, secondary, control.Ready)
		passes(t, c.Hosts[2], control.ReadyToStop)
		reloadWith(t, c.Hosts[2], otherCheck)
		passes(t, master, control.ReadyToStop)
		c.Holds(15*time.Second, "the difference moves nothing", func() string { return c.Acts(master) })
		passes(t, master, control.Drain)
		c.Hosts[2].Shutdown() // so the master is the only standby
		passes(t, master, control.Undrain)
		time.Sleep(2 * time.Second)
		c.Holds(30*time.Second, "preempt leads to no host that differs", func() string { return c.Acts(secondary) })
		wantWords(t, whyText(t, secondary), "has a better priority, but its file differs", "!takes over again", "!To move it")
		reloadWith(t, master, otherCheck)
		c.Within(15*time.Second, "preempt leads to it when it agrees", func() string { return c.Acts(master) })
		return master
	})
}
