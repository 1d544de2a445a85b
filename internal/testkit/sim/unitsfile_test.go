package sim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/host/systemd"
	"murakumo/internal/testkit/sim"
)

// This file has the stories in which the file changes while units run.

// rereads are the ways in which a daemon comes to another file.
var rereads = map[string]func(*testing.T, *sim.Host){
	"reload": func(t *testing.T, h *sim.Host) {
		if err := h.Reload(); err != nil {
			t.Fatal(err)
		}
	},
	"restart": func(_ *testing.T, h *sim.Host) { h.Pause(); h.Start() },
	"crash":   func(_ *testing.T, h *sim.Host) { h.KillDaemon(); time.Sleep(2 * time.Second); h.Start() },
}

// busyFor makes the stops of the mount fail for some time.
func busyFor(h *sim.Host, d time.Duration) {
	h.EditUnit("mount", func(u *sim.Unit) { u.StopFails = "target is busy" })
	time.AfterFunc(d, func() { h.EditUnit("mount", func(u *sim.Unit) { u.StopFails = "" }) })
}

// addSecondService adds a second fenced service, on this host only.
func addSecondService(t *testing.T, h *sim.Host) {
	h.Edit(func(cfg *config.Config) {
		alias, duty := cfg.Aliases[0], cfg.Duties[0]
		alias.Name, duty.Name, duty.VIPs, duty.Units = "second", "second", nil, []string{"other"}
		cfg.Aliases, cfg.Duties = append(slices.Clone(cfg.Aliases), alias), append(slices.Clone(cfg.Duties), duty)
	})
	rereads["reload"](t, h)
	time.Sleep(30 * time.Second)
	h.EditUnit("other", func(u *sim.Unit) {
		if u.State != systemd.Running {
			t.Error("the second service has not started")
		}
	})
}

// TestFenceOfRemovedUnit: units that have left the list stop with the others, before the next host starts its own.
func TestFenceOfRemovedUnit(t *testing.T) {
	for way, reread := range rereads {
		for _, left := range [][]string{sim.Units[1:], nil} {
			t.Run(way, func(t *testing.T) {
				withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
					c.Hosts[0].Edit(func(cfg *config.Config) { cfg.Duties[0].Units, cfg.Duties[0].Fence = left, left != nil })
					reread(t, c.Hosts[0])
					time.Sleep(5 * time.Second)
					c.Hosts[0].Shutdown()
					time.Sleep(30 * time.Second)
					wantResets(t, c, 0, 0, 0)
					return c.Hosts[1]
				})
			})
		}
	}
}

// TestUnitsWithTypo: a new file that names a missing unit leaves the service alone. When that is corrected, the unit starts in its place.
func TestUnitsWithTypo(t *testing.T) {
	for _, way := range []string{"reload", "restart"} {
		t.Run(way, func(t *testing.T) {
			withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
				h := c.Hosts[0]
				h.EditUnit("typo", func(u *sim.Unit) { u.Missing, u.StartFails = "it is not installed", "it is not installed" })
				h.Edit(func(cfg *config.Config) { cfg.Duties[0].Units = []string{"disk", "new", "typo", "mount", "server"} })
				rereads[way](t, h)
				time.Sleep(time.Minute)
				wantStory(t, c)
				wantInWhy(t, c.Hosts[1], "has been active on server-01", "the unit typo of "+sim.Service+" cannot start on server-01")

				h.Edit(func(cfg *config.Config) { cfg.Duties[0].Units = []string{"disk", "mount", "new", "server"} })
				rereads[way](t, h)
				time.Sleep(10 * time.Second)
				wantStory(t, c, "1 stops server at the VIP, 1 starts new at the VIP, 1 starts server at the VIP")
				return h
			})
		})
	}
}

// TestUnitDiesAfterTypo: a new file has a typo in the place of a unit, which dies then. That is an outage, and the repair invents no death.
func TestUnitDiesAfterTypo(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[0]
		reload := func(last string) {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].Units = []string{"disk", "mount", last} })
			rereads["reload"](t, h)
			time.Sleep(10 * time.Second)
		}
		h.EditUnit("sever", func(u *sim.Unit) { u.Missing, u.StartFails = "it is not installed", "it is not installed" })
		time.Sleep(5 * time.Second)
		reload("sever")
		h.EditUnit("server", kill)
		began := time.Now()
		time.Sleep(20 * time.Second)
		wantInWhy(t, c.Hosts[1], "is DOWN", "the unit server of "+sim.Service+" is not active on server-01", "the file no longer has it")
		ended := time.Now()
		reload("server")
		wantWords(t, wantPeriod(t, c.Hosts[1], availability.Down, began, ended), "1 outage", "!a unit has ended: sever")
		return h
	})
}

