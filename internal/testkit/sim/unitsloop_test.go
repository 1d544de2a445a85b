package sim_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/host/systemd"
	"murakumo/internal/testkit/sim"
)

// In these stories, a unit dies soon after each start, and no other host can take over.

func withoutStandbys(c *sim.Cluster) {
	for _, h := range c.Hosts[1:] {
		h.EditUnit("mount", func(u *sim.Unit) { u.Missing = "it is not installed" })
	}
	time.Sleep(5 * time.Second)
}

func stateOn(t *testing.T, h *sim.Host) availability.State {
	return h.Core().Survey.Assess(t.Context()).Standing(availability.OfService(sim.Service)).State
}

// crashLoop kills the last unit of a host, and again whenever it has run for some time. It returns how
// often the host has shown each state since the third death.
func crashLoop(t *testing.T, h *sim.Host, life time.Duration, deaths int) map[availability.State]int {
	const step = 100 * time.Millisecond
	shown := map[availability.State]int{}
	h.EditUnit("server", kill)
	for died, age := 1, time.Duration(0); died < deaths; {
		time.Sleep(step)
		h.EditUnit("server", func(u *sim.Unit) {
			if u.State == systemd.Running {
				age += step
			}
			if age >= life {
				kill(u)
				died, age = died+1, 0
			}
		})
		if died >= 3 {
			shown[stateOn(t, h)]++
		}
	}
	return shown
}

func killRunningServers(hosts []*sim.Host) {
	for _, h := range hosts {
		h.EditUnit("server", func(u *sim.Unit) {
			if u.State == systemd.Running {
				kill(u)
			}
		})
	}
}

func becomesUp(t *testing.T, c *sim.Cluster, limit time.Duration) {
	t.Helper()
	c.Within(limit, "up", func() string {
		if state := stateOn(t, c.Hosts[0]); state != availability.Up {
			return state.String()
		}
		return ""
	})
}

func historySince(t *testing.T, h *sim.Host, since time.Time) string {
	t.Helper()
	history, err := h.Core().Past.History(t.Context(), sim.Service, since)
	if err != nil {
		t.Fatal(err)
	}
	return history.Text()
}

// TestUnitDiesAtEachStart: that is one outage, however often a start succeeds.
func TestUnitDiesAtEachStart(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		withoutStandbys(c)
		began := time.Now()
		if shown := crashLoop(t, c.Hosts[0], 300*time.Millisecond, 30); len(shown) != 1 || shown[availability.Down] == 0 {
			t.Errorf("the states were %v", shown)
		}
		if v := c.Hosts[2].Core().Survey.Assess(t.Context()).Verdict(); v.Text != "mysql-server is DOWN" || v.Since.Sub(began).Abs() > 2*time.Second {
			t.Errorf("the verdict is %q, since %v after the first death", v.Text, v.Since.Sub(began))
		}
		wantWords(t, historySince(t, c.Hosts[2], began), "1 outage", "Not resolved", "!Resolved at")
		ended := time.Now().Add(time.Second) // at the next start
		becomesUp(t, c, 4*time.Second)
		time.Sleep(2 * time.Second)
		text := wantPeriod(t, c.Hosts[2], availability.Down, began, ended)
		wantWords(t, text, "1 outage", "the unit server of mysql-server is not active on server-01")
		return c.Hosts[0]
	})
}

// TestUnitDiesSomeSecondsAfterEachStart: nobody knows whether it serves in between, so that time is not up.
func TestUnitDiesSomeSecondsAfterEachStart(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		withoutStandbys(c)
		began := time.Now()
		crashLoop(t, c.Hosts[0], 6*time.Second, 3)
		time.Sleep(3 * time.Second)
		wantInWhy(t, c.Hosts[2], "the unit server of mysql-server keeps dying on server-01")
		if shown := crashLoop(t, c.Hosts[0], 6*time.Second, 6); shown[availability.Up] > 0 {
			t.Errorf("the states were %v", shown)
		}
		becomesUp(t, c, 13*time.Second)
		text := historySince(t, c.Hosts[2], began)
		wantWords(t, text, "keeps dying", "degraded for")
		return c.Hosts[0]
	})
}

