package sim_test

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// order sends an order to a host and returns the response.
func order(t *testing.T, h *sim.Host, o control.Order) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	steps, err := h.Core().Orders.Order(ctx, o)
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, s := range steps {
		all = append(all, s.Text)
	}
	return strings.Join(all, "\n")
}

// TestDrain: a host gives up its duty without an outage and takes none, also after a restart, until the time is over.
func TestDrain(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h, start := c.Hosts[0], time.Now()
		o := control.Order{Action: "drain", Seconds: 600, Reason: "kernel update", DryRun: true}
		if got := order(t, h, o); got != "moves to server-02" {
			t.Errorf("dry run: %s", got)
		}
		c.Holds(5*time.Second, "a dry run changes nothing", func() string { return c.Acts(h) })
		o.DryRun = false
		if got := order(t, h, o); !strings.HasPrefix(got, "server-02 is active, 0.") {
			t.Errorf("drain: %s", got)
		}
		wantTimes(t, c, start, 50*time.Millisecond, 0, 1)
		wantMarked(t, c, "drained", "mysql-server -> 10.0.0.200 (drained)", "server-01 (drained)")
		h.Shutdown()
		h.Start()
		time.Sleep(5 * time.Second)
		c.Hosts[1].Kill()
		c.Within(10*time.Second, "the third host takes over, not the drained one", func() string { return c.Acts(c.Hosts[2]) })
		answer, err := h.Core().Past.Why(t.Context(), sim.Service)
		if text := answer.Text(time.Now()); err != nil || !strings.Contains(text, "drained by an operator until ") || !strings.Contains(text, ": kernel update") {
			t.Errorf("why: %v\n%s", err, text)
		}
		c.Hosts[2].Break()
		c.Holds(30*time.Second, "no other host can take over", func() string { return c.Acts(c.Hosts[2]) })
		wantMarked(t, c, "drained", "mysql-server -> 10.0.0.200 (drained)", "server-01 (drained)")
		c.Within(10*time.Minute, "the drain ends", func() string { return c.Acts(h) })
		wantMarked(t, c, "drained")
		return h
	})
}

// TestOrdersOnHangingDisk: an order that is not stored fails, and moves nothing. A move needs no disk.
func TestOrdersOnHangingDisk(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h, next := c.Hosts[0], c.Hosts[1]
		h.SlowDisk(20 * time.Second)
		wantWords(t, order(t, h, control.Order{Action: "drain"}), "nothing was drained", "the disk is too slow")
		wantWords(t, order(t, next, control.Order{Action: "freeze"}), "server-01: cannot store the order", "on the other hosts only")
		c.Holds(time.Minute, "the drain has no effect", func() string { return c.Acts(h) })
		wantMarked(t, c, "drained")
		wantWords(t, order(t, next, control.Order{Action: "unfreeze"}), "!has ended now")
		wantWords(t, order(t, h, control.Order{Action: "move", Alias: sim.Service}), "server-02 is active")
		h.SlowDisk(0)
		time.Sleep(time.Minute) // for the last slow write
		return next
	})
}

// TestEndsOnHangingDisk: a service does not stay down because the only working host cannot store the end of its holds.
func TestEndsOnHangingDisk(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		h := c.Hosts[1]
		order(t, h, control.Order{Action: "drain"})
		order(t, h, control.Order{Action: "freeze"})
		h.SlowDisk(20 * time.Second)
		wantWords(t, order(t, h, control.Order{Action: "undrain"}), "the drain has ended now, but a restart")
		wantMarked(t, c, "drained")
		wantWords(t, order(t, c.Hosts[0], control.Order{Action: "unfreeze"}), "server-02: the freeze has ended now, but a restart")
		wantMarked(t, c, "frozen")
		c.Hosts[0].Break()
		c.Within(time.Minute, "the host with the hanging disk takes over", func() string { return c.Acts(h) })
		h.SlowDisk(0)
		time.Sleep(time.Minute) // for the last slow write
		return h
	})
}

