package sim_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/lease"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// This file has watchdogs that never fire, the choice of the device, and its test.

func killWatchdog(h *sim.Host) { h.EditWatchdog(func(w *sim.Watchdog) { w.Dead = true }) }

func stopHangs(u *sim.Unit) { u.StopTakes = 24 * time.Hour }

// wantOwnResets checks how often the daemon of the first host has reset it, and that nothing else was reset.
func wantOwnResets(t *testing.T, c *sim.Cluster, want int) {
	t.Helper()
	wantResets(t, c, 0, 0, 0)
	for _, h := range c.Hosts {
		if got := h.Watchdog().OwnResets; got != want {
			t.Errorf("%v has reset itself %d times, want %d", h.Addr, got, want)
		}
		want = 0
	}
}

// TestOwnReset: the daemon resets its host before the next one starts the units, and only if they may run.
func TestOwnReset(t *testing.T) {
	for _, story := range []struct {
		name   string
		resets int
		happen func(*sim.Cluster, *sim.Host)
	}{
		{"a stop hangs", 1, func(c *sim.Cluster, h *sim.Host) {
			h.EditUnit("mount", stopHangs)
			cutOff(c)
		}},
		{"a stop ends at the last moment", 0, func(c *sim.Cluster, h *sim.Host) {
			h.EditUnit("mount", func(u *sim.Unit) { u.StopTakes = sim.WatchdogTimeout })
			cutOff(c)
		}},
		{"the daemon ends, and a stop fails", 1, func(_ *sim.Cluster, h *sim.Host) {
			h.EditUnit("mount", func(u *sim.Unit) { u.StopFails = "target is busy" })
			h.Shutdown()
		}},
		{"the daemon ends, and gives up waiting for a stop", 1, func(_ *sim.Cluster, h *sim.Host) {
			for _, name := range sim.Units {
				h.EditUnit(name, func(u *sim.Unit) { u.StopLimit = time.Second })
			}
			time.Sleep(5 * time.Second) // until the daemon knows that
			h.EditUnit("mount", stopHangs)
			h.Shutdown()
		}},
		{"the next daemon comes late", 1, func(c *sim.Cluster, h *sim.Host) {
			h.EditUnit("mount", stopHangs)
			cutOff(c)
			h.KillDaemon()
			time.Sleep(sim.WatchdogTimeout * 3 / 2)
			h.Start()
		}},
		{"the next daemon stops the units", 0, func(c *sim.Cluster, h *sim.Host) {
			cutOff(c)
			h.KillDaemon()
			time.Sleep(sim.WatchdogTimeout)
			h.Start()
		}},
	} {
		t.Run(story.name, func(t *testing.T) {
			withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
				killWatchdog(c.Hosts[0])
				time.Sleep(fenceWait) // so the first feeding is too old to count
				story.happen(c, c.Hosts[0])
				time.Sleep(fenceWait + 5*time.Second)
				wantOwnResets(t, c, story.resets)
				if c.Hosts[0].Running() {
					c.Hosts[0].Shutdown()
				}
				return c.Hosts[1]
			})
		})
	}
}

// TestOwnResetSparesLease: a host that has its lease is not reset, however long the watchdog was not fed.
func TestOwnResetSparesLease(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		killWatchdog(c.Hosts[0])
		c.Hosts[0].StallDuties(fenceWait)
		time.Sleep(fenceWait + time.Second)
		wantOwnResets(t, c, 0)
		return c.Hosts[0]
	})
}

// TestOtherWatchdog: a host changes its device only when the old one is disarmed, also across a restart.
func TestOtherWatchdog(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[0]
		for _, next := range []string{"/dev/watchdog1", "/dev/watchdog2"} {
			h.Pause()
			h.Edit(func(cfg *config.Config) { cfg.Watchdog = next })
			h.Start()
			time.Sleep(fenceWait)
			wantResets(t, c, 0, 0, 0)
			for _, to := range []string{"server-02", "server-01"} {
				if steps, err := h.Core().Orders.Order(t.Context(), control.Order{Action: control.Move, Alias: sim.Service, To: to}); err != nil {
					t.Fatal(steps, err)
				}
				time.Sleep(5 * time.Second)
			}
			if got := h.Watchdog().Device; got != next {
				t.Errorf("%s is armed, want %s", got, next)
			}
		}
		return h
	})
}

// testFence begins a test of the watchdog. The channel gets what the command prints at its end.
func testFence(ctx context.Context, h *sim.Host) <-chan string {
	printed, core := make(chan string, 1), h.Core()
	go func() { printed <- fmt.Sprint(core.Orders.Order(ctx, control.Order{Action: control.TestFence})) }()
	return printed
}

func wantIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in\n%s", part, text)
		}
	}
}

