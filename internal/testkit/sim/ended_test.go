package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// TestLongOutageEnds: also when looks have become rare, the history has its end within seconds.
func TestLongOutageEnds(t *testing.T) {
	needs.OnlySoak(t)
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		reloadClientCheck(t, c, goodCheck)
		time.Sleep(10 * time.Second)
		began := time.Now()
		blockAt(c, c.Hosts[0], sim.Dropped)
		time.Sleep(11 * time.Minute) // then looks are rare
		wantWords(t, historySince(t, c.Hosts[2], began), "Not resolved")
		blockAt(c, nil, sim.Dropped)
		becomesUp(t, c, time.Minute)
		time.Sleep(5 * time.Second)
		wantWords(t, historySince(t, c.Hosts[2], began), "was down", "!Not resolved")
		return c.Hosts[0]
	})
}