// wantMarked compares the names that the table of the last host marks as drained or frozen.
func wantMarked(t *testing.T, c *sim.Cluster, mark string, want ...string) {
	t.Helper()
	time.Sleep(time.Second)
	table := control.TableText(control.Table(c.Hosts[len(c.Hosts)-1].Core().View()))
	if got := regexp.MustCompile(`\S+ (-> \S+ )?\(`+mark+`\)`).FindAllString(table, -1); !slices.Equal(got, want) {
		t.Errorf("%s: %q, want %q in\n%s", mark, got, want, table)
	}
}

// TestOrdersInPartition: a host whose link to the others was cut a moment ago keeps its duty, and the operator does not wait
// for minutes to hear that.
func TestOrdersInPartition(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		heal := c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[0].Addr}, []netip.Addr{c.Hosts[1].Addr, c.Hosts[2].Addr}))
		time.Sleep(4 * time.Second)
		start := time.Now()
		if got := order(t, c.Hosts[0], control.Order{Action: "drain"}); !strings.HasPrefix(got, "STAYS HERE") || time.Since(start) > 5*time.Second {
			t.Errorf("drain: %s, after %v", got, time.Since(start))
		}
		got := order(t, c.Hosts[0], control.Order{Action: "freeze", Alias: sim.Service})
		if !strings.Contains(got, "server-02: no response") || !strings.Contains(got, "on the other hosts only") {
			t.Errorf("freeze: %s", got)
		}
		order(t, c.Hosts[0], control.Order{Action: "unfreeze", Alias: sim.Service})
		heal()
		time.Sleep(5 * time.Second)
		order(t, c.Hosts[0], control.Order{Action: "undrain"})

		// The host still believes that the others can take over, but none replies.
		heal = c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[1].Addr}, []netip.Addr{c.Hosts[0].Addr, c.Hosts[2].Addr}))
		time.Sleep(time.Second)
		start = time.Now()
		if got := order(t, c.Hosts[1], control.Order{Action: "drain"}); !strings.HasPrefix(got, "STAYS HERE") || time.Since(start) > 10*time.Second {
			t.Errorf("drain: %s, after %v", got, time.Since(start))
		}
		heal()
		time.Sleep(5 * time.Second)
		return c.Hosts[0]
	})
}

// TestOrdersOnBothSides: during a partition, an operator drains the active host on one side and freezes the duty on the other
// side. Afterwards it stays on the host that was not drained.
func TestOrdersOnBothSides(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		heal := c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[0].Addr}, []netip.Addr{c.Hosts[1].Addr, c.Hosts[2].Addr}))
		time.Sleep(20 * time.Second)
		order(t, c.Hosts[0], control.Order{Action: "drain"})
		order(t, c.Hosts[1], control.Order{Action: "freeze", Alias: sim.Service})
		healed := time.Now()
		heal()
		time.Sleep(20 * time.Second)
		wantTimes(t, c, healed, 0, 400*time.Millisecond, 0)
		return c.Hosts[1]
	})
}

// TestMove: a duty goes to the wanted host and stays there. A host that cannot take over does not get it.
func TestMove(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		c.Hosts[1].Break()
		time.Sleep(5 * time.Second)
		o := control.Order{Action: "move", Alias: sim.Service, To: "server-02"}
		if got := order(t, c.Hosts[2], o); !strings.Contains(got, "nothing was moved") || !strings.Contains(got, "mrkmctl check") {
			t.Errorf("to an unhealthy host: %s", got)
		}
		if got := order(t, c.Hosts[2], control.Order{Action: "move", Alias: "mysql-servr"}); got != "no host has the service mysql-servr; did you mean mysql-server?" {
			t.Errorf("a typing error: %s", got)
		}
		c.Hosts[1].Mend()
		time.Sleep(5 * time.Second)
		o.To = "server-03"
		if got := order(t, c.Hosts[1], o); !strings.HasPrefix(got, "server-03 is active, 0.") {
			t.Errorf("move: %s", got)
		}
		wantTimes(t, c, start, 100*time.Millisecond, 0, 1)
		return c.Hosts[2]
	})
}

