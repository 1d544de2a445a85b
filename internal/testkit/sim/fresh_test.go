package sim_test

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/report/doctor"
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
		answer, err := c.Hosts[1].Core().Past.Why(t.Context(), sim.Service)
		if text := answer.Text(time.Now()); err != nil || !regexp.MustCompile(`was down for (5\.[5-9]|6\.\d) s`).MatchString(text) {
			t.Errorf("%v, want all of the outage in\n%s", err, text)
		}
		return c.Hosts[1]
	})
}

// TestReturnIsNoFirewall: a host that is heard again has not heard the others yet. That is no cut in one direction.
func TestReturnIsNoFirewall(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(10 * time.Second)
		standby, others := []netip.Addr{c.Hosts[2].Addr}, []netip.Addr{c.Hosts[0].Addr, c.Hosts[1].Addr}
		heal := c.Net.Block(sim.Partition(standby, others))
		time.Sleep(5 * time.Second)
		defer c.Net.Block(sim.Deaf(c.Hosts[2].Addr))()
		heal()
		hasCut := func() bool {
			return slices.ContainsFunc(c.Hosts[0].Core().Survey.Problems(t.Context()), func(f doctor.Finding) bool { return strings.Contains(f.Text, "do not arrive") })
		}
		if time.Sleep(500 * time.Millisecond); hasCut() {
			t.Error("a cut is reported at once")
		}
		if time.Sleep(3 * time.Second); !hasCut() {
			t.Error("a cut that lasts is not reported")
		}
		return c.Hosts[0]
	})
}

// TestMuteStandby: a host that no other one hears is sent to its own firewall, too.
func TestMuteStandby(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(10 * time.Second)
		defer c.Net.Cut(sim.Mute(c.Hosts[2].Addr))()
		time.Sleep(8 * time.Second)
		wantWords(t, whyText(t, c.Hosts[2]), "packets from server-03 to server-01, server-02 do not arrive", "outbound in the firewall of server-03")
		return c.Hosts[0]
	})
}

// TestRestartBesideCutLink: two hosts have not heard each other for long, and only the third one connects them. A restart of the
// standby among them moves nothing.
func TestRestartBesideCutLink(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		standby, active := c.Hosts[1], c.Hosts[0]
		defer c.Net.Cut(sim.Partition([]netip.Addr{standby.Addr}, []netip.Addr{active.Addr}))()
		time.Sleep(30 * time.Second)
		restarted := time.Now()
		standby.Core().Keep()
		standby.Shutdown()
		standby.Start()
		time.Sleep(30 * time.Second)
		wantTimes(t, c, restarted, 0, 0, 0)
		return active
	})
}
