package sim_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// This file tests what client checks report when a service changes its host.

// TestMovesRaiseNoAlarm: tests that fail while a service moves count for neither host.
func TestMovesRaiseNoAlarm(t *testing.T) {
	slowCloud := func(c *sim.Cluster) { c.InCloud(); c.Cloud.Set(sim.CloudFaults{Move: 4 * time.Second}) }
	for name, change := range map[string]func(*sim.Cluster){"hook": attaches, "cloud": slowCloud} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, func(c *sim.Cluster) { change(c); clientCheck(goodCheck)(c) }, func(t *testing.T, c *sim.Cluster) *sim.Host {
				isQuiet := func(hosts ...*sim.Host) func() string {
					return func() string {
						for _, h := range hosts {
							wantProblem(t, h, problem.Unreached.Row, 0)
							wantProblem(t, h, problem.PartlyUnreached.Row, 0)
						}
						return ""
					}
				}
				c.Hosts[0].Break()
				c.Holds(15*time.Second, "a service fails", isQuiet(c.Hosts...))
				c.Hosts[0].Mend()
				time.Sleep(5 * time.Second)
				c.Hosts[1].Kill()
				c.Holds(15*time.Second, "a host dies", isQuiet(c.Hosts[0], c.Hosts[2]))
				return c.Hosts[0]
			})
		})
	}
}

// TestMoveEndsOutage: the failures at the old host do not count for the new one.
func TestMoveEndsOutage(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		blockAt(c, c.Hosts[0], sim.Dropped)
		blocked := time.Now()
		time.Sleep(20 * time.Second)
		if _, err := move(t, c, next); err != nil {
			t.Fatal(err)
		}
		moved := time.Now()
		isUp := hasState(t, next, availability.Up, "failed at server-01 until another host took over")
		c.Within(recovered+time.Second, "up", isUp) // for a second, a host shows the facts that it has
		c.Holds(10*time.Second, "up", isUp)
		wantTesters(t, c, 0, 2)
		wantPeriod(t, next, availability.Down, blocked, moved)
		return next
	})
}

// TestDownUntilATestSucceeds: neither a move nor a restart ends an outage that they do not cure.
func TestDownUntilATestSucceeds(t *testing.T) {
	restart := func(i int) func(*testing.T, *sim.Cluster) *sim.Host {
		return func(_ *testing.T, c *sim.Cluster) *sim.Host {
			c.Hosts[i].Kill()
			c.Hosts[i].Start()
			return c.Hosts[0]
		}
	}
	for name, change := range map[string]func(*testing.T, *sim.Cluster) (active *sim.Host){
		"the active host restarts": restart(0),
		"a tester restarts":        restart(1),
		"a move": func(t *testing.T, c *sim.Cluster) *sim.Host {
			if _, err := move(t, c, c.Hosts[1]); err != nil {
				t.Fatal(err)
			}
			return c.Hosts[1]
		},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
				c.World.SetWays(func(_, _ *sim.Host) sim.Way { return sim.Dropped })
				blocked := time.Now()
				time.Sleep(10 * time.Second)
				active := change(t, c)
				c.Holds(15*time.Second, "not up", func() string {
					a := active.Core().Survey.Assess(t.Context())
					if a.Standing(availability.OfService(sim.Service)).State == availability.Up {
						return a.Verdict().Text
					}
					return ""
				})
				c.World.SetWays(nil)
				opened := time.Now()
				time.Sleep(noticed)
				wantWords(t, wantPeriod(t, active, availability.Down, blocked, opened), "timed out", "!was degraded")
				return active
			})
		})
	}
}

// TestBlockedHostTurnedOff: the outage stays in the history although the journal of its host is gone.
func TestBlockedHostTurnedOff(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		blockAt(c, c.Hosts[0], sim.Refused)
		blocked := time.Now()
		time.Sleep(30 * time.Second)
		c.Hosts[0].Kill()
		c.Within(noticed, "a takeover", func() string { return c.Acts(next) })
		served := time.Now()
		time.Sleep(20 * time.Second)
		text := wantPeriod(t, next, availability.Down, blocked, served)
		t.Log(text)
		wantWords(t, text, "Cause: the client-check", "at server-01: connection refused")
		return next
	})
}