// TestMoveOutlastsLostPackets: the end of a hold can arrive before the news of the takeover. The master does not take the service back.
func TestMoveOutlastsLostPackets(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		master, target := c.Hosts[0], c.Hosts[2]
		moves := 0
		for range 40 {
			start := time.Now()
			c.Net.SetLoss(0.25)
			got := order(t, target, control.Order{Action: "move", Alias: sim.Service, To: target.Addr.String()})
			c.Net.SetLoss(0)
			time.Sleep(3 * time.Second)
			if strings.HasPrefix(got, "server-03 is active") {
				moves++
				wantTimes(t, c, start, 3*time.Second, 0, 1)
			}
			c.Within(time.Minute, "the move back, which a hold whose end was lost delays", func() string {
				order(t, master, control.Order{Action: "move", Alias: sim.Service, To: master.Addr.String()})
				time.Sleep(time.Second)
				return c.Acts(master)
			})
		}
		if moves < 30 {
			t.Errorf("only %d moves have succeeded", moves)
		}
		return master
	})
}

// TestOrdersMeet: a move does not end the drain of a third host, and --undrain without a name ends the drain of one alias.
func TestOrdersMeet(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		order(t, c.Hosts[1], control.Order{Action: "drain", Alias: sim.Service})
		order(t, c.Hosts[0], control.Order{Action: "move", Alias: sim.Service, To: "server-03"})
		c.Hosts[0].Break()
		time.Sleep(5 * time.Second)
		if got := order(t, c.Hosts[2], control.Order{Action: "drain", DryRun: true}); !strings.HasPrefix(got, "STAYS HERE") {
			t.Errorf("the second host can take over although it is drained: %s", got)
		}
		order(t, c.Hosts[1], control.Order{Action: "undrain"})
		time.Sleep(time.Second)
		if got := order(t, c.Hosts[2], control.Order{Action: "drain"}); !strings.HasPrefix(got, "server-02 is active") {
			t.Errorf("the drain of the second host has ended: %s", got)
		}
		return c.Hosts[1]
	})
}

// TestFreeze: the duty stays, whatever happens, until the operator allows changes again.
func TestFreeze(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		if got := order(t, c.Hosts[1], control.Order{Action: "freeze", Alias: sim.Service}); got != "no automatic changes on server-01, server-02, server-03" {
			t.Errorf("freeze: %s", got)
		}
		frozen := sim.Service + " -> 10.0.0.200 (frozen)"
		wantMarked(t, c, "frozen", frozen, frozen, frozen)
		c.Hosts[0].Break()
		c.Holds(30*time.Second, "the duty stays on an unhealthy host", func() string { return c.Acts(c.Hosts[0]) })
		if got := order(t, c.Hosts[2], control.Order{Action: "unfreeze", Alias: sim.Service}); !strings.HasPrefix(got, "automatic changes again on ") {
			t.Errorf("unfreeze: %s", got)
		}
		c.Within(5*time.Second, "the next host takes over", func() string { return c.Acts(c.Hosts[1]) })
		wantMarked(t, c, "frozen")
		return c.Hosts[1]
	})
}

// TestFreezeNamesAbsentHosts: freeze and unfreeze succeed without a host that is away. They name it,
// and the remedy that they print works.
func TestFreezeNamesAbsentHosts(t *testing.T) {
	cases := []struct {
		state string
		leave func(*sim.Host)
		alias string
	}{
		{state: "dead", leave: (*sim.Host).Kill, alias: sim.Service},
		{state: "dead", leave: (*sim.Host).Kill},
		{state: "stopped", leave: (*sim.Host).Shutdown, alias: sim.Service},
		{state: "stopped", leave: (*sim.Host).Shutdown},
	}
	for _, tc := range cases {
		t.Run(tc.state+"/"+tc.alias, func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				active, absent := c.Hosts[0], c.Hosts[1]
				want := func(action control.Action, text string) {
					t.Helper()
					steps, err := active.Core().Orders.Order(t.Context(), control.Order{Action: action, Alias: tc.alias})
					var lines []string
					for _, s := range steps {
						lines = append(lines, s.Text)
						if s.Failed {
							t.Errorf("%s has the exit status 1: %s", action, s.Text)
						}
					}
					if got := strings.Join(lines, "\n"); err != nil || got != text {
						t.Errorf("%s: %v, got:\n%s\nwant:\n%s", action, err, got, text)
					}
				}
				want(control.Freeze, "no automatic changes on server-01, server-02, server-03")
				time.Sleep(5 * time.Second)
				tc.leave(absent)
				time.Sleep(time.Minute)

				notReached := "not reached: server-02 (" + tc.state + "). "
				want(control.Freeze, "no automatic changes on server-01, server-03\n"+notReached+
					"A host that misses the freeze can take over: run this command again when it is back")
				want(control.Unfreeze, "automatic changes again on server-01, server-03\n"+notReached+
					"A frozen host returns frozen, and takes over nothing: run this command again when it is back")

				absent.Start()
				time.Sleep(10 * time.Second)
				frozen := sim.Service + " -> 10.0.0.200 (frozen)"
				wantMarked(t, c, "frozen", frozen)
				want(control.Unfreeze, "automatic changes again on server-01, server-02, server-03")
				active.Break()
				c.Within(time.Minute, "the host that was away takes over", func() string { return c.Acts(absent) })
				return absent
			})
		})
	}
}

