package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// In these stories, standbys test the service at its virtual IP.

const (
	goodCheck = "tcp_check 80"
	// noticed is how long it takes at most until tests that time out change the state.
	noticed = 5 * time.Second
	// recovered is how long it takes at most until the state is up again.
	recovered = 1600 * time.Millisecond
)

func clientCheck(text string) func(*sim.Cluster) {
	return func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.SetClientCheck(text)
		}
	}
}

func reloadClientCheck(t *testing.T, c *sim.Cluster, text string) {
	t.Helper()
	clientCheck(text)(c)
	for _, h := range c.Hosts {
		if err := h.Reload(); err != nil {
			t.Fatal(err)
		}
	}
}

// blockAt puts a firewall in front of a host, which only clients notice.
func blockAt(c *sim.Cluster, blocked *sim.Host, way sim.Way) {
	c.World.SetWays(func(_, holder *sim.Host) sim.Way {
		if holder == blocked {
			return way
		}
		return sim.Open
	})
}

// setWayOf changes only the way from one tester.
func setWayOf(c *sim.Cluster, tester *sim.Host, way sim.Way) {
	c.World.SetWays(func(from, _ *sim.Host) sim.Way {
		if from == tester {
			return way
		}
		return sim.Open
	})
}

// hasState returns "" if a host shows the service in a state, with findings that have these texts. Without
// a text, there must be no finding.
func hasState(t *testing.T, h *sim.Host, want availability.State, texts ...string) func() string {
	return func() string {
		a := h.Core().Survey.Assess(t.Context())
		var found []string
		for _, f := range a.All() {
			found = append(found, f.Text)
		}
		all := strings.Join(found, "\n")
		lacksText := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) })
		if got := a.Standing(availability.OfService(sim.Service)).State; got != want || lacksText || len(texts) == 0 && all != "" {
			return fmt.Sprintf("the service is %v, with the findings %q", got, found)
		}
		return ""
	}
}

// hasRecovered returns "" if a host shows the service as up, and at most the information that a test has failed.
func hasRecovered(t *testing.T, h *sim.Host) func() string {
	return func() string {
		all := h.Core().Survey.Assess(t.Context()).All()
		if len(all) == 1 && all[0].Code == problem.FailedLately.Code && all[0].Severity() == problem.Info {
			return hasState(t, h, availability.Up, all[0].Text)()
		}
		return hasState(t, h, availability.Up)()
	}
}

// wantTesters checks that these hosts, and no others, test about once a second.
func wantTesters(t *testing.T, c *sim.Cluster, testers ...int) {
	t.Helper()
	c.World.TakeTests()
	time.Sleep(10 * time.Second)
	tests := c.World.TakeTests()
	for i, h := range c.Hosts {
		isRight := tests[h] == 0
		if slices.Contains(testers, i) {
			isRight = tests[h] >= 9 && tests[h] <= 11
		}
		if !isRight {
			t.Errorf("%v has tested %d times in 10 s, and the testers are the hosts %v", h.Addr, tests[h], testers)
		}
	}
}

// periodsOf returns the times in which a service had a state. It leaves out the moments between the news of two witnesses.
func periodsOf(history why.History, state availability.State) []availability.Period {
	return slices.DeleteFunc(slices.Clone(history.Periods), func(p availability.Period) bool {
		return p.State != state || !p.To.IsZero() && p.To.Sub(p.From) < 600*time.Millisecond
	})
}

