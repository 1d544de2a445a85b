package sim_test

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// witnesses are those that notice first that a node is gone or back: any of the others.
var witnesses = regexp.MustCompile(`server-0\d  (server-0\d (no longer )?responds)`)

var clocks = regexp.MustCompile(`(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d(\.\d)?|down for [\d.]+ s`)

// wantWhy compares the explanation that a host gives, without its times.
func wantWhy(t *testing.T, h *sim.Host, want string) {
	t.Helper()
	answer, err := h.Core().Past.Why(t.Context(), sim.Service)
	if err != nil {
		t.Fatal(err)
	}
	if got := witnesses.ReplaceAllString(clocks.ReplaceAllString(answer.Text(time.Now()), "T"), "another    $1"); got != want {
		t.Errorf("%s explains:\n%s\nwant:\n%s", h.Addr, got, want)
	}
}

// TestLastResponse: reports date the silence of a host from its last response. It is declared dead much later.
func TestLastResponse(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1999 * time.Millisecond)))
		killed := time.Now() // at the end of a second, so the last heartbeat is in the same one
		c.Hosts[0].Kill()
		time.Sleep(time.Minute)
		for _, h := range c.Hosts[1:] {
			wantWords(t, whyText(t, h), "has not responded since "+killed.Local().Format(time.TimeOnly))
			for _, f := range h.Core().Survey.Problems(t.Context()) {
				if f.Kind == problem.KindDead && killed.Sub(f.Since).Abs() > time.Second {
					t.Errorf("%s since %v, but it was killed at %v", f.Text, f.Since, killed)
				}
			}
		}
		return c.Hosts[1]
	})
}

// TestCrashBeforeQuickReturn: the active host is back before any other one misses it. The history has its outage all the same.
func TestCrashBeforeQuickReturn(t *testing.T) {
	for name, meanwhile := range map[string]func(*sim.Host){"with its disk": func(*sim.Host) {}, "with an empty disk": (*sim.Host).WipeDisk} {
		t.Run(name, func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				since, active := time.Now(), c.Hosts[0]
				time.Sleep(2*journal.AliveEvery - time.Second - since.Sub(active.Journal()[0].Time)%journal.AliveEvery) // long after a sign of life
				killed := time.Now()
				active.Kill()
				meanwhile(active)
				time.Sleep(time.Second)
				active.Start()
				time.Sleep(time.Minute)
				history, err := c.Hosts[1].Core().Past.History(t.Context(), sim.Service, since)
				if err != nil || len(history.Periods) != 1 {
					t.Fatalf("got %+v, %v; want one outage", history.Periods, err)
				}
				if early := killed.Sub(history.Periods[0].From); early.Abs() > 2*time.Second {
					t.Errorf("the outage begins %v before the crash", early)
				}
				if c.Acts(c.Hosts[1]) == "" { // it can hear that the other one is a standby before that one is ready
					return c.Hosts[1]
				}
				return active
			})
		})
	}
}

// TestWhyDeletedEverywhere: the service is in the files, and in no table.
func TestWhyDeletedEverywhere(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 2)
		c.OneActive()
		defer c.Stop()
		for _, h := range c.Hosts {
			h.Start()
		}
		time.Sleep(10 * time.Second)
		for _, h := range c.Hosts {
			if err := h.Core().Services.DeleteRecords(t.Context(), []string{sim.Service}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		_, err := c.Hosts[0].Core().Past.Why(t.Context(), sim.Service)
		wantWords(t, fmt.Sprint(err), "mrkmctl delete has removed it", "mrkmctl add")
		if v := c.Hosts[0].Core().Survey.Assess(t.Context()).Verdict(); v.Level != "warning" || !strings.Contains(v.Text, "so clients get no address") {
			t.Errorf("the verdict is %+v", v)
		}
	})
}

