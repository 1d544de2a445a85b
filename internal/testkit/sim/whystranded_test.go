package sim_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// TestShortLossOfQuorum: a voter is back before gossip finds the active host dead. The outage names it,
// whenever the daemon has looked at its problems.
func TestShortLossOfQuorum(t *testing.T) {
	for delay := range sweep(5) {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			oneActiveWith(t, func(c *sim.Cluster) { c.Exclusive() }, func(t *testing.T, c *sim.Cluster) *sim.Host {
				next := c.Hosts[1]
				time.Sleep(time.Duration(10+delay) * time.Second)
				began, plug := time.Now(), c.Hosts[2].Unplug()
				time.Sleep(2 * time.Second)
				c.Hosts[0].Kill()
				time.Sleep(9500 * time.Millisecond)
				plug()
				c.Within(time.Minute, "the takeover", func() string { return c.Acts(next) })
				time.Sleep(10 * time.Second)
				wantWords(t, historySince(t, next, began), "server-02 had no quorum, and no vote from server-01", "server-03.")
				return next
			})
		})
	}
}

// TestHeadlineWithoutTakeover: the outage has a length before gossip finds the active host dead.
func TestHeadlineWithoutTakeover(t *testing.T) {
	oneActiveWith(t, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		next.Break()
		c.Hosts[2].Break()
		time.Sleep(time.Minute)
		c.Hosts[0].Kill()
		time.Sleep(5 * time.Second)
		wantWords(t, next.Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now()), "DOWN for 5 s")
		next.Mend()
		c.Within(time.Minute, "the takeover", func() string { return c.Acts(next) })
		return next
	})
}

// TestOnlySoundHostIsAway: the units fail on two hosts. The outage says why the third one did not serve.
func TestOnlySoundHostIsAway(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		sound, began := c.Hosts[2], time.Now()
		heal := c.Net.Cut(func(from, to netip.Addr) bool { return (from == sound.Addr) != (to == sound.Addr) })
		for _, h := range c.Hosts[:2] {
			h.EditUnit("server", func(u *sim.Unit) { u.StartFails = "it has no directory" })
		}
		c.Hosts[0].EditUnit("server", kill)
		time.Sleep(30 * time.Second)
		heal()
		c.Within(time.Minute, "the takeover", func() string { return c.Acts(sound) })
		time.Sleep(10 * time.Second)
		wantWords(t, historySince(t, sound, began), "1 outage", "server-03 had no quorum")
		return sound
	})
}

// TestStandbyMissesVotersBriefly: it is cut off itself, so that casts no doubt on the service.
func TestStandbyMissesVotersBriefly(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) { c.Exclusive() }, func(t *testing.T, c *sim.Cluster) *sim.Host {
		standby, began := c.Hosts[1], time.Now()
		for range 5 { // each time in another second between two looks
			time.Sleep(time.Minute)
			heal := c.Net.Cut(func(from, to netip.Addr) bool { return (from == standby.Addr) != (to == standby.Addr) })
			time.Sleep(7 * time.Second)
			heal()
		}
		time.Sleep(time.Minute)
		wantWords(t, historySince(t, standby, began), "no outage", "Uptime: 100 %")
		return c.Hosts[0]
	})
}

// TestOnlySoundHostIsDrained: the units start on the others, and die. The outage names the drain, also after a repair.
func TestOnlySoundHostIsDrained(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		sound, last := c.Hosts[0], c.Hosts[2]
		order(t, sound, control.Order{Action: "drain"})
		time.Sleep(10 * time.Second)
		began := time.Now()
		for time.Since(began) < 20*time.Second {
			killRunningServers(c.Hosts)
			time.Sleep(130 * time.Millisecond)
		}
		becomesUp(t, c, 4*time.Second)
		time.Sleep(2 * time.Second)
		wantWords(t, historySince(t, last, began), "1 outage", "no failover to server-01", "it was drained")
		order(t, sound, control.Order{Action: "undrain"})
		return last
	})
}

// TestUndrainEndsCrashLoop: the outage names the drain also if its end has ended the outage.
func TestUndrainEndsCrashLoop(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		sound := c.Hosts[0]
		order(t, sound, control.Order{Action: "drain"})
		time.Sleep(10 * time.Second)
		began := time.Now()
		killOnOthers := func(length time.Duration) {
			for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(130 * time.Millisecond) {
				killRunningServers(c.Hosts[1:])
			}
		}
		killOnOthers(20 * time.Second)
		order(t, sound, control.Order{Action: "undrain"})
		killOnOthers(10 * time.Second)
		wantWords(t, historySince(t, sound, began), "1 outage", "no failover to server-01", "it was drained")
		return sound
	})
}