// wantPeriod checks that the history on a host has one time in which the service had a state, and returns its text.
func wantPeriod(t *testing.T, h *sim.Host, state availability.State, from, to time.Time) string {
	t.Helper()
	const tolerance = 2 * time.Second
	history, err := h.Core().Past.History(t.Context(), sim.Service, from.Add(-tolerance))
	if err != nil {
		t.Fatal(err)
	}
	periods := periodsOf(history, state)
	for len(periods) > 1 && periods[1].From.Sub(periods[0].To) <= time.Second { // such a pause ends no outage
		periods[1].From = periods[0].From
		periods = periods[1:]
	}
	if len(periods) != 1 {
		t.Fatalf("the service was %v in %+v:\n%s", state, periods, history.Text())
	}
	begin, end := periods[0].From.Sub(from), periods[0].To.Sub(to)
	t.Logf("%v: the beginning is off by %v, the end by %v", state, begin, end)
	if begin.Abs() > tolerance || end.Abs() > tolerance {
		t.Errorf("that is more than %v:\n%s", tolerance, history.Text())
	}
	return history.Text()
}

// TestClientsBlocked: if all testers fail, the service is down. Without move-when-unreached, it stays where it is.
func TestClientsBlocked(t *testing.T) {
	for name, way := range map[string]sim.Way{"refused": sim.Refused, "dropped": sim.Dropped} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
				active, begin := c.Hosts[0], time.Now()
				isDown := hasState(t, active, availability.Down, "the client-check of mysql-server fails at server-01")
				wantTesters(t, c, 1, 2)
				blockAt(c, active, way)
				blocked := time.Now()
				c.Within(noticed, "down", isDown)
				c.Holds(20*time.Second, "down", isDown)
				wantTesters(t, c, 1, 2)
				c.World.SetWays(nil)
				opened := time.Now()
				c.Within(recovered, "up", hasState(t, active, availability.Up))
				time.Sleep(time.Second)
				wantWords(t, wantPeriod(t, c.Hosts[2], availability.Down, blocked, opened), "the client-check of mysql-server fails at server-01", "!was degraded")
				wantTimes(t, c, begin, 0, 0, 0)
				return active
			})
		})
	}
}

// TestOnlyEvidenceOfClientCheck: the check can fail at any virtual IP, and only for the testers.
func TestOnlyEvidenceOfClientCheck(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		begin, first := time.Now(), c.Hosts[0].File().Duties[0].VIPs[0].Prefix.Addr().String()
		wantNoAddress := func(state availability.State) {
			t.Helper()
			c.Within(noticed, state.String(), hasState(t, c.Hosts[2], state, "connection refused"))
			for _, f := range c.Hosts[2].Core().Survey.Assess(t.Context()).All() {
				wantWords(t, f.Remedy, "!"+first)
			}
		}
		setWayOf(c, c.Hosts[1], sim.Refused)
		wantNoAddress(availability.Degraded)
		blockAt(c, c.Hosts[0], sim.Refused)
		wantNoAddress(availability.Down)
		time.Sleep(10 * time.Second)
		wantWords(t, historyOn(t, c.Hosts[2], sim.Service, begin).Text(),
			"connection refused", "!no client")
		return c.Hosts[0]
	})
}

// TestProgramAsClient: a program does not tell whether a server has answered, so no report says that none was reached.
func TestProgramAsClient(t *testing.T) {
	oneActiveWith(t, clientCheck("/usr/local/bin/write 127.0.0.1"), func(t *testing.T, c *sim.Cluster) *sim.Host {
		blockAt(c, c.Hosts[0], sim.Refused)
		c.Within(noticed, "down", hasState(t, c.Hosts[2], availability.Down, "the client-check of mysql-server fails at server-01"))
		answer, err := c.Hosts[2].Core().Past.Why(t.Context(), sim.Service)
		if err != nil {
			t.Fatal(err)
		}
		wantWords(t, answer.Text(time.Now()), "If the program reports an error of the service", "To try another host: mrkmctl move", "!cannot reach")
		return c.Hosts[0]
	})
}