// TestWhy: every host explains a failover in the same words, from the journals of all.
func TestWhy(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		begin := time.Now()
		c.Hosts[0].Break()
		time.Sleep(90 * time.Second)
		for _, h := range c.Hosts {
			wantWhy(t, h, `mysql-server has been active on server-02 (10.0.0.2) since T, for 1 minute.
server-02 took over because the health check on server-01 failed: the service does not answer.
If server-02 died now, server-03 would take over after 3 s.
No automatic failback to server-01 (preempt is off on server-02).
mysql-server was T, until T. All outages: mrkmctl why mysql-server --since 7d

To do:
  the check of mysql-server fails on server-01: the service does not answer. Repair the service on server-01, or its check. To test it there: mrkmctl check mysql-server

Hosts:
  server-01  master     unhealthy since T: the service does not answer
  server-02  secondary  active
  server-03  backup     healthy, ready to take over

What happened:
  T  server-01  unhealthy: the service does not answer
  T  server-01  released the service: unhealthy, server-02 can take over
  T  server-02  takes over: server-01 has released the service
  T  server-02  active
`)
		}

		c.Hosts[1].Kill()
		time.Sleep(90 * time.Second)
		c.Hosts[1].Start()
		time.Sleep(5 * time.Second)
		wantWhy(t, c.Hosts[0], `mysql-server has been active on server-03 (10.0.0.3) since T, for 1 minute.
server-03 took over because server-02 lost its power, or was reset.
If server-03 died now, server-02 would take over after 3 s.
No automatic failback to server-02 (preempt is off on server-03). To move it: mrkmctl move mysql-server server-02
mysql-server was T, until T. All outages: mrkmctl why mysql-server --since 7d

To do:
  the check of mysql-server fails on server-01: the service does not answer. Repair the service on server-01, or its check. To test it there: mrkmctl check mysql-server

Hosts:
  server-01  master     unhealthy since T: the service does not answer
  server-02  secondary  healthy, ready to take over
  server-03  backup     active

What happened:
  T  server-03  takes over: server-02 was active and is silent
  T  server-03  active
  T  another    server-02 no longer responds
  T  server-02  the daemon started; the one before was killed, or the host lost power
  T  another    server-02 responds
`)
		wantIncidents(t, c, begin)
		for _, h := range c.Hosts {
			for _, e := range h.Journal() {
				if duty := e.Event == journal.Taking || e.Event == journal.Active || e.Event == journal.Inactive; duty && e.Cause.String() != e.Why {
					t.Errorf("%s has no code for %q", h.Addr, e.Why)
				}
			}
		}
		return c.Hosts[2]
	})
}

// wantIncidents checks that every host knows later how long clients were out: when the service failed, and when the host died.
func wantIncidents(t *testing.T, c *sim.Cluster, begin time.Time) {
	t.Helper()
	none, _, _ := c.World.VIPTimes(begin)
	for _, h := range c.Hosts {
		past, err := h.Core().Past.History(t.Context(), sim.Service, begin)
		if err != nil || len(past.Incidents) != 2 {
			t.Fatalf("%s: %v\n%s", h.Addr, err, past.Text())
		}
		failed, died := past.Incidents[0], past.Incidents[1]
		if failed.Out < 0.5 || failed.Out > 1.5 || failed.Causes[0] != "the health check on server-01 failed: the service does not answer" {
			t.Errorf("%s: the service failed for one interval of its check:\n%s", h.Addr, failed.Text())
		}
		if more := died.Out - none.Seconds(); more < 0 || more > 0.3 { // the interval of heartbeats
			t.Errorf("%s: no host had the virtual IP for %v:\n%s", h.Addr, none, died.Text())
		}
	}
}

