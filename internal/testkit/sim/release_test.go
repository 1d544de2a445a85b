package sim_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/sim"
)

// TestTooOldRelease: two hosts have a commit as their version. Only the one that lacks the requests of 0.11 is reported, until its upgrade.
func TestTooOldRelease(t *testing.T) {
	oneActiveWith(t, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reported := func() (text string) {
			time.Sleep(2 * time.Second) // so long a host keeps the facts of others
			for _, f := range c.Hosts[0].Core().Problems(t.Context()) {
				if f.Code == problem.EarlierRelease.Code {
					text += f.Text + ". " + f.Remedy
				}
			}
			return text
		}
		synctest.Wait()
		old, last := c.Hosts[1].Core(), c.Hosts[2].Core()
		present := old.Version
		old.Version, last.Version = func() string { return "e880935e" }, func() string { return "37f6e20b" }
		old.Peers.Forget("unconfirmed")
		if got := reported(); !strings.Contains(got, "before 0.11 runs on server-02:") || !strings.Contains(got, "Upgrade through 0.11") {
			t.Errorf("the operator reads %q", got)
		}
		reported()
		if lines := c.Hosts[0].Logged(time.Time{}, "runs a release before 0.11"); len(lines) != 1 {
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