// wantTested checks what doctor says about the watchdog of the first host, and that this host is not drained.
func wantTested(t *testing.T, c *sim.Cluster, result string, more ...string) {
	t.Helper()
	time.Sleep(lease.Overdue(sim.WatchdogTimeout))
	d, err := c.Hosts[1].Core().Survey.Doctor(t.Context())
	if err != nil || strings.Contains(d.Text(), "drained") {
		t.Errorf("%v\n%s", err, d.Text())
	}
	wantIn(t, d.Text(), append(more, "server-01: "+c.Hosts[0].File().WatchdogDevice()+" "+result, "server-02: /dev/watchdog0 is not tested")...)
}

// TestFenceTestPasses: the service moves, the watchdog resets the host, and the result is for that device alone.
func TestFenceTestPasses(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[0]
		wantTested(t, c, "is not tested", "Nothing is wrong")
		testFence(t.Context(), h)
		time.Sleep(fenceWait)
		wantStory(t, c, stops(1), starts(2))
		wantResets(t, c, 1, 0, 0)
		h.Start()
		wantTested(t, c, "has reset the host in a test")
		h.Pause()
		h.Edit(func(cfg *config.Config) { cfg.Watchdog = "/dev/watchdog1" })
		h.Start()
		wantTested(t, c, "is not tested")
		return c.Hosts[1]
	})
}

// TestFenceTestFails: a watchdog that never fires is reported, also after a later boot. The daemon's own reset does not hide that.
func TestFenceTestFails(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[0]
		killWatchdog(h)
		wantIn(t, <-testFence(t.Context(), h), "THE WATCHDOG DOES NOT WORK", "It is disarmed again")
		if h.Watchdog().IsArmed() {
			t.Error("it is armed")
		}
		wantTested(t, c, "has FAILED", "the watchdog /dev/watchdog0 of server-01 does not work")
		wantOwnResets(t, c, 0)
		h.Kill()
		h.Start()
		wantTested(t, c, "has FAILED")
		return c.Hosts[1]
	})
}

// TestFenceTestIsInterrupted: only a reset at the right time proves the watchdog, and nothing leaves it armed.
func TestFenceTestIsInterrupted(t *testing.T) {
	const late = sim.WatchdogTimeout * 9 / 10
	for _, story := range []struct {
		name   string
		after  time.Duration
		result string
		happen func(c *sim.Cluster, h *sim.Host, ctrlC func())
	}{
		{"ctrl-c", late, "is not tested", func(_ *sim.Cluster, _ *sim.Host, ctrlC func()) { ctrlC() }},
		{"a crash of the daemon", late, "is not tested", func(_ *sim.Cluster, h *sim.Host, _ func()) { h.KillDaemon(); h.Start() }},
		{"a reboot", late, "is not tested", func(_ *sim.Cluster, h *sim.Host, _ func()) {
			h.Shutdown()
			h.Start()
			time.Sleep(time.Millisecond)
			h.Kill()
			h.Start()
		}},
		{"a power failure", time.Second, "is not proved", func(_ *sim.Cluster, h *sim.Host, _ func()) { h.Kill(); h.Start() }},
		{"the quorum needs the host", 0, "is not tested", func(c *sim.Cluster, _ *sim.Host, _ func()) {
			c.Hosts[2].Shutdown()
			time.Sleep(lease.Overdue(sim.WatchdogTimeout))
			c.Hosts[2].Start()
		}},
	} {
		t.Run(story.name, func(t *testing.T) {
			withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
				ctx, ctrlC := context.WithCancel(t.Context())
				defer ctrlC()
				armed := make(chan struct{})
				testFence(control.WithProgress(ctx, func(s control.Step) {
					if strings.Contains(s.Text, "resets this host") {
						close(armed)
					}
				}), c.Hosts[0])
				<-armed
				time.Sleep(story.after)
				story.happen(c, c.Hosts[0], ctrlC)
				wantTested(t, c, story.result)
				wantOwnResets(t, c, 0)
				return c.Hosts[1]
			})
		})
	}
}

// TestFenceTestRefuses: nothing moves in a container, or while the host is needed.
func TestFenceTestRefuses(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].EditWatchdog(func(w *sim.Watchdog) { w.Container = errors.New("the daemon runs in a container") })
		wantIn(t, <-testFence(t.Context(), c.Hosts[1]), "nothing was changed: the daemon runs in a container")
		c.Hosts[2].Shutdown()
		wantIn(t, <-testFence(t.Context(), c.Hosts[0]), "DO NOT STOP THIS HOST", "NOT TESTED")
		c.Hosts[2].Start()
		wantTested(t, c, "is not tested")
		wantStory(t, c)
		wantOwnResets(t, c, 0)
		return c.Hosts[0]
	})
}

// TestFenceTestKeepsDrain: the drain of an operator outlasts the test.
func TestFenceTestKeepsDrain(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[0]
		if steps, err := h.Core().Orders.Order(t.Context(), control.Order{Action: control.Drain, Reason: "new disks"}); err != nil {
			t.Fatal(steps, err)
		}
		testFence(t.Context(), h)
		time.Sleep(fenceWait)
		wantResets(t, c, 1, 0, 0)
		h.Start()
		time.Sleep(fenceWait)
		wantInWhy(t, c.Hosts[1], "is drained", "new disks")
		return c.Hosts[1]
	})
}
