package sim_test

import (
	"regexp"
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// TestActiveDiesWhileStandbyStarts: the daemon of the next host was killed, or is upgraded. When it is back, it has never heard the host that is dead now.
func TestActiveDiesWhileStandbyStarts(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].KillDaemon()
		time.Sleep(2 * time.Second)
		c.Hosts[0].Kill()
		c.Hosts[1].Start()
		c.Within(7*time.Second, "it takes over", func() string { return c.Acts(c.Hosts[1]) })
		return c.Hosts[1]
	})
}

// TestActiveDiesWhileStandbyRestarts: the next daemon of the standby never hears the active host, and the others wait for that
// standby. It knows from its last run that this host sends heartbeats, so it does not wait until gossip finds it dead.
func TestActiveDiesWhileStandbyRestarts(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].Core().Keep()
		c.Hosts[1].Shutdown()
		c.Hosts[0].Kill()
		c.Hosts[1].Start()
		c.Within(7*time.Second, "it takes over", func() string { return c.Acts(c.Hosts[1]) })
		time.Sleep(20 * time.Second)
		answer, err := c.Hosts[1].Core().Why(t.Context(), sim.Service)
		if text := answer.Text(time.Now()); err != nil || !regexp.MustCompile(`was down for (5\.[5-9]|6\.\d) s`).MatchString(text) {
			t.Errorf("%v, want all of the outage in\n%s", err, text)
		}
		return c.Hosts[1]
	})
}
