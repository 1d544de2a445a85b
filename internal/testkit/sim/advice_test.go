package sim_test

import (
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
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
		wantWords(t, whyText(t, c.Hosts[2]), "This began on another host", "!mrkmctl move", "!mrkmctl drain")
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
		wantWords(t, pastText(t, first, began), "releasing the service took 12 s on server-01")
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

// TestNameThatNeverWorked: its check is the cause of the outage, and its removal the end.
func TestNameThatNeverWorked(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 1)
		defer c.Stop()
		h := c.Hosts[0]
		whole := *h.File()
		publish := func(is bool) {
			h.Edit(func(cfg *config.Config) {
				if withAliases(cfg, false, false); is {
					cfg.Aliases, cfg.HealthChecks = append(cfg.Aliases, whole.Aliases[0]), whole.HealthChecks
				}
			})
		}
		h.Break()
		publish(false)
		h.Start()
		began := time.Now()
		for _, is := range []bool{true, false} {
			time.Sleep(30 * time.Second)
			publish(is)
			rereads["reload"](t, h)
		}
		time.Sleep(10 * time.Second)
		wantWords(t, historyOn(t, h, sim.Service, began).Text(), "the health check there failed: the service does not answer")
	})
}

// TestOneOutageOfAUnit: what its only tester has seen is no incident of its own.
func TestOneOutageOfAUnit(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[0]
		for _, with := range c.Hosts[:2] {
			with.SetClientCheck(goodCheck)
			rereads["reload"](t, with)
		}
		time.Sleep(time.Minute)
		began := time.Now()
		blockAt(c, h, sim.Refused)
		c.World.SetInside(func(*sim.Host) sim.Inside { return sim.Inside{Serves: true} })
		h.EditUnit("server", func(u *sim.Unit) { kill(u); u.StartTakes = 20 * time.Second })
		time.Sleep(10 * time.Second)
		c.Within(time.Minute, "the outage ends", func() string { return unless(stateOn(t, h) != availability.Down, "it lasts") })
		time.Sleep(500 * time.Millisecond)
		blockAt(c, nil, sim.Refused)
		time.Sleep(20 * time.Second)
		wantWords(t, historyOn(t, h, sim.Service, began).Short(), "1 outage", "!no outage is known")
		return h
	})
}
