package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// promotes sets hooks that promote and demote the service of each host.
func promotes(c *sim.Cluster) {
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) {
			cfg.Duties[0].OnActivate, cfg.Duties[0].OnInactivate = config.Command{"promote"}, config.Command{"demote"}
		})
	}
}

// onlyPromoted returns what is wrong: the service is promoted on this host only.
func onlyPromoted(c *sim.Cluster, h *sim.Host) func() string {
	return func() string {
		if at := c.World.Promoted(); !slices.Equal(at, []netip.Addr{h.Addr}) {
			return fmt.Sprintf("it is promoted on %v", at)
		}
		return ""
	}
}

// TestDutyCrashedHostIsDemoted: a host was active when its daemon was killed, or the whole host. When it returns, its
// service is still promoted, and another host is active.
func TestDutyCrashedHostIsDemoted(t *testing.T) {
	for _, kill := range []func(*sim.Host){(*sim.Host).KillDaemon, (*sim.Host).Kill} {
		oneActiveWith(t, promotes, func(t *testing.T, c *sim.Cluster) *sim.Host {
			kill(c.Hosts[0])
			time.Sleep(8 * time.Second)
			if at := c.World.Promoted(); len(at) != 2 {
				t.Errorf("promoted on %v while the first host is down", at)
			}
			c.Hosts[0].Start()
			time.Sleep(300 * time.Millisecond)
			kill(c.Hosts[0]) // while on-inactivate runs
			c.Hosts[0].Start()
			c.Within(time.Second, "the first host is demoted", onlyPromoted(c, c.Hosts[1]))
			return c.Hosts[1]
		})
	}
}

// TestDutyNextWaitsForACrashedHost: the daemon of the active host is killed, and starts again before another host has taken
// over. That waits until the service is demoted.
func TestDutyNextWaitsForACrashedHost(t *testing.T) {
	oneActiveWith(t, promotes, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].Break() // so that the duty does not return to it
		c.Within(5*time.Second, "the next host takes over", func() string { return c.Acts(c.Hosts[1]) })
		c.World.ForgetMoves()
		c.Hosts[1].KillDaemon()
		time.Sleep(time.Second)
		c.Hosts[1].Break()
		c.Hosts[1].Start()
		c.Within(5*time.Second, "the last host takes over", func() string { return c.Acts(c.Hosts[2]) })
		if all := c.World.Moves(); len(all) != 2 || !strings.Contains(all[0], "10.0.0.2 inactive start") || !strings.Contains(all[1], "10.0.0.3 active") {
			t.Errorf("hooks ran:\n%s", moves(c))
		}
		return c.Hosts[2]
	})
}

// TestDutyFirstStart: each host runs on-inactivate once when it starts. A restart and a reload do not run it.
func TestDutyFirstStart(t *testing.T) {
	oneActiveWith(t, promotes, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for i, h := range c.Hosts {
			if up, down := count(c, h, "active"), count(c, h, "inactive"); down != 1 || up != choose(i == 0, 1, 0) {
				t.Errorf("%s was promoted %d times and demoted %d times", h.Addr, up, down)
			}
		}
		c.World.ForgetMoves()
		for _, h := range c.Hosts {
			h.Pause()
			time.Sleep(time.Second)
			h.Start()
			time.Sleep(5 * time.Second)
			if err := h.Reload(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		if all := c.World.Moves(); len(all) != 0 {
			t.Errorf("hooks ran at a restart or a reload:\n%s", moves(c))
		}
		return c.Hosts[0]
	})
}

func choose[T any](yes bool, a, b T) T {
	if yes {
		return a
	}
	return b
}

// TestDutyFailedStandbys: on-activate fails on both standbys, so they take turns without hurry. When it is repaired on one of
// them, that one takes over, although the first host is alive and its service is not.
func TestDutyFailedStandbys(t *testing.T) {
	oneActiveWith(t, promotes, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].FailHooks(true)
		c.Hosts[2].FailHooks(true)
		start := time.Now()
		c.Hosts[0].Break()
		time.Sleep(2 * time.Minute)
		tries := map[*sim.Host]int{}
		for _, h := range c.Hosts[1:] {
			if tries[h] = len(h.Logged(start, `msg="hook started" alias=mysql-server status=active`)); tries[h] < 6 || tries[h] > 20 {
				t.Errorf("%s tried %d times in two minutes", h.Addr, tries[h])
			}
		}
		c.Hosts[2].FailHooks(false)
		c.Within(40*time.Second, "the last host takes over", func() string { return c.Acts(c.Hosts[2]) })

		// The next one is repaired, too. It still counts as failed when the service of the last host dies.
		c.Hosts[1].FailHooks(false)
		answer, err := c.Hosts[0].Core().Past.Why(t.Context(), sim.Service)
		if want := "If server-03 died now, server-02 would try to take over after 3 s, although on-activate failed there at "; err != nil || !strings.Contains(answer.Text(time.Now()), want) {
			t.Errorf("%v, want %q:\n%s", err, want, answer.Text(time.Now()))
		}
		c.Hosts[2].Break()
		c.Within(4*time.Second, "the failed host takes over", func() string { return c.Acts(c.Hosts[1]) })
		return c.Hosts[1]
	})
}

// TestReloadDuringTheStart: a reload that comes while the daemon waits for its disk is carried out.
func TestReloadDuringTheStart(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[2]
		h.Shutdown()
		h.SlowDisk(500 * time.Millisecond)
		h.Start()
		h.Edit(func(cfg *config.Config) { cfg.Duties[0].TakeoverAfter = 4 * time.Second })
		if err := h.Reload(); err != nil {
			t.Errorf("the reload is lost: %v", err)
		}
		h.SlowDisk(0)
		return c.Hosts[0]
	})
}