// TestUnitWorksAgainForTesters: a client check that succeeds is the proof that a crash loop lacks.
func TestUnitWorksAgainForTesters(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reloadClientCheck(t, c, goodCheck)
		withoutStandbys(c)
		crashLoop(t, c.Hosts[0], 10*time.Second, 4)
		time.Sleep(2500 * time.Millisecond)
		if state := stateOn(t, c.Hosts[0]); state != availability.Up {
			t.Errorf("the service is %v:\n%s", state, whyText(t, c.Hosts[0]))
		}
		return c.Hosts[0]
	})
}

// TestCrashLoopWithOneTester: the deaths confirm its failures, so the outage goes on between them. When
// they end and other clients are served, it may have a fault of its own.
func TestCrashLoopWithOneTester(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		reloadClientCheck(t, c, goodCheck)
		withoutStandbys(c)
		c.Hosts[2].Kill()
		time.Sleep(10 * time.Second)
		blockAt(c, active, sim.Dropped)
		if shown := crashLoop(t, active, 3*time.Second, 10); len(shown) != 1 || shown[availability.Down] == 0 {
			t.Errorf("the states were %v", shown)
		}
		c.World.SetInside(func(*sim.Host) sim.Inside { return sim.Inside{Serves: true} })
		time.Sleep(15 * time.Second)
		if state := stateOn(t, active); state != availability.Degraded {
			t.Errorf("after the last death, the service is %v", state)
		}
		blockAt(c, nil, sim.Dropped)
		return active
	})
}

// TestUnitThatTestersDoNotNeed: a unit dies at each start, as a background worker can, and the client check still succeeds.
func TestUnitThatTestersDoNotNeed(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reloadClientCheck(t, c, goodCheck)
		withoutStandbys(c)
		began := time.Now()
		if shown := crashLoop(t, c.Hosts[0], 300*time.Millisecond, 30); len(shown) != 1 || shown[availability.Degraded] == 0 {
			t.Errorf("the states were %v", shown)
		}
		becomesUp(t, c, 4*time.Second)
		time.Sleep(2 * time.Second)
		wantWords(t, historySince(t, c.Hosts[2], began), "was degraded", "the unit server of mysql-server is not active on server-01", "!was down")
		return c.Hosts[0]
	})
}

// TestUnitThatTestersNeedLater: the outage begins when the client check fails, not with the death of the unit, nor when that is noticed.
func TestUnitThatTestersNeedLater(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reloadClientCheck(t, c, goodCheck)
		withoutStandbys(c)
		crashLoop(t, c.Hosts[0], 300*time.Millisecond, 15)
		blockAt(c, c.Hosts[0], sim.Dropped)
		began := time.Now()
		crashLoop(t, c.Hosts[0], 300*time.Millisecond, 15)
		blockAt(c, nil, sim.Dropped)
		ended := time.Now()
		becomesUp(t, c, 6*time.Second)
		time.Sleep(2 * time.Second)
		wantWords(t, wantPeriod(t, c.Hosts[2], availability.Down, began, ended), "1 outage")
		return c.Hosts[0]
	})
}

// TestAddedUnitHasNotDied: its first start is no outage.
func TestAddedUnitHasNotDied(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(5 * time.Second)
		began := time.Now()
		c.Hosts[0].Edit(func(cfg *config.Config) { cfg.Duties[0].Units = []string{"disk", "mount", "server", "exporter"} })
		if err := c.Hosts[0].Reload(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		wantWords(t, historySince(t, c.Hosts[0], began), "!was down")
		return c.Hosts[0]
	})
}

// TestUnitDiesWhileSystemdHangs: the reports name the hang, and the outage does not begin only when systemd answers again.
func TestUnitDiesWhileSystemdHangs(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		began := time.Now()
		c.Hosts[0].EditUnit("disk", func(u *sim.Unit) { u.ShowHangsUntil = began.Add(18 * time.Second) })
		time.Sleep(2 * time.Second)
		c.Hosts[0].EditUnit("server", kill)
		time.Sleep(8 * time.Second)
		wantInWhy(t, c.Hosts[2], "server-01 cannot ask systemd about the units of mysql-server: it does not answer")
		time.Sleep(20 * time.Second)
		wantWords(t, historySince(t, c.Hosts[2], began), "1 outage, 1", "!1 outage, 1.")
		return c.Hosts[0]
	})
}

