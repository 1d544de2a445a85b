package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// This file has the stories of units that are paused.

func pauseUnits(t *testing.T, c *sim.Cluster) {
	t.Helper()
	wantWords(t, order(t, c.Hosts[2], control.Order{Action: control.Pause, Alias: sim.Service}), "no daemon starts or restarts a unit")
}

func resumeUnits(t *testing.T, c *sim.Cluster) {
	t.Helper()
	wantWords(t, order(t, c.Hosts[1], control.Order{Action: control.Resume, Alias: sim.Service}), "again on")
	time.Sleep(10 * time.Second)
}

// TestPausedUnits stay as the operator leaves them, with lease and fence, also over a restart of the daemon.
func TestPausedUnits(t *testing.T) {
	withUnitCheck(t, func(t *testing.T, c *sim.Cluster, h *sim.Host) *sim.Host {
		pauseUnits(t, c)
		h.SetAnswer(sim.Hangs)
		time.Sleep(15 * time.Second)
		wantInWhy(t, c.Hosts[2], "unit-check", "mrkmctl resume")
		h.SetAnswer(sim.Serves)
		h.EditUnit("server", kill)
		time.Sleep(5 * time.Second)
		h.Pause()
		h.Start()
		time.Sleep(30 * time.Second)
		wantWords(t, order(t, c.Hosts[1], control.Order{Action: control.Move, Alias: sim.Service}), "is paused")
		wantWords(t, order(t, h, control.Order{Action: control.Drain}), "is paused")
		wantState(t, c, availability.Down)
		wantStory(t, c)
		if !h.Watchdog().IsArmed() {
			t.Error("the pause has ended the fence")
		}
		resumeUnits(t, c)
		wantStory(t, c, "1 starts server at the VIP")
		wantState(t, c, availability.Up)
		return h
	})
}

// TestPauseAndLostLease: the units stop, and no host starts them until the pause ends.
func TestPauseAndLostLease(t *testing.T) {
	withUnitCheck(t, func(t *testing.T, c *sim.Cluster, h *sim.Host) *sim.Host {
		pauseUnits(t, c)
		heal := cutOff(c)
		time.Sleep(40 * time.Second)
		wantStory(t, c, stops(1))
		heal()
		time.Sleep(20 * time.Second)
		wantStory(t, c)
		wantInWhy(t, c.Hosts[2], "mrkmctl resume")
		resumeUnits(t, c)
		wantStory(t, c, starts(1))
		return h
	})
}

// TestPauseWhileStartFails: the attempts end, and do not count when the operator has repaired the unit.
func TestPauseWhileStartFails(t *testing.T) {
	withUnitCheck(t, func(t *testing.T, c *sim.Cluster, h *sim.Host) *sim.Host {
		h.EditUnit("server", func(u *sim.Unit) {
			kill(u)
			u.StartFails = "ExecStart exited with status 1"
		})
		time.Sleep(1500 * time.Millisecond)
		pauseUnits(t, c)
		c.UnitStory()
		time.Sleep(30 * time.Second)
		wantStory(t, c)
		h.EditUnit("server", func(u *sim.Unit) { u.StartFails = "" })
		resumeUnits(t, c)
		wantStory(t, c, "1 starts server at the VIP")
		return h
	})
}

// TestUnitOnlyGroups is a warning, and the service runs on.
func TestUnitOnlyGroups(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].EditUnit("server", func(u *sim.Unit) { u.Parts = "server@main.service" })
		time.Sleep(5 * time.Second)
		wantProblem(t, c.Hosts[2], problem.UnitOnlyGroups.Row, 1)
		wantInWhy(t, c.Hosts[2], "server@main.service")
		wantStory(t, c)
		return c.Hosts[0]
	})
}
