package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/sim"
)

// TestHostWithoutCheck: a host that shares the clients of a name lacks the check that its equals have.
func TestHostWithoutCheck(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		defer c.Stop()
		checks := c.Hosts[0].File().HealthChecks
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.ActivityChecks = nil })
		}
		c.Start()
		for _, x := range []struct {
			name         string
			others, last catalog.Priority
			checking     int // how many hosts have the check
			want         int
		}{
			{"all have it", catalog.Master, catalog.Master, 3, 0},
			{"one lacks it", catalog.Master, catalog.Master, 2, 1},
			{"a secondary", catalog.Master, catalog.Secondary, 2, 0},
			{"a backup", catalog.Master, catalog.Backup, 2, 0},
			{"a backup among backups", catalog.Backup, catalog.Backup, 2, 0},
			{"none has it", catalog.Master, catalog.Master, 0, 0},
		} {
			t.Log(x.name)
			for i, priority := range []catalog.Priority{x.others, x.others, x.last} {
				c.Hosts[i].Edit(func(cfg *config.Config) {
					if cfg.Aliases[0].Priority, cfg.HealthChecks = priority, nil; i < x.checking {
						cfg.HealthChecks = checks
					}
				})
				if err := c.Hosts[i].Reload(); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(15 * time.Second)
			for _, h := range c.Hosts {
				wantProblem(t, h, problem.CheckLacking.Row, x.want)
			}
		}
	})
}
