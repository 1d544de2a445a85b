package gossip_test

import (
	"testing"
	"time"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/testkit/sim"
)

func TestPresence(t *testing.T) {
	const every = 300 * time.Millisecond
	storyWith(t, 3, func(*gossip.Config) {}, func(t *testing.T, c *cluster) {
		a, b, far := c.all[0], c.all[1], c.all[2]
		want := func(viewer, of *host, want gossip.Presence) {
			t.Helper()
			if got := viewer.g.Presence(of.addr); got != want {
				t.Errorf("%v has the presence %d of %v, want %d", viewer.addr, got, of.addr, want)
			}
		}
		beats(c.all[:2], every)
		time.Sleep(3 * every)
		want(a, b, gossip.Heard)
		want(a, a, gossip.Unwatched)
		heal := c.net.Cut(sim.Deaf(b.addr))
		time.Sleep(13 * every)
		want(a, b, gossip.Deaf)
		want(b, a, gossip.Missed)
		want(b, far, gossip.Unwatched)
		heal()
		time.Sleep(3 * every)
		want(a, b, gossip.Heard)
	})
}
