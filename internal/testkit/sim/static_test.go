package sim_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/config/hosts"
	"murakumo/internal/core/failover"
	"murakumo/internal/report/doctor"
)

// TestStaticNameIsDown: the check of a static name fails on one host, so no host returns its address.
func TestStaticNameIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := fleet(t, 3, 0)
		rule := failover.HealthRule{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2}
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				cfg.Static.Hosts = []hosts.Line{{Addr: netip.MustParseAddr("10.0.9.9"), Names: []string{"nas"}}}
				cfg.HealthChecks = []config.HealthCheck{{Name: "nas", Command: config.Command{"check"}, Rule: rule}}
			})
		}
		c.Start()
		defer c.Stop()
		time.Sleep(time.Minute)
		asked, since := c.Hosts[0], time.Now()
		time.Sleep(10 * time.Second)

		failed := time.Now()
		c.Hosts[2].Break()
		time.Sleep(20 * time.Second)
		verdict := asked.Core().Assess(t.Context()).Verdict()
		wantWords(t, verdict.Headline(time.Now()), "nas is DOWN for 2")
		wantWords(t, verdict.Explanation()[0], "static name nas, because its check fails on server-03")
		wantWords(t, historyOn(t, asked, "nas", since).Text(), "Cause: DNS on all hosts leaves out")

		mended := time.Now()
		c.Hosts[2].Mend()
		time.Sleep(10 * time.Second)
		if verdict := asked.Core().Assess(t.Context()).Verdict(); verdict.Level != doctor.LevelOK {
			t.Errorf("afterwards, the verdict is %q", verdict.Text)
		}
		wantOutage(t, historyOn(t, asked, "nas", since), failed, mended)
		wantOutage(t, historyOn(t, asked, "all", since), failed, mended)
	})
}
