package sim_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

// This file has faults of hosts whose daemons run and are heard. No output may call them fine.

// wantWords checks that a text has the words, and lacks those that begin with "!".
func wantWords(t *testing.T, text string, all ...string) {
	t.Helper()
	for _, want := range all {
		if words, lacks := strings.CutPrefix(want, "!"); strings.Contains(text, words) == lacks {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
}

func whyText(t *testing.T, h *sim.Host) string {
	t.Helper()
	answer, err := h.Core().Past.Why(t.Context(), sim.Service)
	if err != nil {
		t.Fatal(err)
	}
	return answer.Text(time.Now())
}

// TestStandbyWithoutIPv6: that is a warning before the failover, and changes no order.
func TestStandbyWithoutIPv6(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].SwitchOffIPv6()
		if err := c.Hosts[1].Reload(); err != nil { // a real host wakes its duties when an address changes
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		wantWords(t, whyText(t, c.Hosts[2]), "server-02 would serve mysql-server only by IPv4, or only by IPv6", "server-02 would take over")
		return c.Hosts[0]
	})
}

// TestDamagedVoter: --why and --arbiter agree that no host could take over, and the remedy works.
func TestDamagedVoter(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		voter := c.Hosts[2]
		file := filepath.Join(voter.Disk(), "lib", "murakumo", "arbiter.db")
		voter.Shutdown()
		if err := os.WriteFile(file, bytes.Repeat([]byte("garbage!"), 4096), 0o600); err != nil {
			t.Fatal(err)
		}
		voter.Start()
		time.Sleep(5 * time.Second)
		for _, h := range c.Hosts[:3] {
			wantWords(t, whyText(t, h), "If server-01 died now, no host could take over: mysql-server would have no quorum (server-03 not voting).", "!would take over",
				"Delete "+file+" there, then run: systemctl restart murakumo")
			a, err := h.Core().Survey.Arbiter(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			wantWords(t, control.ArbiterText(a), "no host can take over: too few voters would work")
		}
		voter.Shutdown()
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		voter.Start()
		time.Sleep(15 * time.Second)
		wantWords(t, whyText(t, c.Hosts[1]), "If server-01 died now, server-02 would take over", "!voter")
		return c.Hosts[0]
	})
}

// TestVerifyNeverSucceeds: an on-activate that succeeds each time does not end the problem.
func TestVerifyNeverSucceeds(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				cfg.Duties[0].OnActivate, cfg.Duties[0].Verify = config.Command{"true"}, config.Command{sim.CloudProgram, "plain"}
			})
		}
	}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(30 * time.Second)
		for range 20 {
			wantProblem(t, c.Hosts[1], problem.VerifyFails.Row, 1)
			time.Sleep(3100 * time.Millisecond)
		}
		wantWords(t, whyText(t, c.Hosts[1]), "verify of mysql-server keeps failing on server-01")
		c.Cloud.Give(c.Hosts[0].Addr)
		time.Sleep(15 * time.Second)
		wantProblem(t, c.Hosts[1], problem.VerifyFails.Row, 0)
		return c.Hosts[0]
	})
}

// TestRoundActivateFails: with activity-check, a host whose on-activate has failed stays active.
func TestRoundActivateFails(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		c.Start()
		defer c.Stop()
		c.Within(time.Minute, "the cluster comes up", func() string { return c.Settled(c.Hosts[0]) })
		begin, asked := time.Now(), c.Hosts[2]
		history := func() string {
			past, err := asked.Core().Past.History(t.Context(), sim.Service, begin)
			if err != nil {
				t.Error(err)
			}
			return past.Text()
		}
		c.Hosts[1].FailHooks(true)
		c.Hosts[0].Break()
		time.Sleep(30 * time.Second)
		if all := asked.Core().Survey.Problems(t.Context()); len(all) == 0 || all[0].Severity() != problem.Critical || all[0].Host != "server-02" {
			t.Errorf("the hook is no critical problem: %+v", all)
		}
		const remedy = "then run there: systemctl reload murakumo"
		wantWords(t, whyText(t, asked), "is degraded", "its on-activate failed", remedy, "!run-hook")
		wantWords(t, history(), "degraded", "on-activate failed", "!run-hook")

		c.Hosts[0].Mend()
		time.Sleep(30 * time.Second)
		if all := asked.Core().Survey.Problems(t.Context()); len(all) > 0 {
			t.Errorf("the master is back: %+v", all)
		}
		wantWords(t, whyText(t, asked), "!is degraded", "was down for")
		wantWords(t, history(), "degraded for", "on-activate failed", "!run-hook")
	})
}

