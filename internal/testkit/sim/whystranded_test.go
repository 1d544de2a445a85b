package sim_test

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// TestShortLossOfQuorum: a voter is back before gossip finds the active host dead. The outage names it,
// whenever the daemon has looked at its problems.
func TestShortLossOfQuorum(t *testing.T) {
	for delay := range 5 {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			oneActiveWith(t, func(c *sim.Cluster) { c.Exclusive() }, func(t *testing.T, c *sim.Cluster) *sim.Host {
				next := c.Hosts[1]
				time.Sleep(time.Duration(10+delay) * time.Second)
				began, plug := time.Now(), c.Hosts[2].Unplug()
				time.Sleep(2 * time.Second)
				c.Hosts[0].Kill()
				time.Sleep(9500 * time.Millisecond)
				plug()
				c.Within(time.Minute, "the takeover", func() string { return c.Acts(next) })
				time.Sleep(10 * time.Second)
				wantWords(t, historySince(t, next, began), "server-02 had no quorum, and no vote from server-01", "server-03.")
				return next
			})
		})
	}
}

// TestHeadlineWithoutTakeover: the outage has a length before gossip finds the active host dead.
func TestHeadlineWithoutTakeover(t *testing.T) {
	oneActiveWith(t, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		next := c.Hosts[1]
		next.Break()
		c.Hosts[2].Break()
		time.Sleep(time.Minute)
		c.Hosts[0].Kill()
		time.Sleep(5 * time.Second)
		wantWords(t, next.Core().Assess(t.Context()).Verdict().Headline(time.Now()), "DOWN for up to 5 s")
		next.Mend()
		c.Within(time.Minute, "the takeover", func() string { return c.Acts(next) })
		return next
	})
}