// TestDoctor: a rule that blocks one direction between two hosts is named as such.
func TestDoctor(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		examine := func() string {
			d, err := c.Hosts[2].Core().Survey.Doctor(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return d.Text()
		}
		if got := examine(); !strings.HasPrefix(got, "Nothing is wrong.\n") {
			t.Errorf("a good cluster:\n%s", got)
		}
		time.Sleep(5 * time.Second)
		heal := c.Net.Cut(func(from, to netip.Addr) bool { return from == c.Hosts[0].Addr && to == c.Hosts[1].Addr })
		got := examine()
		heal()
		if want := "  packets from server-01 to server-02 do not arrive"; !strings.Contains(got, want) || strings.Contains(got, "from server-02 to server-01") {
			t.Errorf("one direction is cut:\n%s", got)
		}
		if found := c.Hosts[2].Core().Survey.Problems(t.Context()); len(found) != 1 {
			t.Errorf("what was measured is not disproved yet: %+v", found)
		}
		time.Sleep(time.Minute)
		if found := c.Hosts[2].Core().Survey.Problems(t.Context()); len(found) != 0 {
			t.Errorf("the hosts did not measure again: %+v", found)
		}

		c.Hosts[2].Edit(func(cfg *config.Config) {
			cfg.Duties[0].VIPs = []config.VIP{{Prefix: netip.MustParsePrefix("10.0.0.101/24")}}
		})
		if err := c.Hosts[2].Reload(); err != nil {
			t.Fatal(err)
		}
		if got, want := examine(), "Warning:\n  vip of "+sim.Service+" differs: "; !strings.Contains(got, want) {
			t.Errorf("the hosts have different virtual IPs, want %q:\n%s", want, got)
		}
		return c.Hosts[0]
	})
}

// TestFailedMoveHasOneSuccessor: the hosts that were held back do not all take the free service.
func TestFailedMoveHasOneSuccessor(t *testing.T) {
	oneActiveOf(t, 4, attaches, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Net.SetDelay(time.Millisecond, 40*time.Millisecond)
		c.Hosts[1].FailHooks(true)
		for range 12 {
			began := time.Now()
			if got := order(t, c.Hosts[1], control.Order{Action: "move", Alias: sim.Service, To: "server-02"}); !strings.HasPrefix(got, "NOT MOVED") {
				t.Fatalf("move: %s", got)
			}
			time.Sleep(10 * time.Second)
			for _, h := range c.Hosts[2:] {
				if took := h.Logged(began, "taking the duty"); took != nil {
					t.Fatalf("%v goes before the master: %v", h.Addr, took)
				}
			}
			if err := c.Hosts[1].Reload(); err != nil { // it forgives the failure
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		c.Hosts[1].FailHooks(false)
		return c.Hosts[0]
	})
}

// TestFailedMoveFollowsRanks: the service does not go to the lowest address.
func TestFailedMoveFollowsRanks(t *testing.T) {
	ranked := func(c *sim.Cluster) {
		attaches(c)
		for i, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].Rank = 50 * (i + 1) })
		}
	}
	oneActiveOf(t, 4, ranked, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[3]
		order(t, active, control.Order{Action: "move", Alias: sim.Service, To: "server-04"})
		c.Hosts[0].Break()
		c.Hosts[1].FailHooks(true)
		time.Sleep(10 * time.Second)
		wantWords(t, order(t, active, control.Order{Action: "move", Alias: sim.Service, To: "server-02"}), "NOT MOVED")
		time.Sleep(10 * time.Second)
		c.Hosts[0].Mend()
		return active
	})
}