// TestUnitDiesAtOnceAfterFailover: the outage has begun before the takeover, and has not ended with it.
func TestUnitDiesAtOnceAfterFailover(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		c.Hosts[2].EditUnit("mount", func(u *sim.Unit) { u.Missing = "it is not installed" })
		time.Sleep(5 * time.Second)
		began := time.Now()
		c.Hosts[0].Kill()
		c.Within(time.Minute, "the units have started", func() string { return runsOn(c, next) })
		crashLoop(t, next, 200*time.Millisecond, 5)
		wantWords(t, next.Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now()), "DOWN for")
		wantWords(t, historySince(t, next, began), "1 outage", "signal 9", "!mysql-server was down")
		return next
	})
}

// TestUnitDiesOnEachHost: after a bad release, no takeover ends the outage, however briefly.
func TestUnitDiesOnEachHost(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		began, last := time.Now(), c.Hosts[2]
		for time.Since(began) < 12*time.Second {
			killRunningServers(c.Hosts)
			time.Sleep(130 * time.Millisecond)
			if state := stateOn(t, last); state != availability.Down && time.Since(began) > 2*availability.UnitLookEvery {
				t.Errorf("after %v, the service is %v", time.Since(began), state)
			}
		}
		ended := time.Now()
		becomesUp(t, c, 4*time.Second)
		time.Sleep(2 * time.Second)
		wantWords(t, wantPeriod(t, last, availability.Down, began, ended), "1 outage", "on server-02", "signal 9")
		return last
	})
}

// TestSlowRestartKeepsStandby: a unit that starts again on the active host would not hold up a failover.
func TestSlowRestartKeepsStandby(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].EditUnit("server", func(u *sim.Unit) { kill(u); u.StartTakes = 15 * time.Second })
		time.Sleep(5 * time.Second)
		wantInWhy(t, c.Hosts[2], "is starting on server-01", "If server-01 died now, server-02 would take over")
		return c.Hosts[0]
	})
}

// TestSlowUnitsAreNamed: a move waits for the stop of one unit, and then for the start of another.
// Meanwhile, the host that stops must not reboot, and one of the standbys may.
func TestSlowUnitsAreNamed(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) { c.WithUnits(false) }, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[0].EditUnit("mount", func(u *sim.Unit) { u.StopTakes = 22 * time.Second })
		c.Hosts[1].EditUnit("server", func(u *sim.Unit) { u.StartTakes = 25 * time.Second }) // the history names the longest wait
		began := time.Now()
		var drain sync.WaitGroup
		drain.Go(func() { drainRefusals(t, c.Hosts[0]) })
		time.Sleep(10 * time.Second)
		wantWords(t, drainRefusals(t, c.Hosts[0]), "DO NOT STOP THIS HOST")
		if needed := diagnosis(t, c.Hosts[2]).Needed; len(needed) > 0 {
			t.Errorf("one of two standbys is needed: %v", needed)
		}
		drain.Wait()
		time.Sleep(time.Minute)
		history := historySince(t, c.Hosts[2], began)
		wantWords(t, history, "Cause: an operator drained server-01", "taking over took 25 s on server-02")
		if wrong, overlaps := runsOn(c, c.Hosts[1]), c.UnitOverlaps(); wrong != "" || overlaps != nil {
			t.Errorf("%s; overlaps: %q", wrong, overlaps)
		}
		return c.Hosts[1]
	})
}

// TestNoRebootDuringStop: a host has given up a unit that keeps dying, and still stops the others.
func TestNoRebootDuringStop(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		failed := c.Hosts[0]
		failed.EditUnit("mount", func(u *sim.Unit) { u.StopTakes = 40 * time.Second })
		crashLoop(t, failed, 200*time.Millisecond, 3)
		time.Sleep(10 * time.Second)
		wantWords(t, drainRefusals(t, failed), "DO NOT STOP THIS HOST")
		return c.Hosts[1]
	})
}

// TestSlowStopDuringRestart: a unit dies, and the one after it has to stop first.
func TestSlowStopDuringRestart(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, began := c.Hosts[0], time.Now()
		active.EditUnit("server", func(u *sim.Unit) { u.StopTakes = 40 * time.Second })
		active.EditUnit("mount", kill)
		time.Sleep(2 * time.Minute)
		wantWords(t, historySince(t, c.Hosts[2], began), "1 outage", "Cause: the unit mount")
		return active
	})
}