// TestNotifyScriptFails: the status of a notify script counts only when clients fail, too. Then it is the first lead.
func TestNotifyScriptFails(t *testing.T) {
	withScripts := func(c *sim.Cluster) {
		clientCheck(goodCheck)(c)
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				cfg.Duties[0].HookStyle, cfg.Duties[0].OnActivate = config.StyleVRRP, config.Command{"notify"}
			})
		}
	}
	oneActiveWith(t, withScripts, func(t *testing.T, c *sim.Cluster) *sim.Host {
		const lead = "the client-check of mysql-server fails at server-01, where its on-activate has failed"
		active := c.Hosts[0]
		runHook := func(fails bool) {
			active.FailHooks(fails)
			if err := active.Core().Services.RunHook(t.Context(), sim.Service); err != nil {
				t.Fatal(err)
			}
		}
		runHook(true)
		c.Holds(10*time.Second, "up", hasState(t, c.Hosts[2], availability.Up))

		blockAt(c, active, sim.Refused)
		blocked := time.Now()
		c.Within(noticed, "down", hasState(t, c.Hosts[2], availability.Down, lead, "the client-check of mysql-server fails at server-01: connection refused"))
		time.Sleep(10 * time.Second)
		c.World.SetWays(nil)
		runHook(false)
		opened := time.Now()
		c.Within(3*time.Second, "up", hasRecovered(t, c.Hosts[2]))
		time.Sleep(time.Second)
		wantWords(t, wantPeriod(t, c.Hosts[2], availability.Down, blocked, opened), lead)
		return active
	})
}

// TestTestersDisagree: one tester that fails beside one that succeeds proves no outage.
func TestTestersDisagree(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		isDegraded := hasState(t, c.Hosts[2], availability.Degraded, "server-02 cannot reach mysql-server")
		setWayOf(c, c.Hosts[1], sim.Dropped)
		blocked := time.Now()
		c.Within(noticed+time.Second, "degraded", isDegraded)
		c.Holds(20*time.Second, "degraded", isDegraded)
		c.World.SetWays(nil)
		opened := time.Now()
		c.Within(recovered+time.Second, "up", hasRecovered(t, c.Hosts[2]))
		time.Sleep(time.Second)
		wantWords(t, wantPeriod(t, c.Hosts[2], availability.Degraded, blocked, opened), "server-02 cannot reach mysql-server")

		c.Hosts[0].Kill() // the journal of the tester has that time, too
		time.Sleep(20 * time.Second)
		wantWords(t, wantPeriod(t, c.Hosts[2], availability.Degraded, blocked, opened), "the client-check from server-02 failed")
		return c.Hosts[1]
	})
}

// TestRepeatsKeepTheirCauses: an incident has neither the host of another one, nor what was over before the time in question.
func TestRepeatsKeepTheirCauses(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		lasts := func(fault func()) (began time.Time) {
			began = time.Now()
			fault()
			time.Sleep(noticed)
			c.World.SetWays(nil)
			time.Sleep(noticed)
			return began
		}
		textSince := func(since time.Time) string {
			history, err := c.Hosts[0].Core().Past.History(t.Context(), sim.Service, since)
			if err != nil {
				t.Fatal(err)
			}
			return history.Text()
		}
		first := lasts(func() { setWayOf(c, c.Hosts[2], sim.Refused) })
		lasts(func() { setWayOf(c, c.Hosts[1], sim.Refused) })
		wantWords(t, textSince(first), "all clients: server-03 cannot reach", "all clients: server-02 cannot reach", "!2 times")

		for _, fault := range []func(){
			func() { setWayOf(c, c.Hosts[1], sim.Refused) },
			func() { blockAt(c, c.Hosts[0], sim.Refused) },
		} {
			lasts(fault)
			wantWords(t, textSince(lasts(fault)), "connection refused", "! times, for")
		}
		return c.Hosts[0]
	})
}

// TestOnlyTesterFails: a host that cannot test has no vote, and the one that remains proves no outage while the active host serves clients.
func TestOnlyTesterFails(t *testing.T) {
	for name, cannotTest := range map[string]func(*sim.Host){
		"dead":            (*sim.Host).Kill,
		"without the key": func(h *sim.Host) { h.SetClientCheck(""); _ = h.Reload() },
	} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
				synctest.Wait()
				cannotTest(c.Hosts[2])
				c.World.SetInside(func(*sim.Host) sim.Inside { return sim.Inside{Serves: true} })
				blockAt(c, c.Hosts[0], sim.Refused)
				isDegraded := hasState(t, c.Hosts[0], availability.Degraded, "server-02 cannot reach mysql-server")
				c.Within(2*noticed, "degraded", isDegraded)
				c.Holds(15*time.Second, "degraded", isDegraded)
				return c.Hosts[0]
			})
		})
	}
}

