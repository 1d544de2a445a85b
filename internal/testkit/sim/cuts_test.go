package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// TestShortCutIsInHistory: a host is cut off for less time than gossip needs to find it dead.
func TestShortCutIsInHistory(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, since := c.Hosts[0], time.Now()
		heal := c.Net.Cut(sim.Mute(c.Hosts[2].Addr))
		time.Sleep(4 * time.Second)
		heal()
		time.Sleep(20 * time.Second)
		wantWords(t, historyOn(t, active, "all", since).Text(), "no outage", "the daemon on server-03 ran on, but")
		return active
	})
}