// TestStopIsNoStart: a host that has failed, and tries again to stop its units, does not take over.
func TestStopIsNoStart(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) { c.WithUnits(false) }, func(t *testing.T, c *sim.Cluster) *sim.Host {
		failed := c.Hosts[0]
		failed.EditUnit("mount", func(u *sim.Unit) { u.StopTakes, u.StopFails = 2*time.Second, "it is busy" })
		crashLoop(t, failed, 200*time.Millisecond, 3)
		c.Within(time.Minute, "a standby has taken over", func() string { return c.Acts(c.Hosts[1]) })
		told := ""
		for range 20 {
			time.Sleep(time.Second)
			told += whyText(t, c.Hosts[2])
		}
		wantWords(t, told, "the unit mount of mysql-server is stopping on server-01", "!its unit mount has been starting")
		failed.EditUnit("mount", func(u *sim.Unit) { u.StopFails = "" })
		return c.Hosts[1]
	})
}

// failsAtStart makes each death of the last unit of a host a failed start that has logged why.
func failsAtStart(h *sim.Host, journalTakes time.Duration) {
	h.EditUnit("server", func(u *sim.Unit) {
		u.FailedRun, u.LastLine, u.JournalTakes = "1", "Address already in use", journalTakes
	})
}

// TestUnitSaysWhyItFails: other hosts show its last line, and a later outage does not inherit that.
func TestUnitSaysWhyItFails(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h, began := c.Hosts[0], time.Now()
		withoutStandbys(c)
		failsAtStart(h, 200*time.Millisecond)
		crashLoop(t, h, 300*time.Millisecond, 10)
		const line = "last line of a failed start: Address already in use"
		wantInWhy(t, c.Hosts[2], line, "journalctl -e -u server")
		for host, want := range map[*sim.Host][]string{h: {"server"}, c.Hosts[2]: nil} { // a host shows only its own log
			if answer, err := host.Core().Past.Why(t.Context(), sim.Service); err != nil || !slices.Equal(answer.FailedUnits, want) {
				t.Errorf("the failed units: got %q, %v, want %q", answer.FailedUnits, err, want)
			}
		}
		wantWords(t, historySince(t, c.Hosts[2], began), line)
		becomesUp(t, c, 10*time.Second)
		time.Sleep(time.Minute)
		began = time.Now()
		h.EditUnit("server", func(u *sim.Unit) { u.FailedRun = "" })
		crashLoop(t, h, 300*time.Millisecond, 10)
		incidents := historyOn(t, c.Hosts[2], sim.Service, began).Incidents
		wantWords(t, incidents[len(incidents)-1].Text(), "is down", "signal 9", "!"+line)
		becomesUp(t, c, 10*time.Second)
		return h
	})
}

// TestUnitDiesWhileJournalHangs: the failover does not wait for the last line.
func TestUnitDiesWhileJournalHangs(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		failsAtStart(c.Hosts[0], time.Hour)
		for range 3 {
			c.Hosts[0].EditUnit("server", kill)
			time.Sleep(1500 * time.Millisecond)
		}
		c.Within(time.Second, "the units have moved", func() string { return runsOn(c, c.Hosts[1]) })
		return c.Hosts[1]
	})
}

// TestHookRunsAgainAfterDeath: units that run are not started by that, so their last death does not return.
func TestHookRunsAgainAfterDeath(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, began := c.Hosts[0], time.Now()
		active.EditUnit("server", kill)
		time.Sleep(20 * time.Second)
		if err := active.Core().Services.RunHook(t.Context(), sim.Service); err != nil {
			t.Fatal(err)
		}
		for range 30 {
			time.Sleep(100 * time.Millisecond)
			if state := stateOn(t, active); state != availability.Up {
				t.Fatalf("the service is %v", state)
			}
		}
		wantPeriod(t, c.Hosts[2], availability.Down, began, began.Add(time.Second))
		return active
	})
}

// TestSystemdRestartsAtOnceAfterFailover: the first look finds the unit between two lives. The outage has not ended with the takeover.
func TestSystemdRestartsAtOnceAfterFailover(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		next, began := c.Hosts[1], time.Now()
		c.Hosts[0].Kill()
		c.Within(time.Minute, "the units have started", func() string { return runsOn(c, next) })
		time.Sleep(800 * time.Millisecond)
		next.EditUnit("server", func(u *sim.Unit) { u.State, u.Reason = systemd.Changing, "it is starting" })
		time.Sleep(5 * time.Second)
		wantWords(t, historySince(t, next, began), "1 outage", "mysql-server is down", "!mysql-server was down")
		next.EditUnit("server", func(u *sim.Unit) { u.State, u.Reason = systemd.Running, "" })
		return next
	})
}
