package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// TestErrorOfClientCheckChanges: the history has each error, and not only that of the first seconds.
func TestErrorOfClientCheckChanges(t *testing.T) {
	oneActiveWith(t, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(10 * time.Second)
		began := time.Now()
		blockAt(c, c.Hosts[0], sim.Refused)
		time.Sleep(5 * time.Second)
		blockAt(c, c.Hosts[0], sim.Dropped)
		time.Sleep(30 * time.Second)
		blockAt(c, nil, sim.Open)
		time.Sleep(10 * time.Second)
		history, err := c.Hosts[2].Core().History(t.Context(), sim.Service, began)
		if err != nil || len(history.Incidents) != 1 {
			t.Fatalf("%v\n%s", err, history.Text())
		}
		outage := history.Incidents[0]
		wantWords(t, outage.Causes[0], "refused")
		wantWords(t, outage.Causes[outage.Lasting], "the client-check", "!refused")
		return c.Hosts[0]
	})
}
