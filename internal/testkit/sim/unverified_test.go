package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/sim"
)

// distrustAll restarts one daemon after the other, as an upgrade does. From then on, their checks cannot verify a certificate.
// It expects the address to stay where it is.
func distrustAll(t *testing.T, c *sim.Cluster) {
	t.Helper()
	start := time.Now()
	for _, h := range c.Hosts {
		h.Pause()
		h.Distrust()
		h.Mend() // with follow, the check no longer sees a replica
		h.Start()
		time.Sleep(70 * time.Second) // any other result that cannot tell has become a failure
	}
	wantTimes(t, c, start, 0, 0, 0)
	wantProblem(t, c.Hosts[0], problem.CheckUnverified.Row, len(c.Hosts))
	wantProblem(t, c.Hosts[0], problem.CheckUnsure.Row, 0)
}

// TestUnverifiedMovesNothing: a check that cannot verify a certificate is no reason for a move, and prevents none after a real fault.
// It keeps no host out whose server is back, or that has no earlier result.
func TestUnverifiedMovesNothing(t *testing.T) {
	ranked := func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				cfg.Duties[0].Rank = 100
				cfg.Duties[0].RankChecks = []config.RankCheck{{Script: expr.Program([]string{"/bin/true"}), Weight: 10, Rule: cfg.HealthChecks[0].Rule}}
			})
		}
	}
	for name, change := range map[string]func(*sim.Cluster){"check": func(*sim.Cluster) {}, "rank": ranked} {
		t.Run(name, func(t *testing.T) {
			oneActiveOf(t, 2, change, func(t *testing.T, c *sim.Cluster) *sim.Host {
				distrustAll(t, c)
				c.Hosts[0].Break()
				c.Within(20*time.Second, "the standby takes over", func() string { return c.Acts(c.Hosts[1]) })
				return c.Hosts[1]
			})
		})
	}
	t.Run("the server restarts", func(t *testing.T) {
		oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
			distrustAll(t, c)
			for _, h := range c.Hosts {
				h.Break()
			}
			time.Sleep(20 * time.Second)
			c.Hosts[1].Mend()
			c.Within(30*time.Second, "the host whose server is back takes over", func() string { return c.Acts(c.Hosts[1]) })
			return c.Hosts[1]
		})
	})
	t.Run("all daemons start", func(t *testing.T) {
		distrust := func(c *sim.Cluster) {
			ranked(c)
			for _, h := range c.Hosts {
				h.Distrust()
			}
		}
		oneActiveOf(t, 2, distrust, func(_ *testing.T, c *sim.Cluster) *sim.Host { return c.Hosts[0] })
	})
	t.Run("follow", func(t *testing.T) {
		oneActiveOf(t, 2, (*sim.Cluster).Follow, func(t *testing.T, c *sim.Cluster) *sim.Host {
			distrustAll(t, c)
			return c.Hosts[0]
		})
	})
}