// TestOneDirectionBlocked: a firewall blocks the packets of one host to another one. Every host names it, also these two,
// and has the journals of both: the third host passes the requests on. It vouches for both, so nothing moves.
func TestOneDirectionBlocked(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		one, two := c.Hosts[0].Addr, c.Hosts[1].Addr
		heal := c.Net.Cut(func(from, to netip.Addr) bool { return from == one && to == two })
		time.Sleep(10 * time.Second)
		for _, h := range c.Hosts {
			found, err := h.Core().Survey.Doctor(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if len(found.Findings) != 1 || found.Findings[0].Text != "packets from server-01 to server-02 do not arrive" {
				t.Errorf("%s finds:\n%s", h.Addr, found.Text())
			}
			if got := h.Core().Survey.Problems(t.Context()); len(got) != 1 || got[0].Text != "packets from server-01 to server-02 do not arrive" {
				t.Errorf("%s knows without measuring: %+v", h.Addr, got)
			}
			answer, err := h.Core().Past.Why(t.Context(), sim.Service)
			if text := answer.Text(time.Now()); err != nil || !strings.Contains(text, "server-01  the daemon started") || !strings.Contains(text, "server-02  the daemon started") {
				t.Errorf("%s explains: %v\n%s", h.Addr, err, text)
			}
		}
		heal()
		return c.Hosts[0]
	})
}

// TestDoctorOfServices: services that do not work, and a daemon that was stopped. The page and mrkmctl list say the same without measuring.
func TestDoctorOfServices(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		want := func(texts ...string) {
			t.Helper()
			found, err := c.Hosts[0].Core().Survey.Doctor(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, findings := range [][]doctor.Finding{found.Findings, c.Hosts[0].Core().Survey.Problems(t.Context())} {
				var got []string
				for _, f := range findings {
					got = append(got, f.Text)
				}
				if strings.Join(got, "\n") != strings.Join(texts, "\n") {
					t.Errorf("got %q, want %q", got, texts)
				}
			}
		}
		want()
		c.Hosts[1].Edit(func(cfg *config.Config) {
			cfg.Proxies = []config.Proxy{{Name: "front", To: config.ProxyAlias{Name: "mysql-sevrer"}}, {Name: "back", To: config.ProxyAlias{Name: sim.Service}}}
		})
		if err := c.Hosts[1].Reload(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second) // longer than answers are kept
		want("the listener front on server-02 has no backend: no host publishes mysql-sevrer; did you mean mysql-server?")
		c.Hosts[1].Edit(func(cfg *config.Config) { cfg.Proxies = nil })
		if err := c.Hosts[1].Reload(); err != nil {
			t.Fatal(err)
		}
		c.Hosts[1].Break()
		time.Sleep(5 * time.Second)
		const fails = "the check of mysql-server fails on server-02: the service does not answer"
		want(fails)
		c.Hosts[2].Shutdown()
		time.Sleep(time.Second)
		want("the daemon was stopped on server-03, so mysql-server has no standby", fails)
		c.Hosts[0].Break()
		time.Sleep(5 * time.Second)
		want("mysql-server is DOWN: the check of mysql-server fails on server-01: the service does not answer",
			"mysql-server stays down: "+fails, "mysql-server stays down: the daemon was stopped on server-03")
		c.Hosts[0].Mend()
		return c.Hosts[0]
	})
}

// TestFirewallBeforeActiveHost: nothing arrives at the active host any more. It does not know, and no other one takes over, because they hear it.
// Later all hosts say who could not reach it.
func TestFirewallBeforeActiveHost(t *testing.T) {
	t.Parallel()
	// Without a takeover, no host knows what clients got. In one run of ten, the history takes a part of a second
	// for an outage all the same: that depends on when gossip gives up the host. So the story gets further attempts.
	const attempts = 5
	for exclusive, sum := range map[bool]string{false: ": perhaps an outage", true: ": 1 outage"} {
		t.Run(fmt.Sprint("exclusive=", exclusive), func(t *testing.T) {
			lacksSum := func(history string) bool { return !strings.Contains(history, sum) }
			var histories []string
			for range attempts {
				synctest.Test(t, func(t *testing.T) { histories = historiesOfFirewall(t, exclusive) })
				for _, history := range histories {
					wantWords(t, history, "packets from server-02 to server-01 do not arrive", "packets from server-03 to server-01 do not arrive")
				}
				if exclusive || !slices.ContainsFunc(histories, lacksSum) {
					break
				}
			}
			for _, history := range histories {
				wantWords(t, history, sum)
			}
		})
	}
}

