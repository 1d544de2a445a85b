package sim_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/compat"
	"murakumo/internal/testkit/sim"
)

// TestTooOldRelease: one host has the last release, and one has a commit as its version. Only that host is reported, until its upgrade.
func TestTooOldRelease(t *testing.T) {
	oneActiveWith(t, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reported := func() (text string) {
			time.Sleep(2 * time.Second) // so long a host keeps the facts of others
			for _, f := range c.Hosts[0].Core().Survey.Problems(t.Context()) {
				if f.Code == problem.EarlierRelease.Code {
					text += f.Text + ". " + f.Remedy
				}
			}
			return text
		}
		synctest.Wait()
		old, last := c.Hosts[1].Core().Local, c.Hosts[2].Core().Local
		present := old.Version
		old.Version = func() string { return "37f6e20b" }
		last.Version = func() string { return compat.Last().Name }
		if got := reported(); !strings.Contains(got, "before "+compat.Last().Name+" runs on server-02:") || !strings.Contains(got, "Upgrade through "+compat.Last().Name) {
			t.Errorf("the operator reads %q", got)
		}
		reported()
		if lines := c.Hosts[0].Logged(time.Time{}, "runs a release before "); len(lines) != 1 {
			t.Errorf("the log says so %d times", len(lines))
		}
		synctest.Wait()
		old.Version = present
		if got := reported(); got != "" {
			t.Errorf("after the upgrade, the operator reads %q", got)
		}
		return c.Hosts[0]
	})
}