// TestMoveToAHostWhoseHookHangs: the outage ends as soon as it is clear that the wanted host cannot become active.
func TestMoveToAHostWhoseHookHangs(t *testing.T) {
	oneActiveWith(t, attaches, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].HangHooks()
		start := time.Now()
		got := order(t, c.Hosts[2], control.Order{Action: "move", Alias: sim.Service, To: "server-02"})
		if !strings.HasPrefix(got, "NOT MOVED, because on-activate fails on server-02") {
			t.Errorf("move: %s", got)
		}
		end := c.Hosts[2]
		c.Within(3*time.Second, "another host is active", func() string {
			if c.Acts(c.Hosts[0]) == "" {
				end = c.Hosts[0]
			}
			return c.Acts(end)
		})
		if took := time.Since(start); took > 12*time.Second {
			t.Errorf("no host was active for %v", took)
		}
		return end
	})
}

// TestMoveLosesItsTarget: the outage is as short as that of any failover, also if the command has run on the lost host.
func TestMoveLosesItsTarget(t *testing.T) {
	for name, story := range map[string]struct {
		commandOn int
		lose      func(*sim.Host)
		reply     string
	}{
		"it dies":                  {2, (*sim.Host).Kill, "NOT MOVED, because server-02 does not respond"},
		"it dies with the command": {1, (*sim.Host).Kill, ""},
		"it is shut down":          {0, (*sim.Host).Shutdown, "NOT MOVED, because server-02 can no longer take over"},
	} {
		t.Run(name, func(t *testing.T) {
			withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
				c.Hosts[0].EditUnit("mount", func(u *sim.Unit) { u.StopTakes = 3 * time.Second })
				start, reply := time.Now(), make(chan string, 1)
				go func() {
					reply <- order(t, c.Hosts[story.commandOn], control.Order{Action: "move", Alias: sim.Service, To: "server-02"})
				}()
				time.Sleep(time.Second)
				if got := statusText(t, c.Hosts[2]); !strings.Contains(got, "server-03 (held for move)") {
					t.Errorf("status during the move:\n%s", got)
				}
				story.lose(c.Hosts[1])
				end := c.Hosts[2]
				c.Within(time.Minute, "another host is active", func() string {
					if c.Acts(c.Hosts[0]) == "" {
						end = c.Hosts[0]
					}
					return c.Acts(end)
				})
				if none, _, _ := c.World.VIPTimes(start); none > 5*time.Second {
					t.Errorf("no host had the VIP for %v", none)
				}
				if got := <-reply; !strings.HasPrefix(got, story.reply) {
					t.Errorf("move: %s", got)
				}
				return end
			})
		})
	}
}

// TestMoveTargetOutlivesRestart: a daemon that restarts during a move still ends its hold when the target is lost.
func TestMoveTargetOutlivesRestart(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		source, target, other := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		source.EditUnit("mount", func(u *sim.Unit) { u.StopTakes = 3 * time.Second })
		reply := make(chan string, 1)
		go func() { reply <- order(t, target, control.Order{Action: "move", Alias: sim.Service, To: "server-02"}) }()
		defer func() { <-reply }()
		time.Sleep(time.Second)
		other.Shutdown()
		other.Start()
		time.Sleep(time.Second)
		target.Kill()
		source.Break()
		c.Within(10*time.Second, "the last working host is active", func() string { return c.Acts(other) })
		return other
	})
}

// TestHeldDaemonJoinsLate: a target that a restarted daemon has not met yet is not lost.
func TestHeldDaemonJoinsLate(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		source, held, target := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		source.EditUnit("mount", func(u *sim.Unit) { u.StopTakes = 20 * time.Second })
		time.AfterFunc(time.Second, func() {
			held.Shutdown()
			c.Net.Pause(held.Addr, 3*time.Second)
			held.Start()
		})
		if got := order(t, source, control.Order{Action: "move", Alias: sim.Service, To: "server-03"}); !strings.HasPrefix(got, "server-03 is active") {
			t.Errorf("move: %s", got)
		}
		if held.Logged(time.Time{}, "giving up a move") != nil {
			t.Error("the restarted daemon has ended its hold")
		}
		return target
	})
}