// TestMoveEndsFirewall: the history does not blame the next host, whose first test succeeds.
func TestMoveEndsFirewall(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		blockAt(c, c.Hosts[0], sim.Refused)
		blocked := time.Now()
		time.Sleep(10 * time.Second)
		if _, err := move(t, c, c.Hosts[1]); err != nil {
			t.Fatal(err)
		}
		ended := time.Now()
		time.Sleep(5 * time.Second)
		wantWords(t, wantPeriod(t, c.Hosts[2], availability.Down, blocked, ended), "fails at server-01", "!fails at server-02", "!counted as down on server-02")
		return c.Hosts[1]
	})
}

// TestFormerHostStaysSuspect: the move has ended the outage, and not its cause. Only a test at that host shows the repair.
func TestFormerHostStaysSuspect(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		former, next := c.Hosts[0], c.Hosts[1]
		blockAt(c, former, sim.Refused)
		time.Sleep(10 * time.Second)
		if _, err := move(t, c, next); err != nil {
			t.Fatal(err)
		}
		c.World.SetWays(nil)
		time.Sleep(5 * time.Minute)
		if wrong := hasState(t, c.Hosts[2], availability.Up, "failed at server-01 until another host took over: connection refused")(); wrong != "" {
			t.Error(wrong)
		}
		if _, err := move(t, c, former); err != nil {
			t.Fatal(err)
		}
		c.Within(recovered+time.Second, "no finding", hasState(t, c.Hosts[2], availability.Up))
		return former
	})
}

// TestSharedFaultLeavesNoSuspect: a fault that the next host has, too, says nothing about the former one.
func TestSharedFaultLeavesNoSuspect(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		c.World.SetWays(func(_, _ *sim.Host) sim.Way { return sim.Refused })
		time.Sleep(10 * time.Second)
		if _, err := move(t, c, next); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		c.World.SetWays(nil)
		c.Within(recovered+time.Second, "no finding", hasState(t, next, availability.Up))
		c.Holds(time.Minute, "no finding", hasState(t, next, availability.Up))
		return next
	})
}

// TestDegradedAcrossAMove: a move that helps nobody does not make the fault younger.
func TestDegradedAcrossAMove(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(noticed) // the first host has served for long enough to know the beginning
		next, began := c.Hosts[1], time.Now()
		setWayOf(c, c.Hosts[2], sim.Refused)
		time.Sleep(20 * time.Second)
		if _, err := move(t, c, next); err != nil {
			t.Fatal(err)
		}
		time.Sleep(12 * time.Second)
		wantWords(t, next.Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now()), "is degraded for 3")
		wantWords(t, historySince(t, next, began), "mysql-server is degraded", "!was degraded", "!2 times")
		return next
	})
}

// TestOutageSoonAfterAMove: its length is exact only if the host has served for long enough to notice an earlier fault.
func TestOutageSoonAfterAMove(t *testing.T) {
	for served, want := range map[time.Duration]string{4 * time.Second: "DOWN for 1", time.Minute: "DOWN for 1"} {
		oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
			next := c.Hosts[1]
			time.Sleep(time.Minute)
			if _, err := move(t, c, next); err != nil {
				t.Fatal(err)
			}
			time.Sleep(served)
			blockAt(c, next, sim.Refused)
			time.Sleep(15 * time.Second)
			wantWords(t, next.Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now()), want)
			return next
		})
	}
}