// TestFirstHostAfterPowerFailure: a host without services knows none before another host has answered.
// It must not conclude that all is well.
func TestFirstHostAfterPowerFailure(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, services := fleet(t, 4, 1)
		c.Start()
		defer c.Stop()
		c.Within(time.Minute, "the service runs", func() string { return services[0].isActiveOnce(c) })
		time.Sleep(time.Minute)
		for _, h := range c.Hosts {
			h.Kill()
		}
		first := c.Hosts[3]
		first.Start()
		for since := time.Now(); time.Since(since) < time.Minute; time.Sleep(250 * time.Millisecond) {
			if v := first.Core().Survey.Assess(t.Context()).Verdict(); v.Level == doctor.LevelOK {
				t.Fatalf("after %v, the verdict is %q", time.Since(since), v.Text)
			}
		}
	})
}

// TestOutageOlderThanDaemons: all hosts boot, and the service does not start. The journals have the beginning of the outage.
func TestOutageOlderThanDaemons(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, services := fleet(t, 3, 1)
		c.Start()
		defer c.Stop()
		c.Within(time.Minute, "the service runs", func() string { return services[0].isActiveOnce(c) })
		time.Sleep(5 * time.Second) // an outage right after a takeover can be older than that
		headlineAfter := func(change func(*sim.Host)) string {
			for _, h := range c.Hosts {
				change(h)
			}
			time.Sleep(time.Minute)
			return c.Hosts[0].Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now())
		}
		if headline := headlineAfter((*sim.Host).Break); !strings.Contains(headline, "DOWN for ") || !strings.Contains(headline, " 60 s") {
			t.Errorf("the daemons have seen it begin, and say %q", headline)
		}
		for _, h := range c.Hosts {
			h.Kill()
		}
		wantWords(t, headlineAfter((*sim.Host).Start), "DOWN for about 2 min")
	})
}

// TestStatusAfterStandstill: heartbeats that have waited to be read do not prove that the active host still lives.
func TestStatusAfterStandstill(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, asked := c.Hosts[0], c.Hosts[2]
		c.Hosts[1].Break()
		time.Sleep(10 * time.Second)
		asked.Core().Survey.Assess(t.Context())
		time.AfterFunc(2*time.Second, func() { time.AfterFunc(20*time.Second, active.Unplug()) })
		asked.Stall(6 * time.Second)
		time.Sleep(100 * time.Millisecond)
		if asked.Core().Survey.Assess(t.Context()).Standing(availability.OfService(sim.Service)).State == availability.Up {
			t.Error("the service is up, 4 s after its host was cut off")
		}
		time.Sleep(30 * time.Second)
		c.Hosts[1].Mend()
		return c.Hosts[2]
	})
}

// TestStatusBesideFlappingLink: the heartbeats of a host arrive between the looks, and none of its replies does.
func TestStatusBesideFlappingLink(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		flapping, asked := c.Hosts[1], c.Hosts[2]
		level := asked.Core().Survey.Assess(t.Context()).Verdict().Level
		if level != doctor.LevelOK {
			t.Fatalf("before the fault: %s", level)
		}
		for i, want := range []doctor.Level{doctor.LevelOK, doctor.LevelUnknown} {
			time.Sleep(2 * time.Second)
			heal := c.Net.Cut(sim.Deaf(flapping.Addr))
			if level = asked.Core().Survey.Assess(t.Context()).Verdict().Level; level != want {
				t.Errorf("after %d missed requests: got %s, want %s", i+1, level, want)
			}
			heal()
		}
		return c.Hosts[0]
	})
}
