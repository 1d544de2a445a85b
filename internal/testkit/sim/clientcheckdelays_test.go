package sim_test

import (
	"sync/atomic"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

// In these stories, testers reply late or not at all.

// TestSilentTesterDelaysNoVerdict: the outage ends with the results of the testers that reply.
func TestSilentTesterDelaysNoVerdict(t *testing.T) {
	for phase := time.Duration(0); phase < time.Second; phase += 300 * time.Millisecond {
		oneActiveOf(t, 4, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
			active := c.Hosts[0]
			wantTesters(t, c, 1, 2, 3)
			blockAt(c, active, sim.Refused)
			blocked := time.Now()
			time.Sleep(noticed)
			heal := c.Net.Cut(sim.Deaf(c.Hosts[3].Addr))
			time.Sleep(time.Second + phase)
			c.World.SetWays(nil)
			opened := time.Now()
			time.Sleep(3 * time.Second)
			heal()
			time.Sleep(noticed)
			wantPeriod(t, active, availability.Down, blocked, opened)
			return active
		})
	}
}

// TestSlowTesters: replies that take longer than a round still count as soon as they come.
func TestSlowTesters(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		wantTesters(t, c, 1, 2)
		c.Net.SetDelay(260*time.Millisecond, 260*time.Millisecond)
		blockAt(c, active, sim.Refused)
		blocked := time.Now()
		time.Sleep(10 * time.Second)
		c.World.SetWays(nil)
		opened := time.Now()
		time.Sleep(noticed)
		c.Net.SetDelay(time.Millisecond, time.Millisecond)
		wantPeriod(t, active, availability.Down, blocked, opened)
		return active
	})
}

// TestOutageBehindSlowLink: the active host replies too late for a look. Its facts are there for the next one, as for a scrape.
func TestOutageBehindSlowLink(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, standby := c.Hosts[0], c.Hosts[2]
		wantTesters(t, c, 1, 2)
		c.Net.SetDelay(300*time.Millisecond, 300*time.Millisecond)
		isUp, isDown := findsState(t, standby, availability.Up), findsState(t, standby, availability.Down)
		c.Within(3*time.Second, "up", isUp)
		c.Holds(20*time.Second, "up", isUp)
		blockAt(c, active, sim.Stalled)
		time.Sleep(time.Minute)
		c.Holds(20*time.Second, "down", isDown)
		c.World.SetWays(nil)
		c.Net.SetDelay(time.Millisecond, time.Millisecond)
		c.Within(noticed, "up", isUp)
		return active
	})
}

// TestLateRepliesOfTestersCount: each reply comes after the next poll, as behind the queue of a saturated link.
func TestLateRepliesOfTestersCount(t *testing.T) {
	for _, delay := range []time.Duration{750 * time.Millisecond, 2 * time.Second} {
		oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
			active := c.Hosts[0]
			wantTesters(t, c, 1, 2)
			for queue := time.Duration(0); queue <= delay; queue += 250 * time.Millisecond { // no heartbeat is missed
				c.Net.SetDelay(queue, queue)
				time.Sleep(time.Second)
			}
			isUp, isDown := findsState(t, active, availability.Up), findsState(t, active, availability.Down)
			c.Holds(5*time.Second, "up", isUp)
			blockAt(c, active, sim.Stalled)
			c.Within(5*time.Second+2*delay, "down", isDown)
			c.Holds(10*time.Second, "down", isDown)
			c.World.SetWays(nil)
			c.Net.SetDelay(time.Millisecond, time.Millisecond)
			c.Within(noticed, "up", isUp)
			return active
		})
	}
}

// TestSlowHostIsNotSilent: its replies come too late, as behind a saturated link, and its heartbeats arrive.
// No host takes over, and none knows what its clients get.
func TestSlowHostIsNotSilent(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, standby := c.Hosts[0], c.Hosts[2]
		wantTesters(t, c, 1, 2)
		c.Net.SetDelay(1050*time.Millisecond, 1050*time.Millisecond)
		isUnknown := findsState(t, standby, availability.Unknown)
		c.Within(8*time.Second, "unknown", isUnknown)
		c.Holds(30*time.Second, "unknown", isUnknown)
		wantWords(t, whyText(t, standby), "is active on server-01", "!DOWN", "!next to take over")
		c.Net.SetDelay(time.Millisecond, time.Millisecond)
		c.Within(noticed, "up", findsState(t, standby, availability.Up))
		return active
	})
}

// TestSomeTestsTimeOut: a test that hangs counts, although later ones have succeeded before its timeout.
func TestSomeTestsTimeOut(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		hiccup := func(length time.Duration) {
			blockAt(c, active, sim.Stalled)
			time.Sleep(length)
			c.World.SetWays(nil)
			time.Sleep(4 * time.Second)
		}
		hiccup(5 * time.Second)
		c.Holds(time.Second, "a finding has the error", hasState(t, active, availability.Up, "has failed within the last 30 s: reading the response"))
		c.Holds(25*time.Second, "one outage is over at once", hasRecovered(t, active))
		c.Holds(10*time.Second, "it is forgotten", hasState(t, active, availability.Up))
		hiccup(time.Second)
		hiccup(3 * time.Second)
		c.Within(time.Second, "two are a warning", hasState(t, active, availability.Up, "fails now and then"))
		return active
	})
}

// TestOneOfThreeBackendsFails: ten clients and two testers a second are a multiple of the backends of a round robin.
// At a fixed beat, each tester would get the same one each time.
func TestOneOfThreeBackendsFails(t *testing.T) {
	for broken := range 3 {
		oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
			var tests atomic.Int64
			began := time.Now()
			c.World.SetWays(func(_, _ *sim.Host) sim.Way {
				clients := time.Since(began) / (100 * time.Millisecond)
				if (int(clients)+int(tests.Add(1)))%3 == broken {
					return sim.Rejected
				}
				return sim.Open
			})
			c.Within(noticed, "the verdict is not OK", func() string {
				if v := c.Hosts[0].Core().Survey.Assess(t.Context()).Verdict(); v.Level == doctor.LevelOK {
					return v.Text
				}
				return ""
			})
			return c.Hosts[0]
		})
	}
}
