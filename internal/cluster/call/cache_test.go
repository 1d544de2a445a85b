package call

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// countRequest returns how many requests its host has had.
var countRequest = Declare[Nothing, int64]("count", Relayable)

// cached is the cache of the host server, which asks third.
type cached struct {
	*Cache[int64]
	asked   atomic.Int64
	takes   atomic.Int64 // each reply, in nanoseconds
	changed []netip.Addr
}

func withCache(t *testing.T, test func(*testing.T, *cached)) {
	inChain(t, func(t *testing.T, _ context.Context, hosts *chain) {
		c := &cached{}
		countRequest.Handle(hosts.peers[third], func(ctx context.Context, _ netip.Addr, _ Nothing) int64 {
			n := c.asked.Add(1)
			select {
			case <-time.After(time.Duration(c.takes.Load())):
			case <-ctx.Done():
			}
			return n
		})
		c.Cache = NewCache(CacheOptions[int64]{
			Request: countRequest, Peers: hosts.peers[server],
			Changed: func() (all []netip.Addr) {
				all, c.changed = c.changed, nil
				return all
			},
			Beside:   func(context.Context) {},
			Replaced: func(netip.Addr, Cached[int64], Cached[int64]) {},
		})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { c.Run(ctx) })
		test(t, c)
		stop()
		running.Wait()
	})
}

func TestCallersShareRound(t *testing.T) {
	withCache(t, func(t *testing.T, c *cached) {
		want := func(when string, got map[netip.Addr]Cached[int64], value int64) {
			t.Helper()
			if known := got[third]; known.Value != value || !known.Counts() {
				t.Errorf("%s: %+v, want the value %d", when, known, value)
			}
		}
		c.takes.Store(int64(time.Millisecond))
		gaveUp, giveUp := context.WithCancel(t.Context())
		giveUp()
		var callers sync.WaitGroup
		for range 5 {
			callers.Go(func() { want("at once", c.Get(gaveUp), 1) })
		}
		callers.Wait()
		first := c.Get(t.Context())
		want("for a gate", c.Fresh(t.Context()), 2)
		c.Expire()
		want("after Expire", c.Get(t.Context()), 3)
		c.changed = []netip.Addr{third, dead}
		want("after a change", c.Get(t.Context()), 4)
		time.Sleep(roundKept)
		want("a second later", c.Get(t.Context()), 5)
		want("the map of an earlier caller", first, 1)
	})
}

func TestLateRepliesCount(t *testing.T) {
	withCache(t, func(t *testing.T, c *cached) {
		c.takes.Store(int64(time.Second))
		if known := c.Get(t.Context())[third]; known.Counts() {
			t.Errorf("without a reply: %+v", known)
		}
		for range 10 {
			time.Sleep(time.Second)
			if known := c.Get(t.Context())[third]; !known.Counts() || known.Missed == 0 || known.KeepsMissing() {
				t.Errorf("with late replies: %+v", known)
			}
		}
		c.changed = []netip.Addr{third}
		if known := c.Get(t.Context())[third]; known.Counts() {
			t.Errorf("with a late reply from before a change: %+v", known)
		}
		time.Sleep(lateWanted + lateTimeout)
		before := c.asked.Load()
		time.Sleep(time.Minute)
		if more := c.asked.Load() - before; more > 0 {
			t.Errorf("%d requests without a caller", more)
		}
	})
}

func TestHostKeepsMissing(t *testing.T) {
	withCache(t, func(t *testing.T, c *cached) {
		c.Get(t.Context())
		begin := time.Now()
		c.takes.Store(int64(time.Hour))
		for range 6 {
			time.Sleep(time.Second)
			known := c.Get(t.Context())[third]
			age := known.Asked.Sub(begin)
			if known.Counts() != (age <= countsMissed) || known.KeepsMissing() != (age >= time.Second+longMissing) {
				t.Errorf("after %v: %+v", age, known)
			}
		}
		time.Sleep(forgottenAfter)
		if known := c.Get(t.Context())[third]; known.Missed != 1 || known.KeepsMissing() {
			t.Errorf("after a long gap: %+v", known)
		}
	})
}
