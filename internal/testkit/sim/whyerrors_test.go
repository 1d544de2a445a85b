package sim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// TestTakeoverFailsAfterFailedStop: the notice of the stop does not keep back why the same host then fails to start.
func TestTakeoverFailsAfterFailedStop(t *testing.T) {
	withoutLease := func(c *sim.Cluster) { c.WithUnits(false) } // so others start beside a unit that did not stop
	oneActiveWith(t, withoutLease, func(t *testing.T, c *sim.Cluster) *sim.Host {
		first := c.Hosts[0]
		for _, h := range c.Hosts {
			h.EditUnit("server", func(u *sim.Unit) { u.StartFails = "the disk is in use" })
		}
		first.EditUnit("mount", func(u *sim.Unit) { u.StopFails = "it is busy" })
		order(t, first, control.Order{Action: control.Move, Alias: sim.Service})
		time.Sleep(20 * time.Second)
		var all []string
		for _, f := range first.Core().Survey.Problems(t.Context()) {
			all = append(all, f.Text)
		}
		wantWords(t, strings.Join(all, "\n"), "server-01 failed to take over mysql-server: taking over failed")
		time.Sleep(4 * time.Minute)
		isNotice := func(e journal.Entry) bool { return e.Event == journal.Attention && e.Cause.Is(cause.TakeoverFailed) }
		if told := slices.DeleteFunc(first.Core().Journal().Recent(1000), func(e journal.Entry) bool { return !isNotice(e) }); len(told) != 1 {
			t.Errorf("its takeovers were told %d times", len(told))
		}
		first.EditUnit("mount", func(u *sim.Unit) { u.StopFails = "" })
		first.EditUnit("server", func(u *sim.Unit) { u.StartFails = "" })
		c.Within(10*time.Minute, "the repaired host serves", func() string { return runsOn(c, first) })
		return first
	})
}
