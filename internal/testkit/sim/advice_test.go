package sim_test

import (
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// This file has outages in which the obvious cause, or the usual advice, is not the true one.

// TestOutageFollowsMove: a move that has not helped is not advised again.
func TestOutageFollowsMove(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.World.SetWays(func(_, _ *sim.Host) sim.Way { return sim.Refused })
		time.Sleep(noticed)
		wantWords(t, whyText(t, c.Hosts[2]), "To try another host: mrkmctl move")
		order(t, c.Hosts[0], control.Order{Action: control.Move, Alias: sim.Service, To: c.Hosts[1].Addr.String()})
		time.Sleep(2 * noticed)
		wantWords(t, whyText(t, c.Hosts[2]), "This outage began on another host", "!To try another host")
		return c.Hosts[1]
	})
}

// TestSlowStopIsTheReason: the target of a move leaves while the units stop. The history blames their stop, and not the move alone.
func TestSlowStopIsTheReason(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		began, first := time.Now(), c.Hosts[0]
		order(t, c.Hosts[2], control.Order{Action: control.Drain, Alias: sim.Service})
		first.EditUnit("server", func(u *sim.Unit) { u.StopTakes = 12 * time.Second })
		time.AfterFunc(3*time.Second, c.Hosts[1].Shutdown)
		order(t, first, control.Order{Action: control.Move, Alias: sim.Service, To: c.Hosts[1].Addr.String()})
		time.Sleep(20 * time.Second)
		wantWords(t, pastText(t, first, began), "releasing the service took 12 s on server-01", "no failover to server-01 for 1.0 s")
		return first
	})
}

// TestAddedUnitHasNotEnded: clients wait for its start, and nobody has stopped it.
func TestAddedUnitHasNotEnded(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[0]
		h.EditUnit("agent", func(u *sim.Unit) { u.StartTakes = 20 * time.Second })
		h.Edit(func(cfg *config.Config) { cfg.Duties[0].Units = slices.Insert(slices.Clone(sim.Units), 2, "agent") })
		rereads["reload"](t, h)
		time.Sleep(10 * time.Second)
		wantWords(t, whyText(t, h), "DOWN", "a reload has added it", "!It is started again")
		time.Sleep(20 * time.Second)
		return h
	})
}
