package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/config/hosts"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/failover"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

// withStaticName lets all hosts check the static name nas, each at the address that a function returns.
func withStaticName(c *sim.Cluster, address func(host int) string) {
	rule := failover.HealthRule{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2}
	for i, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) {
			cfg.Static.Hosts = []hosts.Line{{Addr: netip.MustParseAddr(address(i)), Names: []string{"nas"}}}
			cfg.HealthChecks = []config.HealthCheck{{Name: "nas", Command: config.Command{"check"}, Rule: rule}}
		})
	}
}

// TestStaticNameKeepsAnAddress: clients get the address of another host. That is no outage.
func TestStaticNameKeepsAnAddress(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, _ := fleet(t, 3, 0)
		withStaticName(c, func(host int) string { return fmt.Sprintf("10.0.9.%d", host+1) })
		c.Start()
		defer c.Stop()
		time.Sleep(time.Minute)
		since := time.Now()
		c.Hosts[2].Break()
		time.Sleep(20 * time.Second)
		if verdict := c.Hosts[0].Core().Survey.Assess(t.Context()).Verdict(); verdict.Level != doctor.LevelInfo {
			t.Errorf("the verdict is %v: %q", verdict.Level, verdict.Text)
		}
		wantWords(t, historyOn(t, c.Hosts[0], "nas", since).Text(), "no outage")
	})
}

// TestStaticNameWithoutItsJournal: the hosts whose checks pass do not call a name up that DNS lacks.
func TestStaticNameWithoutItsJournal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, _ := fleet(t, 3, 0)
		withStaticName(c, func(int) string { return "10.0.9.9" })
		c.Start()
		defer c.Stop()
		time.Sleep(time.Minute)
		since := time.Now()
		c.Hosts[2].Break()
		time.Sleep(time.Minute)
		c.Hosts[2].Kill()
		time.Sleep(time.Minute)
		if uptimes := historyOn(t, c.Hosts[0], "nas", since).Uptimes; len(uptimes) != 1 || uptimes[0].Unknown < 50 {
			t.Errorf("the uptime is %+v", uptimes)
		}
	})
}

// TestStaticNameIsDown: the check of a static name fails on one host, so no host returns its address.
func TestStaticNameIsDown(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, _ := fleet(t, 3, 0)
		withStaticName(c, func(int) string { return "10.0.9.9" })
		c.Start()
		defer c.Stop()
		time.Sleep(time.Minute)
		asked, since := c.Hosts[0], time.Now()
		time.Sleep(10 * time.Second)

		failed := time.Now()
		c.Hosts[2].Break()
		time.Sleep(20 * time.Second)
		verdict := asked.Core().Survey.Assess(t.Context()).Verdict()
		wantWords(t, verdict.Headline(time.Now()), "nas is DOWN for 2")
		wantWords(t, verdict.Explanation()[0], "static name nas, because its check fails on server-03")
		wantWords(t, historyOn(t, asked, "nas", since).Text(), "Cause: the health check on server-03 failed")

		mended := time.Now()
		c.Hosts[2].Mend()
		time.Sleep(10 * time.Second)
		if verdict := asked.Core().Survey.Assess(t.Context()).Verdict(); verdict.Level != doctor.LevelOK {
			t.Errorf("afterwards, the verdict is %q", verdict.Text)
		}
		wantOutage(t, historyOn(t, asked, "nas", since), failed, mended)
		wantOutage(t, historyOn(t, asked, "all", since), failed, mended)
	})
}

// TestStaticNameLosesItsLine: a name that keeps its check and has lost its last line is down. Without the check, it was removed.
func TestStaticNameLosesItsLine(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, _ := fleet(t, 2, 0)
		withStaticName(c, func(int) string { return "10.0.9.9" })
		c.Start()
		defer c.Stop()
		time.Sleep(time.Minute)
		asked, last, since := c.Hosts[0], c.Hosts[1], time.Now()
		reload := func(h *sim.Host, edit func(*config.Config)) time.Time {
			at := time.Now()
			h.Edit(edit)
			if err := h.Reload(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Second)
			return at
		}
		wantOK := func(when string) {
			t.Helper()
			if verdict := asked.Core().Survey.Assess(t.Context()).Verdict(); verdict.Level != doctor.LevelOK {
				t.Errorf("%s, the verdict is %q", when, verdict.Text)
			}
		}
		withoutLine := func(cfg *config.Config) { cfg.Static.Hosts = nil }
		reload(asked, withoutLine)
		wantOK("while another host has the name")

		failed := reload(last, withoutLine)
		verdict := asked.Core().Survey.Assess(t.Context()).Verdict()
		wantWords(t, verdict.Headline(time.Now()), "nas is DOWN for")
		wantWords(t, verdict.Explanation()[0], "static name nas")
		answer, err := asked.Core().Past.Why(t.Context(), "nas")
		if err != nil {
			t.Fatal(err)
		}
		wantWords(t, answer.Text(time.Now()), "Restore its line")

		mended := reload(last, func(cfg *config.Config) {
			cfg.Static.Hosts = []hosts.Line{{Addr: netip.MustParseAddr("10.0.9.10"), Names: []string{"nas"}}}
		})
		wantOK("with the line")
		wantOutage(t, historyOn(t, asked, "nas", since), failed, mended)
		wantOutage(t, historyOn(t, asked, "all", since), failed, mended)

		for _, h := range c.Hosts {
			reload(h, func(cfg *config.Config) { cfg.Static.Hosts, cfg.HealthChecks = nil, nil })
		}
		wantOK("without the check")
		wantOutage(t, historyOn(t, asked, "all", since), failed, mended)
	})
}

