package sim_test

import (
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// A primary is restarted between two polls. Wherever that falls between polls and health checks, the
// journal names the restart, and its outage begins no later than the restart.
func TestDatabaseRestartBetweenPolls(t *testing.T) {
	for offset := 10 * time.Millisecond; offset < time.Second; offset += 245 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			s := newDatabaseStory(t, sim.NewCluster(t, 3))
			defer s.end()
			s.setUp()
			time.Sleep(offset)
			restarted := time.Now()
			s.Database.RestartServer(s.Hosts[0])
			s.tell(`within 10s the history on 3 has "the server has ended, and was restarted"`)
			found := false
			for _, e := range s.Hosts[0].Journal() {
				if e.Event != journal.Unhealthy || e.Time.Before(restarted) {
					continue
				}
				found = true
				began := e.Time.Add(-time.Duration(e.Unnoticed * float64(time.Second)))
				if early := restarted.Sub(began); early < 0 || early > 2*time.Second {
					t.Errorf("offset %v: the outage begins %v before the restart, want 0 to 2s", offset, early)
				}
				break
			}
			if !found {
				t.Error("the journal lacks the failure")
			}
		})
	}
}