// TestSingleFailure: one failed test changes no state.
func TestSingleFailure(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		blockAt(c, c.Hosts[0], sim.Refused)
		time.AfterFunc(time.Second, func() { c.World.SetWays(nil) })
		c.Holds(5*time.Second, "up", hasRecovered(t, c.Hosts[0]))
		return c.Hosts[0]
	})
}

// TestThreeTesters: of many standbys, three test. Others replace those that cannot.
func TestThreeTesters(t *testing.T) {
	oneActiveOf(t, 7, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		wantTesters(t, c, 1, 2, 3)
		synctest.Wait()
		c.Hosts[1].SetClientCheck("")
		if err := c.Hosts[1].Reload(); err != nil {
			t.Fatal(err)
		}
		setWayOf(c, c.Hosts[2], sim.Looped)
		c.Hosts[3].Kill()
		time.Sleep(5 * time.Second)
		wantTesters(t, c, 4, 5, 6)
		return c.Hosts[0]
	})
}

// TestNoTester: the operator learns that the key has no effect.
func TestNoTester(t *testing.T) {
	oneActiveOf(t, 2, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		setWayOf(c, c.Hosts[1], sim.Looped)
		c.Holds(55*time.Second, "up", hasState(t, c.Hosts[0], availability.Up))
		c.Within(10*time.Second, "a problem", hasState(t, c.Hosts[0], availability.Up, "no host runs the client-check of mysql-server"))
		reloadClientCheck(t, c, "")
		c.Within(time.Second, "no problem", hasState(t, c.Hosts[0], availability.Up))
		return c.Hosts[0]
	})
}

// TestCheckNeverSucceeded: a wrong check is no outage while clients are served, also if it replaces one that worked.
func TestCheckNeverSucceeded(t *testing.T) {
	oneActiveWith(t, clientCheck(sim.WrongCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, begin := c.Hosts[0], time.Now()
		c.World.SetInside(func(*sim.Host) sim.Inside { return sim.Inside{Serves: true} })
		isMistake := hasState(t, active, availability.Up, "the client-check of mysql-server has never succeeded: connection refused")
		c.Holds(10*time.Second, "a mistake", isMistake)

		reloadClientCheck(t, c, goodCheck)
		c.Within(noticed, "no problem", hasState(t, active, availability.Up))

		reloadClientCheck(t, c, sim.WrongCheck)
		c.Holds(noticed, "no outage", func() string {
			wantProblem(t, active, problem.Unreached.Row, 0)
			return ""
		})
		c.Holds(5*time.Second, "a mistake", isMistake)
		if history, err := active.Core().Past.History(t.Context(), sim.Service, begin); err != nil || len(history.Periods) > 0 {
			t.Errorf("the history has %+v, %v", history.Periods, err)
		}

		reloadClientCheck(t, c, "")
		wantTesters(t, c)
		return active
	})
}

// TestCheckSucceededBeforeRestart: a firewall that comes with the reboot of all hosts is an outage.
func TestCheckSucceededBeforeRestart(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts {
			h.Kill()
		}
		time.Sleep(20 * time.Second)
		blockAt(c, c.Hosts[0], sim.Refused)
		for _, h := range c.Hosts {
			h.Start()
		}
		c.Within(20*time.Second, "down", hasState(t, c.Hosts[0], availability.Down, "the client-check of mysql-server fails at"))
		return c.Hosts[0]
	})
}

