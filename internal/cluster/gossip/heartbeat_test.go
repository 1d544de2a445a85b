package gossip_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"time"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/sim"
)

// beats makes all these nodes candidates of one alias.
func beats(all []*host, every time.Duration) {
	for _, h := range all {
		to := make(map[catalog.Owner]time.Duration)
		for _, o := range all {
			to[o.addr] = every
		}
		h.g.Heartbeats(to)
	}
}

// hear returns nil if all these nodes hear each other.
func hear(all []*host, silence time.Duration) error {
	for _, h := range all {
		for _, o := range all {
			if l := h.g.Life(o.addr); h != o && (time.Since(l.Last) > silence || !l.HearsUs) {
				return fmt.Errorf("%v knows of %v: %+v", h.addr, o.addr, l)
			}
		}
	}
	return nil
}

// A candidate is silent as soon as its heartbeats end, long before memberlist notices, and heard
// again as soon as they return.
func TestHeartbeats(t *testing.T) {
	const every = 300 * time.Millisecond
	var mu sync.Mutex
	type pair struct{ self, peer netip.Addr }
	calls, silent := make(map[netip.Addr]int), make(map[pair]int) // by the node that is called
	storyWith(t, 4, func(cfg *gossip.Config) {
		self := cfg.Self
		cfg.OnLife = func(catalog.Owner) { mu.Lock(); calls[self]++; mu.Unlock() }
		cfg.OnSilent = func(o catalog.Owner) { mu.Lock(); silent[pair{self, o}]++; mu.Unlock() }
	}, func(t *testing.T, c *cluster) {
		a, b, candidates := c.all[0], c.all[1], c.all[:3]
		if l := a.g.Life(b.addr); !l.Last.IsZero() {
			t.Errorf("without heartbeats: %+v", l)
		}
		beats(candidates, every)
		within(t, every+10*time.Millisecond, "the candidates hear each other", func() error { return hear(candidates, every) })
		for range 100 {
			time.Sleep(97 * time.Millisecond)
			if err := hear(candidates, every+10*time.Millisecond); err != nil {
				t.Fatal(err)
			}
		}
		mu.Lock()
		if calls[c.all[3].addr] != 0 {
			t.Error("a member that is no candidate gets heartbeats while all is well")
		}
		clear(silent) // at the start, none was heard
		mu.Unlock()
		heal := c.net.Cut(sim.Deaf(b.addr))
		time.Sleep(11 * every)
		if l := a.g.Life(b.addr); time.Since(l.Last) > every+10*time.Millisecond || l.HearsUs {
			t.Errorf("the peer of a deaf node knows: %+v", l)
		}
		if l := b.g.Life(a.addr); time.Since(l.Last) < 10*every {
			t.Errorf("the deaf node hears its peer %v ago", time.Since(l.Last))
		}
		mu.Lock()
		// Its peer hears it, but the peer's own packets may wait for an Ethernet address.
		if silent[pair{b.addr, a.addr}] == 0 || silent[pair{a.addr, b.addr}] == 0 || silent[pair{a.addr, candidates[2].addr}] != 0 {
			t.Errorf("OnSilent was called: %v", silent)
		}
		clear(calls)
		mu.Unlock()
		heal()
		within(t, every+10*time.Millisecond, "the candidates hear each other again", func() error { return hear(candidates, every) })
		mu.Lock()
		defer mu.Unlock()
		if calls[a.addr] != 1 || calls[b.addr] < 2 {
			t.Errorf("OnLife was called: %v", calls)
		}
	})
}

// A change reaches the other candidates within a millisecond, and within one heartbeat if the
// packet is lost. Others get it by gossip.
func TestCandidatesKnowChangesAtOnce(t *testing.T) {
	const every = 300 * time.Millisecond
	story(t, 5, func(t *testing.T, c *cluster) {
		candidates := c.all[:3]
		beats(candidates, every)
		time.Sleep(time.Second)
		for ttl := range uint32(20) {
			time.Sleep(77 * time.Millisecond)
			c.all[0].put(record("service", c.all[0].addr, ttl+1))
			time.Sleep(time.Millisecond)
			if err := agree(candidates); err != nil {
				t.Fatalf("change %d: %v", ttl, err)
			}
		}
		heal := c.net.Cut(sim.Partition([]netip.Addr{c.all[0].addr}, addrs(c.all[1:])))
		c.all[0].put(record("service", c.all[0].addr, 100))
		time.Sleep(3 * time.Second) // gossip no longer repeats it
		heal()
		within(t, every+10*time.Millisecond, "the lost change", func() error { return agree(candidates) })
	})
}