// TestWildcardReplacesCheckedName: a name whose line is removed is not down while a wildcard answers for it.
func TestWildcardReplacesCheckedName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, _ := fleet(t, 2, 0)
		withStaticName(c, func(int) string { return "10.0.9.9" })
		address := netip.MustParseAddr("10.0.9.9")
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				cfg.Static.Hosts = []hosts.Line{{Addr: address, Names: []string{"nas.lan"}}, {Addr: address, Names: []string{"*.lan"}}}
				cfg.HealthChecks[slices.IndexFunc(cfg.HealthChecks, func(h config.HealthCheck) bool { return h.Name == "nas" })].Name = "nas.lan"
			})
		}
		c.Start()
		defer c.Stop()
		dropLine := func() string {
			time.Sleep(20 * time.Second)
			for _, h := range c.Hosts {
				h.Edit(func(cfg *config.Config) { cfg.Static.Hosts = cfg.Static.Hosts[1:] })
				if err := h.Reload(); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(10 * time.Second)
			return c.Hosts[0].Core().Survey.Assess(t.Context()).Verdict().Text
		}
		wantWords(t, dropLine(), "!DOWN")
		wantWords(t, dropLine(), "nas.lan is DOWN")
	})
}

// TestStaticAddressJoinsService: an address that a line adds to a service of other hosts is named, unless a check covers it.
func TestStaticAddressJoinsService(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, _ := fleet(t, 3, 0)
		for _, h := range c.Hosts[1:] {
			h.Edit(func(cfg *config.Config) {
				cfg.Aliases = append(cfg.Aliases, config.Alias{Name: "nas", TTL: 60, Priority: catalog.Master, Weight: 100})
			})
		}
		c.Start()
		defer c.Stop()
		time.Sleep(time.Minute)
		after := func(edit func(*config.Config)) []doctor.Finding {
			t.Helper()
			c.Hosts[0].Edit(edit)
			if err := c.Hosts[0].Reload(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Second)
			return c.Hosts[1].Core().Survey.Assess(t.Context()).Select(func(f doctor.Finding) bool { return f.Code == "static-joins" })
		}
		line := func(name string, a netip.Addr) func(*config.Config) {
			return func(cfg *config.Config) { cfg.Static.Hosts = []hosts.Line{{Addr: a, Names: []string{name}}} }
		}
		retired, server := netip.MustParseAddr("10.0.9.9"), c.Hosts[1].Core().View().Self()
		if found := after(line("nas", server)); len(found) > 0 {
			t.Errorf("with the address of a host of the service: %+v", found)
		}
		if found := after(line("server-02", retired)); len(found) > 0 {
			t.Errorf("with a line that DNS ignores: %+v", found)
		}
		wantWords(t, fmt.Sprintf("%+v", after(line("nas", retired))), "the key static has nas with 10.0.9.9")
		if verdict := c.Hosts[1].Core().Survey.Assess(t.Context()).Verdict(); verdict.Level != doctor.LevelInfo {
			t.Errorf("the verdict is %v: %q", verdict.Level, verdict.Text)
		}
		rule := failover.HealthRule{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2}
		if found := after(func(cfg *config.Config) {
			cfg.HealthChecks = []config.HealthCheck{{Name: "nas", Command: config.Command{"check"}, Rule: rule}}
		}); len(found) > 0 {
			t.Errorf("with a check: %+v", found)
		}
	})
}

// TestHeadlineAfterRareChecks: the last good check is long before the fault is noticed, so the length is only a bound.
func TestHeadlineAfterRareChecks(t *testing.T) {
	for _, kind := range []string{"static name", "service"} {
		t.Run(kind, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c, _ := fleet(t, 3, map[string]int{"service": 1}[kind])
				if kind == "static name" {
					withStaticName(c, func(int) string { return "10.0.9.9" })
				}
				for _, h := range c.Hosts {
					h.Edit(func(cfg *config.Config) {
						cfg.HealthChecks[0].Rule.Interval, cfg.HealthChecks[0].Rule.Fall = 5*time.Second, 3
					})
				}
				c.Start()
				defer c.Stop()
				time.Sleep(time.Minute)
				for _, h := range c.Hosts {
					h.Break()
				}
				wantHeadline := func(after time.Duration, want string) {
					t.Helper()
					time.Sleep(after)
					for _, h := range c.Hosts {
						wantWords(t, h.Core().Survey.Assess(t.Context()).Verdict().Headline(time.Now()), want)
					}
				}
				wantHeadline(20*time.Second, "is DOWN for up to 2")
				wantHeadline(5*time.Minute, "is DOWN for 5 min")
			})
		})
	}
}