// historiesOfFirewall returns what each host tells after a minute in which nothing has arrived at the active host.
func historiesOfFirewall(t *testing.T, exclusive bool) (histories []string) {
	c := sim.NewCluster(t, 3)
	c.OneActive()
	if exclusive {
		c.Exclusive()
	}
	c.Start()
	defer c.Stop()
	time.Sleep(2 * time.Minute)
	begin := time.Now()
	heal := c.Net.Block(func(from, to netip.Addr) bool { return from != to && to == c.Hosts[0].Addr })
	time.Sleep(time.Minute)
	heal()
	time.Sleep(30 * time.Second)
	for _, h := range c.Hosts {
		past, err := h.Core().Past.History(t.Context(), sim.Service, begin)
		if err != nil {
			t.Fatal(err)
		}
		histories = append(histories, past.Text())
	}
	return histories
}

// TestWrongKeyIsKnown: a host gets another auth-key by mistake. The others know that, and do not speak of a dead host.
func TestWrongKeyIsKnown(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		stranger, other := c.Hosts[0], c.Hosts[1]
		stranger.Edit(useAnotherKey)
		if err := stranger.Reload(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second)
		for h, remedy := range map[*sim.Host]string{other: "Give it the auth-key of server-02, then run there: systemctl reload murakumo", stranger: "When the keys are the same, run there: systemctl reload murakumo. Until then,"} {
			found, err := h.Core().Survey.Doctor(t.Context())
			if text := found.Text(); err != nil || !strings.Contains(text, " is not in the cluster: its auth-key differs from that of ") || !strings.Contains(text, remedy) {
				t.Errorf("%s finds: %v\n%s", h.Addr, err, text)
			}
		}
		answer, err := other.Core().Past.Why(t.Context(), sim.Service)
		if text := answer.Text(time.Now()); err != nil || !strings.Contains(text, "server-01  master     is not in the cluster: its auth-key differs from that of ") {
			t.Errorf("%s explains: %v\n%s", other.Addr, err, text)
		}
		stranger.Shutdown()
		return other
	})
}

// TestSinceOfAFault: the doctor says since when a service does not work, also if that began while its host was off. An earlier fault, after
// which it worked, is another one.
func TestSinceOfAFault(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		off := c.Hosts[2]
		off.Break()
		time.Sleep(30 * time.Second)
		off.Mend()
		time.Sleep(time.Minute)
		cut := time.Now()
		off.Kill()
		off.Break()
		time.Sleep(20 * time.Second)
		off.Start()
		time.Sleep(30 * time.Second)
		found := c.Hosts[0].Core().Survey.Problems(t.Context())
		if len(found) != 1 {
			t.Errorf("found %v", found)
		}
		for _, f := range found {
			if early := cut.Sub(f.Since); early < 0 || early > journal.AliveEvery {
				t.Errorf("%s since %v; the power went at %v", f.Title, f.Since, cut)
			}
		}
		return c.Hosts[0]
	})
}

// TestWhyRemoved: somebody removed the alias from the active host. The others explain that, although that host no longer has the alias.
func TestWhyRemoved(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		if err := c.Hosts[0].Core().Services.DeleteRecords(t.Context(), []string{sim.Service}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		answer, err := c.Hosts[2].Core().Past.Why(t.Context(), sim.Service)
		if text := answer.Text(time.Now()); err != nil || !strings.Contains(text, "server-02 took over because an operator removed the service from server-01.") ||
			!strings.Contains(text, "but mrkmctl delete has removed it there") {
			t.Errorf("%v\n%s", err, text)
		}
		return c.Hosts[1]
	})
}
