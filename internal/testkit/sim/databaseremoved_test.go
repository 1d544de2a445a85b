package sim_test

import (
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// A host reports no database that a reload has removed. A later reload brings the database back.
func TestReloadRemovesDatabase(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newDatabaseStory(t, sim.NewCluster(t, 3))
		defer s.end()
		s.setUp()
		replica := s.Hosts[2]
		original := *replica.File()
		reload := func(edit func(*config.Config), wantDatabases int) {
			t.Helper()
			replica.Edit(edit)
			if err := replica.Reload(); err != nil {
				t.Fatal(err)
			}
			s.tell("wait 10s")
			if got := len(replica.Core().OwnDatabases()); got != wantDatabases {
				t.Errorf("the host reports %d databases, want %d", got, wantDatabases)
			}
		}
		reload(withoutService, 0)
		reload(func(cfg *config.Config) { *cfg = original }, 1)
	})
}
