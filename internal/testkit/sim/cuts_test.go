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
		wantWords(t, historyOn(t, active, "all", since).Text(), "server-01 and server-02 had no response from server-03 for 4.")
		return active
	})
}

// TestLateNewsOfTakeover: a host that was unplugged hears of the takeover only when it is back. Alone, it cannot date that.
func TestLateNewsOfTakeover(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		former := c.Hosts[0]
		plug := former.Unplug()
		time.Sleep(8 * time.Second)
		plug()
		time.Sleep(30 * time.Second)
		defer former.Unplug()()
		time.Sleep(5 * time.Second)
		wantWords(t, whyText(t, former), "was down for up to 8.")
		return c.Hosts[1]
	})
}