// TestFormerActiveTests: a host that has never tested knows of the successes of its testers.
func TestFormerActiveTests(t *testing.T) {
	oneActiveOf(t, 2, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		next.Shutdown()
		next.WipeDisk()
		c.World.SetWays(func(_, _ *sim.Host) sim.Way { return sim.Refused })
		next.Start()
		time.Sleep(10 * time.Second)
		if _, err := move(t, c, next); err != nil {
			t.Fatal(err)
		}
		c.Within(noticed, "degraded", hasState(t, next, availability.Degraded, "server-01 cannot reach mysql-server"))
		return next
	})
}

// TestOutageWithoutTesters: an outage that nobody can confirm any more does not last for ever. Nor is the service up then.
func TestOutageWithoutTesters(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		begin := time.Now()
		blockAt(c, c.Hosts[0], sim.Refused)
		time.Sleep(noticed)
		c.World.SetWays(func(_, _ *sim.Host) sim.Way { return sim.Looped })
		isInDoubt := hasState(t, c.Hosts[0], availability.Degraded, "may be down on server-01")
		c.Within(2*noticed, "degraded", isInDoubt)
		c.Holds(30*time.Second, "degraded", isInDoubt)
		c.World.SetWays(nil)
		c.Within(recovered, "up", hasState(t, c.Hosts[0], availability.Up))
		time.Sleep(time.Second)
		wantWords(t, historyOn(t, c.Hosts[1], sim.Service, begin).Short(), "1 outage", "and degraded for", "may be down")
		return c.Hosts[0]
	})
}

// TestOnlyTesterLeaves: its goodbye does not repair what it has found.
func TestOnlyTesterLeaves(t *testing.T) {
	oneActiveOf(t, 2, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		blockAt(c, c.Hosts[0], sim.Refused)
		time.Sleep(noticed)
		c.Hosts[1].Shutdown()
		c.Holds(30*time.Second, "degraded", hasState(t, c.Hosts[0], availability.Degraded, sim.Service))
		c.World.SetWays(nil)
		c.Hosts[1].Start()
		c.Within(noticed, "up", hasState(t, c.Hosts[0], availability.Up))
		return c.Hosts[0]
	})
}

// TestServerAnswersWithError: the advice is not about the network if the server has answered.
func TestServerAnswersWithError(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		blockAt(c, c.Hosts[0], sim.Rejected)
		time.Sleep(noticed)
		lines := c.Hosts[2].Core().Survey.Assess(t.Context()).Verdict().Explanation()
		wantWords(t, strings.Join(lines, "\n"), "access denied", "Correct what the answer names", "!firewall", "To try another host: mrkmctl move")
		wantWords(t, whyText(t, c.Hosts[2]), "it may have the same fault", "!ready to take over")
		return c.Hosts[0]
	})
}

// TestNoMoveWithoutStandby: no remedy advises a move that would be refused.
func TestNoMoveWithoutStandby(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		advice := func() string {
			time.Sleep(10 * time.Second)
			return strings.Join(c.Hosts[2].Core().Survey.Assess(t.Context()).Verdict().Explanation(), "\n")
		}
		blockAt(c, c.Hosts[0], sim.Refused)
		c.Hosts[1].Break()
		wantWords(t, advice(), "the client-check of mysql-server fails at", "mrkmctl move")
		c.Hosts[2].Break()
		wantWords(t, advice(), "the client-check of mysql-server fails at", "!mrkmctl move")
		c.Hosts[1].Mend()
		c.Hosts[2].Mend()
		return c.Hosts[0]
	})
}

// TestDrainInPlaceOfMove: preempt would undo a move.
func TestDrainInPlaceOfMove(t *testing.T) {
	preempt := func(c *sim.Cluster) {
		clientCheck(goodCheck)(c)
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].Preempt = 3 * time.Second })
		}
	}
	oneActiveWith(t, preempt, func(t *testing.T, c *sim.Cluster) *sim.Host {
		blockAt(c, c.Hosts[0], sim.Refused)
		time.Sleep(noticed)
		wantInWhy(t, c.Hosts[2], "To try another host, run on server-01: mrkmctl drain mysql-server")
		return c.Hosts[0]
	})
}