// TestUnitsDiffer: a standby that would start fewer units, or none, is a problem while all works.
func TestUnitsDiffer(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for i, units := range [][]string{sim.Units[2:], nil} {
			c.Hosts[i+1].Edit(func(cfg *config.Config) { cfg.Duties[0].Units = units })
			rereads["reload"](t, c.Hosts[i+1])
		}
		time.Sleep(30 * time.Second)
		wantInWhy(t, c.Hosts[0], "units of "+sim.Service+" differs: 1 unit on server-02; 3 units on server-01; none on server-03")
		return c.Hosts[0]
	})
}

// TestFenceOfRemovedService: a file that lacks the service, or only its duty, stops the units, and resets nothing.
func TestFenceOfRemovedService(t *testing.T) {
	for way, reread := range rereads {
		for _, edit := range []func(*config.Config){withoutService, func(cfg *config.Config) { cfg.Duties = nil }} {
			t.Run(way, func(t *testing.T) {
				withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
					busyFor(c.Hosts[0], 3*time.Second)
					c.Hosts[0].Edit(edit)
					reread(t, c.Hosts[0])
					time.Sleep(time.Minute)
					if got := c.Hosts[0].RunningUnits(); got != nil {
						t.Errorf("%v still run", got)
					}
					wantResets(t, c, 0, 0, 0)
					c.Hosts[0].Shutdown() // others wait for an alias without a duty
					return c.Hosts[1]
				})
			})
		}
	}
}

// TestFenceOfServiceRemovedInStart: a reload removes the duty while its first unit starts. The later ones do not start.
func TestFenceOfServiceRemovedInStart(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[1]
		h.EditUnit("disk", func(u *sim.Unit) { u.StartTakes = 5 * time.Second })
		beginTakeover(c, h)
		h.Edit(func(cfg *config.Config) { cfg.Duties = nil })
		rereads["reload"](t, h)
		time.Sleep(time.Minute)
		h.Shutdown()
		wantResets(t, c, 0, 0, 0)
		return c.Hosts[2]
	})
}

// TestFenceOfTwoServices: the units of a removed service do not stop. Its host is reset, although it has the lease of another one.
func TestFenceOfTwoServices(t *testing.T) {
	for way, reread := range rereads {
		t.Run(way, func(t *testing.T) {
			withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
				h := c.Hosts[0]
				addSecondService(t, h)
				busyFor(h, 30*time.Second)
				h.Edit(func(cfg *config.Config) {
					cfg.Aliases, cfg.Duties, cfg.HealthChecks = cfg.Aliases[len(cfg.Aliases)-1:], cfg.Duties[1:], nil
				})
				reread(t, h)
				time.Sleep(time.Minute)
				wantResets(t, c, 1, 0, 0)
				return c.Hosts[1]
			})
		})
	}
}

// TestFenceStopFailsOnce: a mount is busy for a moment while the daemon stops.
func TestFenceStopFailsOnce(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		busyFor(c.Hosts[0], time.Second/2)
		c.Hosts[0].Shutdown()
		wantTakeover(t, c, start, time.Second/2, 4*time.Second)
		time.Sleep(30 * time.Second)
		wantResets(t, c, 0, 0, 0)
		return c.Hosts[1]
	})
}

// TestFenceAddedWithoutWatchdog: the active host goes on, and says that nothing fences it.
func TestFenceAddedWithoutWatchdog(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].EditWatchdog(func(w *sim.Watchdog) { w.Foreign = true })
		for _, h := range slices.Backward(c.Hosts) {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].Fence = true })
			rereads["restart"](t, h)
			time.Sleep(5 * time.Second)
		}
		wantStory(t, c)
		wantInWhy(t, c.Hosts[1], "run on server-01 without their fence", "another program has armed")
		if opened := c.Hosts[0].Watchdog().Opened; opened != 0 {
			t.Errorf("the watchdog of another program was opened %d times", opened)
		}
		c.Hosts[0].Shutdown()
		return c.Hosts[1]
	})
}

// TestRenameWithUnits: the new name would start the units beside the active host.
func TestRenameWithUnits(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) { c.WithUnits(false) }, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reloadAs := func(h *sim.Host, name string, units []string) error {
			h.Edit(func(cfg *config.Config) {
				cfg.Aliases[0].Name, cfg.HealthChecks[0].Name, cfg.Duties[0].Name = name, name, name
				cfg.Duties[0].Units = units
			})
			return h.Reload()
		}
		active, standby := c.Hosts[0], c.Hosts[1]
		for _, h := range []*sim.Host{standby, active} {
			if err := reloadAs(h, "db", sim.Units); err == nil || !strings.Contains(err.Error(), "cannot pass from mysql-server to db") {
				t.Errorf("the reload of %v: %v", h.Addr, err)
			}
		}
		c.Holds(20*time.Second, "the units run once", func() string { return runsOn(c, active) })
		for _, h := range []*sim.Host{standby, active} {
			if err := reloadAs(h, sim.Service, sim.Units); err != nil {
				t.Fatal(err)
			}
		}
		return active
	})
}