// TestMoveOutlastsBlip: a target that is unfit only while the old host still stops, or that one host does not hear, gets the service.
func TestMoveOutlastsBlip(t *testing.T) {
	for name, blip := range map[string]func(c *sim.Cluster){
		"its daemon is stopped for a while": func(c *sim.Cluster) {
			c.Hosts[2].Shutdown()
			time.Sleep(3 * time.Second)
			c.Hosts[2].Start()
		},
		"one path is cut": func(c *sim.Cluster) {
			heal := c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[1].Addr}, []netip.Addr{c.Hosts[2].Addr}))
			time.AfterFunc(30*time.Second, heal)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
				c.Hosts[0].EditUnit("mount", func(u *sim.Unit) { u.StopTakes = 20 * time.Second })
				c.Hosts[2].EditUnit("mount", func(u *sim.Unit) { u.StartTakes = 3 * time.Second })
				reply := make(chan string, 1)
				go func() {
					reply <- order(t, c.Hosts[1], control.Order{Action: "move", Alias: sim.Service, To: "server-03"})
				}()
				time.Sleep(time.Second)
				blip(c)
				if got := <-reply; !strings.HasPrefix(got, "server-03 is active") {
					t.Errorf("move: %s", got)
				}
				return c.Hosts[2]
			})
		})
	}
}

// TestOrdersNameTheirHost: why says on which host an operator gave an order, also after that host has died.
func TestOrdersNameTheirHost(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		order(t, c.Hosts[2], control.Order{Action: "move", Alias: sim.Service, To: "server-02"})
		order(t, c.Hosts[2], control.Order{Action: "freeze", Alias: sim.Service, Reason: "audit"})
		order(t, c.Hosts[1], control.Order{Action: "unfreeze", Alias: sim.Service})
		c.Hosts[2].Kill()
		time.Sleep(20 * time.Second)
		h, err := c.Hosts[0].Core().Past.History(t.Context(), sim.Service, start)
		for _, want := range []string{
			"an operator on server-03 moved it from server-01 to server-02",
			"server-01  an operator on server-03 moved it from this host to server-02",
			"server-02  an operator on server-03 froze mysql-server: audit",
			"server-01  an operator on server-02 allowed automatic changes again",
			"server-02  an operator allowed automatic changes again",
		} {
			if err != nil || !strings.Contains(h.Text(), want) {
				t.Errorf("%v; want %q in\n%s", err, want, h.Text())
			}
		}
		c.Hosts[2].Start()
		time.Sleep(10 * time.Second)
		return c.Hosts[1]
	})
}

// TestFreezeDuringTakeover: a dry run warns that the takeover may be the last one.
func TestFreezeDuringTakeover(t *testing.T) {
	oneActiveWith(t, attaches, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].HangHooks()
		c.Hosts[0].Kill()
		time.Sleep(6 * time.Second)
		steps, err := c.Hosts[2].Core().Orders.Order(t.Context(), control.Order{Action: control.Freeze, DryRun: true})
		wantWords(t, fmt.Sprint(steps, err), "a host is taking over. If that fails, no standby takes over", "!NO HOST")
		time.Sleep(2 * time.Minute)
		return c.Hosts[2]
	})
}

// TestFreezeOfServiceThatIsDown: the operator hears that the order prolongs the outage.
func TestFreezeOfServiceThatIsDown(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reply := func() string {
			steps, err := c.Hosts[0].Core().Orders.Order(t.Context(), control.Order{Action: control.Freeze, DryRun: true})
			return fmt.Sprint(steps, err)
		}
		wantWords(t, reply(), "no automatic changes", "!NO HOST")
		for _, h := range c.Hosts {
			h.Break()
		}
		time.Sleep(10 * time.Second)
		wantWords(t, reply(), "NO HOST SERVES IT NOW, and no standby takes over until you run: mrkmctl unfreeze all")
		c.Hosts[0].Mend()
		time.Sleep(10 * time.Second)
		c.Hosts[1].Mend()
		c.Hosts[2].Mend()
		return c.Hosts[0]
	})
}
