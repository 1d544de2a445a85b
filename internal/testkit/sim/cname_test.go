package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/failover"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

// TestCNAMEWithoutAddress: an alias works only if its cname leads to an address.
func TestCNAMEWithoutAddress(t *testing.T) {
	cname := func(name, target string) config.Alias {
		return config.Alias{Name: name, TTL: 60, Weight: 100, Priority: catalog.Master, Target: target}
	}
	reload := func(t *testing.T, h *sim.Host, edit func(*config.Config)) {
		h.Edit(edit)
		if err := h.Reload(); err != nil {
			t.Fatal(err)
		}
	}
	mistype := func(cfg *config.Config) { cfg.Aliases = []config.Alias{cname("shop", "gren")} }
	for name, story := range map[string]struct {
		fault func(t *testing.T, ofShop, ofGreen *sim.Host)
		level doctor.Level
		words string
	}{
		"mistyped": {
			func(t *testing.T, ofShop, _ *sim.Host) { reload(t, ofShop, mistype) },
			doctor.LevelCritical, "no host publishes gren; did you mean green?",
		},
		"mistyped, with an upstream": {
			func(t *testing.T, ofShop, _ *sim.Host) {
				reload(t, ofShop, func(cfg *config.Config) {
					mistype(cfg)
					cfg.Resolvers = make([]config.Resolver, 1)
				})
			},
			doctor.LevelInfo, "works only if the upstream DNS server knows gren",
		},
		"mistyped, and an address goes first": {
			func(t *testing.T, ofShop, ofGreen *sim.Host) {
				reload(t, ofGreen, func(cfg *config.Config) { cfg.Aliases = []config.Alias{cname("green", ""), cname("shop", "")} })
				reload(t, ofShop, mistype)
			},
			doctor.LevelOK, "!leads to",
		},
		"mistyped on two hosts": {
			func(t *testing.T, ofShop, ofGreen *sim.Host) {
				reload(t, ofGreen, func(cfg *config.Config) {
					cfg.Aliases = []config.Alias{cname("green", ""), cname("shop", "gren")}
				})
				reload(t, ofShop, mistype)
			},
			doctor.LevelCritical, "no host publishes gren",
		},
		"target fails": {
			func(_ *testing.T, _, ofGreen *sim.Host) { ofGreen.Break() },
			doctor.LevelCritical, "leads to green, for which it knows no healthy host",
		},
		"circle": {
			func(t *testing.T, _, ofGreen *sim.Host) {
				reload(t, ofGreen, func(cfg *config.Config) { cfg.Aliases, cfg.HealthChecks = []config.Alias{cname("green", "shop")}, nil })
			},
			doctor.LevelCritical, "without an end",
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c, _ := fleet(t, 3, 0)
				for _, h := range c.Hosts {
					h.Edit(func(cfg *config.Config) { cfg.DNS.Port = 53 })
				}
				ofShop, ofGreen, asked := c.Hosts[0], c.Hosts[1], c.Hosts[2]
				ofShop.Edit(func(cfg *config.Config) {
					cfg.Aliases = []config.Alias{cname("shop", "green"), cname("far", "example.org.")}
				})
				ofGreen.Edit(func(cfg *config.Config) {
					rule := failover.HealthRule{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2}
					cfg.Aliases = []config.Alias{cname("green", "")}
					cfg.HealthChecks = []config.HealthCheck{{Name: "green", Command: config.Command{"check"}, Rule: rule}}
				})
				c.Start()
				defer c.Stop()
				time.Sleep(time.Minute)
				if verdict := asked.Core().Survey.Assess(t.Context()).Verdict(); verdict.Level != doctor.LevelOK {
					t.Errorf("before, the verdict is %q", verdict.Text)
				}
				since := time.Now()
				story.fault(t, ofShop, ofGreen)
				time.Sleep(20 * time.Second)

				if verdict := asked.Core().Survey.Assess(t.Context()).Verdict(); verdict.Level != story.level {
					t.Errorf("the verdict is %v: %q", verdict.Level, verdict.Text)
				}
				answer, err := asked.Core().Past.Why(t.Context(), "shop")
				if err != nil {
					t.Fatal(err)
				}
				wantWords(t, answer.Text(time.Now()), story.words, "publishes the cname gre")
				if story.level == doctor.LevelCritical {
					wantWords(t, historyOn(t, asked, "shop", since).Text(), "1 outage", story.words)
				}
			})
		})
	}
}
