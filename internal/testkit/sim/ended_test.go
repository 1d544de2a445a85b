package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// TestHistoryEndsWithStatus: a problem that its host no longer has is over in the history, also before the next look.
func TestHistoryEndsWithStatus(t *testing.T) {
	withUnits(t, false, func(t *testing.T, c *sim.Cluster) *sim.Host {
		standby, asked := c.Hosts[1], c.Hosts[2]
		time.Sleep(10 * time.Second)
		well := standby.Core().Assess(t.Context()).Verdict().Text
		for range 5 { // at several distances from a look
			began := time.Now()
			standby.EditUnit("mount", func(u *sim.Unit) { u.Missing = "it is not installed" })
			time.Sleep(61 * time.Second)
			wantWords(t, historySince(t, asked, began), "Not resolved")
			standby.EditUnit("mount", func(u *sim.Unit) { u.Missing = "" })
			c.Within(time.Minute, "the problem is over", func() string {
				if v := standby.Core().Assess(t.Context()).Verdict(); v.Text != well {
					return v.Text
				}
				return ""
			})
			wantWords(t, historySince(t, asked, began), "cannot start on server-02", "!Not resolved")
			time.Sleep(time.Minute)
		}
		return c.Hosts[0]
	})
}

// TestLongOutageEnds: also when looks have become rare, the history has its end within seconds.
func TestLongOutageEnds(t *testing.T) {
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
