package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/testkit/sim"
)

// In these stories a single standby tests, and few of its tests fail.

// loseTest lets the next test fail.
func loseTest(c *sim.Cluster) {
	lost := make(chan struct{})
	c.World.SetWays(func(_, _ *sim.Host) sim.Way {
		c.World.SetWays(nil)
		close(lost)
		return sim.Rejected
	})
	<-lost
}

// One failed test stands for all clients of that second. Failures that change the state are not told twice.
func TestHistoryHasSingleFailure(t *testing.T) {
	oneActiveOf(t, 2, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		begin := time.Now()
		loseTest(c)
		time.Sleep(time.Minute)
		wantWords(t, historyOn(t, c.Hosts[1], sim.Service, begin).Short(), "perhaps an outage", "failed for a moment: access denied", "leaves out the single failures")

		loseTest(c)
		time.Sleep(10 * time.Second)
		blockAt(c, c.Hosts[0], sim.Refused)
		time.Sleep(8 * time.Second)
		c.World.SetWays(nil)
		time.Sleep(time.Minute)
		wantWords(t, historyOn(t, c.Hosts[1], sim.Service, begin).Short(), "was degraded", "!for a moment: connection refused")
		return c.Hosts[0]
	})
}

func TestWarningStaysUntilTestsAreQuiet(t *testing.T) {
	oneActiveOf(t, 2, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		for range 3 {
			loseTest(c)
			time.Sleep(10 * time.Second)
		}
		for range 3 {
			loseTest(c)
			c.Holds(25*time.Second, "the warning stays", hasState(t, active, availability.Up, "fails now and then"))
		}
		c.Within(7*time.Second, "it ends", hasState(t, active, availability.Up))
		return active
	})
}