// TestNewFaultSoonAfterAMove: what the next host has heard as a tester ends when it serves.
func TestNewFaultSoonAfterAMove(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		setWayOf(c, next, sim.Refused)
		time.Sleep(time.Minute)
		if _, err := move(t, c, next); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		setWayOf(c, c.Hosts[2], sim.Refused)
		time.Sleep(noticed)
		wantWords(t, next.Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now()), "is degraded for at least 4 s")
		return next
	})
}

// TestOutageOutlastsAllThatKnewIt: the first host has forgotten its part, or the second one is lost with its own.
func TestOutageOutlastsAllThatKnewIt(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *sim.Cluster) (active *sim.Host){
		"a reboot": func(_ *testing.T, c *sim.Cluster) *sim.Host {
			c.Hosts[0].Shutdown()
			time.Sleep(20 * time.Second)
			c.Hosts[0].Start()
			return c.Hosts[1]
		},
		"a move and a loss": func(t *testing.T, c *sim.Cluster) *sim.Host {
			if _, err := move(t, c, c.Hosts[1]); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Second)
			c.Hosts[1].Kill()
			return c.Hosts[0]
		},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
				c.World.SetWays(func(_, _ *sim.Host) sim.Way { return sim.Refused })
				blocked := time.Now()
				time.Sleep(20 * time.Second)
				active := change(t, c)
				time.Sleep(20 * time.Second)
				if v := c.Hosts[2].Core().Survey.Assess(t.Context()).Verdict(); v.Since.Sub(blocked).Abs() > 2*time.Second {
					t.Errorf("after %v: %s", time.Since(blocked), v.Headline(time.Now()))
				}
				c.World.SetWays(nil)
				return active
			})
		})
	}
}

// TestOutageOutlastsItsHost: the standbys know when it began.
func TestOutageOutlastsItsHost(t *testing.T) {
	for name, end := range map[string]func(*sim.Host){"shut down": (*sim.Host).Shutdown, "turned off": (*sim.Host).Kill} {
		for _, after := range []time.Duration{20 * time.Second, 20400 * time.Millisecond} {
			t.Run(fmt.Sprint(name, " after ", after), func(t *testing.T) {
				oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
					c.World.SetWays(func(_, _ *sim.Host) sim.Way { return sim.Refused })
					blocked := time.Now()
					time.Sleep(after)
					end(c.Hosts[0])
					for range 8 {
						time.Sleep(2 * time.Second)
						for _, h := range c.Hosts[1:] {
							if v := h.Core().Survey.Assess(t.Context()).Verdict(); !v.Since.IsZero() && v.Since.Sub(blocked).Abs() > 2*time.Second {
								t.Errorf("after %v: %s", time.Since(blocked), v.Headline(time.Now()))
							}
						}
					}
					wantWords(t, c.Hosts[2].Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now()), "is DOWN for")
					wantWords(t, fmt.Sprint(c.Hosts[2].Core().Survey.Assess(t.Context()).All()), "began on another host")
					c.World.SetWays(nil)
					opened := time.Now()
					time.Sleep(noticed)
					wantWords(t, wantPeriod(t, c.Hosts[2], availability.Down, blocked, opened), "1 outage")
					return c.Hosts[1]
				})
			})
		}
	}
}

// TestDrainAwaitsClientCheck: only its takeover shows that a standby serves nobody. The reboot must not follow then.
func TestDrainAwaitsClientCheck(t *testing.T) {
	const refusal = "DO NOT STOP THIS HOST: the client-check of mysql-server has not succeeded at server-02"
	for name, story := range map[string]struct {
		hosts int
		check string
		way   sim.Way
		want  string
	}{
		"it serves":             {3, goodCheck, sim.Open, "!DO NOT STOP"},
		"it refuses":            {3, goodCheck, sim.Refused, refusal},
		"one tester times out":  {2, goodCheck, sim.Dropped, refusal},
		"the check is mistaken": {3, sim.WrongCheck, sim.Open, "!DO NOT STOP"},
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveOf(t, story.hosts, clientCheck(story.check), func(t *testing.T, c *sim.Cluster) *sim.Host {
				time.Sleep(noticed)
				blockAt(c, c.Hosts[1], story.way)
				begin := time.Now()
				wantWords(t, order(t, c.Hosts[0], control.Order{Action: "drain"}), "server-02 is active", story.want)
				if took := time.Since(begin); took > noticed+time.Second {
					t.Errorf("the drain took %v", took)
				}
				wantWords(t, order(t, c.Hosts[0], control.Order{Action: "drain"}), story.want)
				c.World.SetWays(nil)
				wantWords(t, order(t, c.Hosts[0], control.Order{Action: "drain"}), "!DO NOT STOP")
				order(t, c.Hosts[0], control.Order{Action: "undrain"})
				return c.Hosts[1]
			})
		})
	}
}