// After a partition in which each side declared the other dead, candidates know each other's
// changes with the first heartbeat, and are members again with the second one.
func TestCandidatesMeetAgainAtOnce(t *testing.T) {
	const every = 300 * time.Millisecond
	story(t, 2, func(t *testing.T, c *cluster) {
		beats(c.all, every)
		a, b := c.all[0], c.all[1]
		heal := c.net.Cut(sim.Partition([]netip.Addr{a.addr}, []netip.Addr{b.addr}))
		time.Sleep(time.Minute)
		if a.status(b.addr) != catalog.Dead || b.status(a.addr) != catalog.Dead {
			t.Fatalf("in the partition: %v and %v", a.status(b.addr), b.status(a.addr))
		}
		a.put(record("service", a.addr, 1))
		b.put(record("service", b.addr, 2))
		time.Sleep(time.Second) // both changes are sent, and lost
		heal()
		within(t, every+20*time.Millisecond, "the changes are known", func() error {
			if a.set(b.addr).Revision() != b.cat.View().Own().Revision() || b.set(a.addr).Revision() != a.cat.View().Own().Revision() {
				return errors.New("not yet")
			}
			return nil
		})
		within(t, every+20*time.Millisecond, "they are members", func() error { return agree(c.all) })
	})
}

// slowLog makes the loop of a node stand still at a line, as merging a large table does.
type slowLog struct{ slog.Handler }

func (l slowLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "node lost" {
		time.Sleep(20 * time.Second)
	}
	return l.Handler.Handle(ctx, r)
}

// Heartbeats are sent and received while the loop is busy.
func TestHeartbeatsDoNotWait(t *testing.T) {
	const every = 300 * time.Millisecond
	storyWith(t, 3, func(cfg *gossip.Config) { cfg.Log = slog.New(slowLog{cfg.Log.Handler()}) }, func(t *testing.T, c *cluster) {
		candidates := c.all[:2]
		beats(candidates, every)
		time.Sleep(time.Second)
		c.all[2].crash(t)
		for range 250 {
			time.Sleep(100 * time.Millisecond)
			if err := hear(candidates, every+10*time.Millisecond); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Without an alias that has one active node, heartbeats cost nothing.
func TestNoHeartbeatsWithoutReceivers(t *testing.T) {
	traffic := func(beat bool) (packets int64) {
		story(t, 2, func(t *testing.T, c *cluster) {
			if beat {
				beats(c.all, time.Second)
				time.Sleep(5 * time.Second)
				beats(c.all[:1], time.Second) // only itself
				c.all[1].g.Heartbeats(nil)
			}
			time.Sleep(time.Minute) // a node sends for a while after it was last asked to
			before := c.net.Sent(c.all[0].addr).Packets
			time.Sleep(time.Minute)
			packets = c.net.Sent(c.all[0].addr).Packets - before
		})
		return packets
	}
	if with, without := traffic(true), traffic(false); with > without+without/10 {
		t.Errorf("%d packets, without heartbeats %d", with, without)
	}
}

// A node that asks for heartbeats gets them, whatever the other one believes: also while its own packets are lost. It gets no more
// when it has not asked for a while.
func TestHeartbeatsAreAnswered(t *testing.T) {
	const every = 300 * time.Millisecond
	story(t, 3, func(t *testing.T, c *cluster) {
		a, b := c.all[0], c.all[1]
		time.Sleep(time.Second)
		quiet := c.rate(b)
		a.g.Heartbeats(map[catalog.Owner]time.Duration{b.addr: every})
		hears := func() error {
			if l := a.g.Life(b.addr); l.Far || time.Since(l.Last) > every+10*time.Millisecond {
				return fmt.Errorf("%+v", l)
			}
			return nil
		}
		within(t, 10*time.Millisecond, "the other node responds at once", hears)
		if l := b.g.Life(a.addr); !l.Far || l.Last.IsZero() {
			t.Errorf("the other node knows: %+v", l)
		}
		heal := c.net.Cut(func(from, to netip.Addr) bool { return from == a.addr && to == b.addr })
		for range 100 {
			time.Sleep(197 * time.Millisecond)
			if err := hears(); err != nil {
				t.Fatalf("while its own packets are lost: %v", err)
			}
		}
		heal()
		a.g.Heartbeats(nil)
		time.Sleep(time.Minute)
		if rate := c.rate(b); rate > quiet+1 {
			t.Errorf("%v packets per second when nobody asks, %v before", rate, quiet)
		}
	})
}

// rate returns how many packets a node sends per second.
func (c *cluster) rate(h *host) float64 {
	before := c.net.Sent(h.addr).Packets
	time.Sleep(20 * time.Second)
	return float64(c.net.Sent(h.addr).Packets-before) / 20
}
