package sim_test

import (
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// breakAllUnheard lets the check fail on all hosts, before the active one can hear that of the others.
func breakAllUnheard(t *testing.T, c *sim.Cluster) {
	t.Helper()
	c.Net.SetDelay(time.Second, time.Second)
	for _, h := range c.Hosts {
		h.Break()
	}
	time.Sleep(10 * time.Second)
	c.Net.SetDelay(time.Millisecond, time.Millisecond)
	if !slices.ContainsFunc(c.Hosts[0].Journal(), func(e journal.Entry) bool { return e.Cause.Is(cause.Unhealthy) }) {
		t.Fatal("the active host has not released the service")
	}
}

// TestWrongCheckKeepsVIP: clients lose the address only until the active host hears that the others fail, too.
func TestWrongCheckKeepsVIP(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		begin := time.Now()
		breakAllUnheard(t, c)
		if none, several, _ := c.World.VIPTimes(begin); none > 2500*time.Millisecond || several > 0 {
			t.Errorf("no host had the VIP for %v, several for %v", none, several)
		}
		if got := standingOn(t, c.Hosts[2]); got.State != availability.Down {
			t.Errorf("the service is %v", got.State)
		}
		c.Hosts[2].Mend()
		return c.Hosts[2]
	})
}

func TestNoHookRunsOnUnhealthyHost(t *testing.T) {
	oneActiveWith(t, attaches, func(t *testing.T, c *sim.Cluster) *sim.Host {
		breakAllUnheard(t, c)
		if slices.ContainsFunc(c.Hosts[0].Journal(), func(e journal.Entry) bool { return e.Cause.Is(cause.TakenBack) }) {
			t.Error("it has taken the service back")
		}
		c.Hosts[2].Mend()
		return c.Hosts[2]
	})
}