// TestDrainTowardsOtherAddress: both standbys have the same wrong vip. A dry run says so before any test can.
func TestDrainTowardsOtherAddress(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		for _, h := range n.Hosts[1:] {
			h.Edit(func(cfg *config.Config) {
				cfg.Duties[0].VIPs = []config.VIP{{Prefix: netip.PrefixFrom(sim.VIP.Addr().Next(), sim.VIP.Bits())}}
			})
			if err := h.Reload(); err != nil {
				n.t.Fatal(err)
			}
		}
		time.Sleep(noticed)
		wantWords(n.t, order(n.t, n.Hosts[2], control.Order{Action: control.Drain, DryRun: true}), "!has the virtual IP")
		refusal := "DO NOT STOP THIS HOST: mysql-server has the virtual IP " + sim.VIP.Addr().String()
		for _, dryRun := range []bool{true, false} {
			wantWords(n.t, order(n.t, active, control.Order{Action: control.Drain, DryRun: dryRun}), refusal, "not in that of server-02")
		}
	})
}

// TestDrainAwaitsCloud: nobody tests until the cloud delivers the address, and that is no success.
func TestDrainAwaitsCloud(t *testing.T) {
	inCloud := func(c *sim.Cluster) {
		c.InCloud()
		clientCheck(goodCheck)(c)
	}
	for way, want := range map[sim.Way]string{sim.Open: "!DO NOT STOP", sim.Refused: "has not succeeded at server-02"} {
		oneActiveWith(t, inCloud, func(t *testing.T, c *sim.Cluster) *sim.Host {
			time.Sleep(noticed)
			c.Cloud.Set(sim.CloudFaults{Move: 5 * time.Second})
			blockAt(c, c.Hosts[1], way)
			wantWords(t, order(t, c.Hosts[0], control.Order{Action: "drain"}), want)
			c.World.SetWays(nil)
			order(t, c.Hosts[0], control.Order{Action: "undrain"})
			return c.Hosts[1]
		})
	}
}

// TestTakeoverThatHelpsNobody: the outage goes on, also with a single tester.
func TestTakeoverThatHelpsNobody(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		next, began := c.Hosts[1], time.Now()
		blockAt(c, next, sim.Refused)
		c.Hosts[0].Kill()
		time.Sleep(20 * time.Second)
		c.Hosts[0].Start()
		c.World.SetWays(nil)
		opened := time.Now()
		time.Sleep(10 * time.Second)
		wantPeriod(t, next, availability.Down, began, opened)
		return next
	})
}

// TestLastingOutageIsNotPast: the active host dies during an outage, and the next one fails its clients, too.
// An explanation that waits for the dead host meanwhile does not say that the outage is over.
func TestLastingOutageIsNotPast(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(noticed)
		c.World.SetWays(func(_, _ *sim.Host) sim.Way { return sim.Refused })
		time.Sleep(12 * time.Second)
		c.Hosts[0].Kill()
		for died := time.Now(); time.Since(died) < 20*time.Second; time.Sleep(100 * time.Millisecond) {
			wantWords(t, whyText(t, c.Hosts[2]), "!was down for 1", "!was down for at least 1")
		}
		return c.Hosts[1]
	})
}