// TestAnswerNeverEnds: a timeout has no answer to correct, even if some bytes have come.
func TestAnswerNeverEnds(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		advice := func() string {
			time.Sleep(noticed + time.Second)
			return strings.Join(c.Hosts[2].Core().Survey.Assess(t.Context()).Verdict().Explanation(), "\n")
		}
		blockAt(c, c.Hosts[0], sim.Stalled)
		wantWords(t, advice(), "whether the service hangs", "mrkmctl move", "!Correct what the answer names")
		setWayOf(c, c.Hosts[1], sim.Stalled)
		advice()
		wantInWhy(t, c.Hosts[2], "server-02 cannot reach", "whether the service hangs", "To try another host: mrkmctl move")
		return c.Hosts[0]
	})
}

// TestClientChecksOfManyServices: 200 services are each tested every second, with a few packets.
func TestClientChecksOfManyServices(t *testing.T) {
	needs.OnlySoak(t)
	const services = 200
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		defer c.Stop()
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				alias := cfg.Aliases[0]
				cfg.Aliases, cfg.HealthChecks, cfg.ActivityChecks = nil, nil, nil
				for i := range services {
					alias.Name = fmt.Sprintf("shop-%03d", i)
					vip := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 9, byte(i + 1)}), 16)
					cfg.Aliases = append(cfg.Aliases, alias)
					cfg.Duties = append(cfg.Duties, config.Duty{
						Name: alias.Name, VIPs: []config.VIP{{Prefix: vip}}, FollowDuty: true, IgnoreNeighbours: true,
						TakeoverAfter: 3 * time.Second, ActivateTimeout: 8 * time.Second,
					})
				}
			})
			h.SetClientCheck(goodCheck)
			h.Start()
		}
		active := c.Hosts[0]
		time.Sleep(15 * time.Second)
		c.World.TakeTests()
		before := c.Net.Sent(active.Addr).Packets
		time.Sleep(5 * time.Second)
		tests, packets := c.World.TakeTests()[c.Hosts[1]], c.Net.Sent(active.Addr).Packets-before
		t.Logf("in 5 s, a tester ran %d tests, and the active host sent %d packets", tests, packets)
		if tests != 5*services || packets > 200 {
			t.Errorf("want %d tests, and 200 packets at most", 5*services)
		}

		blockAt(c, active, sim.Dropped)
		time.Sleep(noticed)
		down := 0
		for _, s := range c.Hosts[2].Core().Survey.Assess(t.Context()).Services {
			if s.State == availability.Down {
				down++
			}
		}
		if down != services {
			t.Errorf("%d of %d services are down", down, services)
		}
	})
}

// TestWrongHealthCheck: while the health check fails on all hosts and the testers are served, there is no
// outage. It begins when they are not.
func TestWrongHealthCheck(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, standby := c.Hosts[0], c.Hosts[2]
		served := func(_, _ *sim.Host) sim.Way { return sim.Served }
		c.World.SetWays(served)
		c.Hosts[1].Break()
		standby.Break()
		time.Sleep(time.Minute)
		broken := time.Now()
		active.Break()
		isDegraded := hasState(t, standby, availability.Degraded, "but its client-check succeeds")
		c.Within(time.Minute, "noticed", func() string {
			if hasState(t, standby, availability.Up, "fails")() == "" {
				return "the service is up"
			}
			return ""
		})
		c.Within(500*time.Millisecond, "degraded with the first test", isDegraded)
		c.World.SetWays(nil)
		time.AfterFunc(time.Second, func() { c.World.SetWays(served) }) // one lost test changes nothing
		c.Holds(20*time.Second, "degraded", isDegraded)
		past := historyOn(t, standby, sim.Service, broken) // it is down from the failed check until the next test has passed
		if wantWords(t, past.Text(), "is degraded"); len(periodsOf(past, availability.Down)) > 0 {
			t.Errorf("clients are served:\n%s", past.Text())
		}

		c.World.SetWays(nil)
		failed := time.Now()
		c.Within(noticed, "down", findsState(t, standby, availability.Down))
		c.Holds(20*time.Second, "down", findsState(t, standby, availability.Down))
		for _, h := range c.Hosts {
			h.Mend()
		}
		c.Within(time.Minute, "up", findsState(t, standby, availability.Up))
		time.Sleep(time.Second)
		periods := periodsOf(historyOn(t, standby, sim.Service, broken), availability.Down)
		if len(periods) != 1 || periods[0].From.Sub(failed).Abs() > 4*time.Second {
			t.Errorf("the testers have failed since %v, and the outages are %+v", failed, periods)
		}
		return active
	})
}

