package sim_test

import (
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/sim"
)

// In these stories some tests fail, and others succeed.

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
		wantWords(t, historyOn(t, c.Hosts[1], sim.Service, begin).Short(), "perhaps an outage", "access denied")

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

// answerInTurn lets the tests of each host get a wrong answer where a repeated pattern has an x.
func answerInTurn(c *sim.Cluster, pattern string) {
	var mu sync.Mutex
	tests := map[*sim.Host]int{}
	c.World.SetWays(func(from, _ *sim.Host) sim.Way {
		mu.Lock()
		defer mu.Unlock()
		turn := tests[from] % len(pattern)
		tests[from]++
		if pattern[turn] == 'x' {
			return sim.Rejected
		}
		return sim.Open
	})
}

// wantOutages checks the lengths of all outages since a time, each to two intervals.
func wantOutages(t *testing.T, h *sim.Host, since time.Time, times int, seconds float64) {
	t.Helper()
	past := historyOn(t, h, sim.Service, since)
	outages := slices.DeleteFunc(slices.Clone(past.Incidents), func(in why.Incident) bool { return in.Out == 0 })
	if len(outages) != times || slices.ContainsFunc(outages, func(in why.Incident) bool { return math.Abs(in.Out-seconds) > 2 }) {
		t.Errorf("want %d outages of %v s in\n%s", times, seconds, past.Text())
	}
}

// One of two backends answers with an error. Now and then both testers get it three times in a row, which is no outage once they
// know that it fails now and then. A real one soon after that has its whole length.
func TestHalfOfRequestsFail(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		begin := time.Now()
		answerInTurn(c, "x..xx.xxx...")
		time.Sleep(2 * time.Minute)
		wantWords(t, historyOn(t, c.Hosts[1], sim.Service, begin).Text(), "fails now and then", "was degraded")
		wantWords(t, historyOn(t, c.Hosts[1], sim.Service, begin.Add(availability.GlitchWindow)).Text(), "was degraded", "!was down")

		blockAt(c, c.Hosts[0], sim.Rejected)
		time.Sleep(20 * time.Second)
		c.World.SetWays(nil)
		time.Sleep(2 * time.Minute)
		if past := historyOn(t, c.Hosts[1], sim.Service, begin); !slices.ContainsFunc(past.Incidents, func(in why.Incident) bool { return in.Out > 18 && in.Out < 25 }) {
			t.Errorf("no outage of 20 s in\n%s", past.Text())
		}
		return c.Hosts[0]
	})
}

// Short outages that follow each other are no chance: no test has succeeded during one.
func TestRepeatedOutagesAreNoChance(t *testing.T) {
	for _, way := range []sim.Way{sim.Rejected, sim.Refused} {
		oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
			begin := time.Now()
			for range 6 {
				blockAt(c, c.Hosts[0], way)
				time.Sleep(3500 * time.Millisecond)
				c.World.SetWays(nil)
				time.Sleep(7 * time.Second)
			}
			time.Sleep(2 * time.Minute)
			wantOutages(t, c.Hosts[1], begin, 6, 3.5)
			return c.Hosts[0]
		})
	}
}

// Two testers get wrong answers, and the third one is served until it stops. The outage does not reach back into that time.
func TestOutageAfterDisagreement(t *testing.T) {
	oneActiveOf(t, 4, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		begin, served := time.Now(), c.Hosts[3]
		c.World.SetWays(func(from, _ *sim.Host) sim.Way {
			if from == served {
				return sim.Open
			}
			return sim.Rejected
		})
		time.Sleep(20 * time.Second)
		served.Shutdown()
		time.Sleep(6 * time.Second)
		c.World.SetWays(nil)
		served.Start()
		time.Sleep(2 * time.Minute)
		wantOutages(t, c.Hosts[1], begin, 1, 6)
		return c.Hosts[0]
	})
}
