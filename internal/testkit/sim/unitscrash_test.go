package sim_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// This file has the stories in which a daemon or a host ends in the middle of a change of units.

// beginTakeover makes the first host fail, and returns when the next one has begun to start its units.
func beginTakeover(c *sim.Cluster, h *sim.Host) {
	c.Hosts[0].Break()
	c.Within(time.Minute, "the takeover begins", func() string {
		if len(h.RunningUnits()) == 0 {
			return "no unit runs"
		}
		return ""
	})
}

// crashInTakeover kills a daemon at that time, when its slow disk has nothing of the takeover yet.
func crashInTakeover(c *sim.Cluster, h *sim.Host) {
	h.SlowDisk(time.Second)
	beginTakeover(c, h)
	time.Sleep(time.Second / 2)
	h.KillDaemon()
	h.SlowDisk(0)
	time.Sleep(2 * time.Second)
}

// TestFenceCrashInTakeover: the next daemon knows the watchdog as its own, and disarms it when the units are stopped.
func TestFenceCrashInTakeover(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[1]
		crashInTakeover(c, h)
		h.Start()
		time.Sleep(time.Minute)
		wantResets(t, c, 0, 0, 0)
		h.Shutdown()
		return c.Hosts[2]
	})
}

// TestFenceCrashInSecondTakeover: the stop of one service does not disarm the watchdog that another one still needs.
func TestFenceCrashInSecondTakeover(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[1]
		addSecondService(t, h)
		h.EditUnit("mount", func(u *sim.Unit) { u.StopFails = "target is busy" })
		crashInTakeover(c, h)
		c.Net.Cut(sim.Partition([]netip.Addr{h.Addr}, []netip.Addr{c.Hosts[0].Addr, c.Hosts[2].Addr}))
		h.Start()
		time.Sleep(90 * time.Second)
		wantResets(t, c, 0, 1, 0)
		return c.Hosts[2]
	})
}

// TestFenceMoveWithReset: a move on a third host reports a failed stop, although its host is dead by the end of the move.
func TestFenceMoveWithReset(t *testing.T) {
	withUnits(t, true, func(t *testing.T, c *sim.Cluster) *sim.Host {
		busyFor(c.Hosts[0], time.Minute)
		steps, err := c.Hosts[2].Core().Orders.Order(t.Context(), control.Order{Action: "move", Alias: sim.Service, To: c.Hosts[1].Addr.String()})
		if err != nil {
			t.Fatal(err)
		}
		if last := steps[len(steps)-1]; !last.Failed || !strings.Contains(last.Text, "target is busy") {
			t.Errorf("the move does not report the failed stop: %+v", steps)
		}
		wantResets(t, c, 1, 0, 0)
		return c.Hosts[1]
	})
}