// TestSomeRequestsFail: no two tests in a row fail, so the service is never down. It has a warning, but not after one hiccup.
func TestSomeRequestsFail(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		isGreen := hasState(t, active, availability.Up)
		warns := hasState(t, active, availability.Up, "the client-check of mysql-server fails now and then, and so may clients: access denied")
		hiccup := func() {
			blockAt(c, active, sim.Rejected)
			time.Sleep(time.Second)
			c.World.SetWays(nil)
			time.Sleep(3 * time.Second)
		}
		hiccup()
		c.Holds(5*time.Second, "one hiccup is no warning", hasRecovered(t, active))
		for range 10 {
			if hiccup(); warns() != "" {
				t.Fatal(warns())
			}
		}
		c.Within(31*time.Second, "the warning ends", isGreen)
		return active
	})
}

// TestHistoryOfSomeRequestsFailing: most of these failures are too short for a state, so the history claims no full uptime.
func TestHistoryOfSomeRequestsFailing(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, begin := c.Hosts[0], time.Now()
		fail := func(length time.Duration) {
			blockAt(c, active, sim.Rejected)
			time.Sleep(length)
			c.World.SetWays(nil)
			time.Sleep(3 * time.Second)
		}
		for range 5 {
			fail(time.Second)
		}
		wantWords(t, historyOn(t, c.Hosts[1], sim.Service, begin).Short(), "perhaps an outage", "fails now and then", "!Uptime: 100 %")
		fail(5 * time.Second)
		wantWords(t, historyOn(t, c.Hosts[1], sim.Service, begin).Short(), "1 outage", "was down for")
		wantInWhy(t, c.Hosts[1], "was down for")
		return active
	})
}

// TestTesterWithoutInterface: the failures of a host that knows that it is cut off from the virtual IP say nothing about the service.
func TestTesterWithoutInterface(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, tester := c.Hosts[0], c.Hosts[1]
		wantTesters(t, c, 1, 2)
		plug := tester.UnplugVIP()
		setWayOf(c, tester, sim.Refused)
		for range 10 {
			time.Sleep(time.Second)
			if s := active.Core().Survey.Assess(t.Context()).Standing(availability.OfService(sim.Service)); s.State != availability.Up {
				t.Fatalf("the service is %v: %+v", s.State, s.Causes)
			}
		}
		plug()
		time.Sleep(noticed)
		if wrong := hasState(t, active, availability.Degraded, "server-02 cannot reach")(); wrong != "" {
			t.Error("with its link, its failures count again: " + wrong)
		}
		c.World.SetWays(nil)
		return active
	})
}

// The service has no health check that `mrkmctl check` could run.
func TestCheckCommandNamesClientCheck(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		active.Edit(func(cfg *config.Config) { cfg.HealthChecks = nil })
		if err := active.Reload(); err != nil {
			n.t.Fatal(err)
		}
		_, err := active.Core().Services.RunCheck(n.t.Context(), sim.Service)
		if control.KindOf(err) != control.NotFound {
			n.t.Fatalf("got %v", err)
		}
		wantWords(n.t, err.Error(), "client-check", "mrkmctl why "+sim.Service)
	})
}
