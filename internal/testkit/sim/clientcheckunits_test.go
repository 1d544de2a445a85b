package sim_test

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/testkit/sim"
)

// In these stories, the units of the second host run at the virtual IP, before its takeover has ended.

// unfinishedTakeover stops the first host, so that only the second one can take over. It returns when that one has the virtual IP.
func unfinishedTakeover(t *testing.T, c *sim.Cluster) time.Time {
	t.Helper()
	c.Hosts[1].Edit(func(cfg *config.Config) { cfg.Duties[0].OnActivate = config.Command{"attach"} })
	reloadClientCheck(t, c, goodCheck)
	c.Hosts[2].EditUnit("mount", func(u *sim.Unit) { u.Missing = "it is not installed" })
	time.Sleep(10 * time.Second)
	c.Hosts[0].Shutdown()
	time.Sleep(300 * time.Millisecond)
	return time.Now()
}

func TestServedWhileHookFails(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].FailHooks(true)
		served, taker, tester := unfinishedTakeover(t, c), c.Hosts[1], c.Hosts[2]
		c.Within(2*time.Second, "degraded", hasState(t, tester, availability.Degraded, "server-02 has begun to serve"))
		for range 20 {
			time.Sleep(time.Second)
			if state := stateOn(t, tester); state != availability.Degraded {
				t.Fatalf("the service is %v:\n%s", state, whyText(t, tester))
			}
		}
		wantWords(t, whyText(t, tester), "is degraded for 2", "Cause: server-02 failed to take over", "!DOWN", "!active on no host")

		blocked := time.Now()
		blockAt(c, taker, sim.Dropped)
		time.Sleep(10 * time.Second)
		if v := tester.Core().Survey.Assess(t.Context()).Verdict(); v.State != availability.Down || v.Since.Sub(blocked).Abs() > 2*time.Second {
			t.Errorf("the verdict is %q, since %v after the firewall", v.Text, v.Since.Sub(blocked))
		}
		wantWords(t, whyText(t, tester), "active on no host", "Cause: the client-check", "!Cause: server-02 has begun")
		wantWords(t, wantPeriod(t, tester, availability.Degraded, served, blocked), "on-activate failed on server-02")

		opened := time.Now()
		blockAt(c, nil, sim.Open)
		taker.FailHooks(false)
		time.Sleep(time.Minute)
		wantPeriod(t, tester, availability.Down, blocked, opened)
		return taker
	})
}

func TestServedWhileUnitStarts(t *testing.T) {
	const startTakes = 12 * time.Second
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		taker, tester := c.Hosts[1], c.Hosts[2]
		taker.EditUnit("server", func(u *sim.Unit) { u.StartTakes = startTakes })
		blockAt(c, taker, sim.Refused)
		stopped := unfinishedTakeover(t, c)
		for range 10 {
			time.Sleep(500 * time.Millisecond)
			if state := stateOn(t, tester); state != availability.Down {
				t.Errorf("before the unit listens, the service is %v", state)
			}
		}
		listens := time.Now()
		blockAt(c, nil, sim.Open)
		time.Sleep(20 * time.Second)
		wantPeriod(t, tester, availability.Down, stopped, listens)
		wantPeriod(t, tester, availability.Degraded, listens, stopped.Add(startTakes))
		return taker
	})
}

// TestDegradedAgainAfterOutage: the headline counts from the end of the outage, although the testers have remembered the earlier state.
func TestDegradedAgainAfterOutage(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		taker, tester := c.Hosts[1], c.Hosts[2]
		reloadClientCheck(t, c, goodCheck)
		time.Sleep(10 * time.Second)
		setWayOf(c, tester, sim.Refused)
		taker.FailHooks(true)
		unfinishedTakeover(t, c)
		time.Sleep(25 * time.Second)
		taker.FailHooks(false)
		c.Within(time.Minute, "degraded", findsState(t, tester, availability.Degraded))
		served := time.Now()
		c.Holds(5*time.Second, "degraded since the takeover", func() string {
			if v := tester.Core().Survey.Assess(t.Context()).Verdict(); v.State != availability.Degraded || served.Sub(v.Since) > 2*time.Second {
				return fmt.Sprintf("the verdict is %q, since %v before the takeover", v.Text, served.Sub(v.Since))
			}
			return ""
		})
		c.World.SetWays(nil)
		return taker
	})
}

// TestOnlyTesterFailsDuringTakeover: only a success or the end of the takeover ends that outage.
func TestOnlyTesterFailsDuringTakeover(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		taker, tester := c.Hosts[1], c.Hosts[2]
		testWith := func(check string) {
			tester.SetClientCheck(check)
			if err := tester.Reload(); err != nil {
				t.Fatal(err)
			}
		}
		taker.FailHooks(true)
		unfinishedTakeover(t, c)
		time.Sleep(5 * time.Second)
		setWayOf(c, tester, sim.Refused)
		time.Sleep(noticed)
		testWith("")
		c.Holds(20*time.Second, "down without a tester", hasState(t, taker, availability.Down, "failed to take over"))
		testWith(goodCheck)
		taker.FailHooks(false)
		c.Within(time.Minute, "one tester begins no outage", hasState(t, taker, availability.Degraded, "server-03 cannot reach"))
		return taker
	})
}

// TestTwoTestersFailDuringTakeover: two testers fail, so the success of on-activate does not interrupt the outage.
func TestTwoTestersFailDuringTakeover(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		taker := c.Hosts[1]
		taker.FailHooks(true)
		unfinishedTakeover(t, c)
		c.Hosts[0].EditUnit("mount", func(u *sim.Unit) { u.Missing = "it is not installed" })
		c.Hosts[0].Start()
		time.Sleep(10 * time.Second)
		blockAt(c, taker, sim.Dropped)
		time.Sleep(noticed)
		taker.FailHooks(false)
		c.Holds(30*time.Second, "down", hasState(t, taker, availability.Down, "the client-check"))
		wantInWhy(t, taker, "has been active on server-02")
		return taker
	})
}
