package arbiter

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/lease"
	"murakumo/internal/lib/deflate"
)

// crowd is three voters, and a host with many leases.
type crowd struct {
	*Arbiter
	t     *testing.T
	seen  map[string]lease.Seen
	nonce uint64

	silent   atomic.Bool  // the voters, to that host
	loseEach atomic.Int64 // of its packets
	sent     atomic.Int64
}

func newCrowd(t *testing.T, leases int) *crowd {
	c, hosts := &crowd{t: t, seen: map[string]lease.Seen{}}, map[netip.Addr]*Arbiter{}
	voters := []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")}
	for _, self := range append(voters, client) {
		send := func(to netip.Addr, b []byte) {
			if self == client {
				if len(b) > deflate.PacketSize {
					t.Errorf("a request has %d bytes", len(b))
				}
				if n, each := c.sent.Add(1), c.loseEach.Load(); c.silent.Load() || each > 0 && n%each == 0 {
					return
				}
			}
			hosts[to].Receive(self, b)
		}
		hosts[self] = New(Options{Self: self, Voters: voters, Folder: t.TempDir(), Log: slog.New(slog.DiscardHandler), Hosts: func() []netip.Addr { return voters }, Send: send})
	}
	for _, a := range hosts {
		go a.Run(t.Context())
	}
	time.Sleep(5 * time.Second)
	for i := range leases {
		c.seen[fmt.Sprintf("service-%d", i)] = lease.Seen{}
	}
	c.Arbiter = hosts[client]
	c.readAll()
	return c
}

func (c *crowd) readAll() {
	maps.Copy(c.seen, c.ReadAll(c.t.Context(), slices.Collect(maps.Keys(c.seen))))
}

// swapAll changes each lease, and returns how many were stored.
func (c *crowd) swapAll() (n int) {
	c.nonce++
	swaps := map[string]lease.Swap{}
	for name, s := range c.seen {
		swaps[name] = lease.Swap{Old: s.Version, Value: lease.Value{Nonce: c.nonce}}
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), lease.MinLength)
	defer cancel()
	c.SwapAll(ctx, swaps, func(results map[string]bool) {
		for _, stored := range results {
			if stored {
				n++
			}
		}
	})
	return n
}

// works fails unless all leases can be changed, and then be read.
func (c *crowd) works(what string) {
	c.t.Helper()
	if n := c.swapAll(); n != len(c.seen) {
		c.t.Fatalf("%s: %d of %d leases are stored", what, n, len(c.seen))
	}
	time.Sleep(time.Second)
	c.readAll()
	for name, s := range c.seen {
		if s.Value.Nonce != c.nonce {
			c.t.Fatalf("%s: %s is read with change %d of %d", what, name, s.Value.Nonce, c.nonce)
		}
	}
}

func (c *crowd) packets(do func()) int64 {
	before := c.sent.Load()
	do()
	return c.sent.Load() - before
}

func TestManyAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, maxOpen+88)
		if n := c.packets(func() { c.works("at first") }); n > 60 {
			t.Errorf("changing and reading them takes %d packets", n)
		}
		if n := c.packets(c.readAll); n != 3 {
			t.Errorf("reading them again takes %d packets, not one for each voter", n)
		}
		c.loseEach.Store(5)
		c.works("with losses")
		c.loseEach.Store(0)
		c.silent.Store(true)
		if n := c.packets(func() { c.swapAll(); c.swapAll() }); n > 170 { // one window, and each voter is asked as for a single lease
			t.Errorf("silent voters get %d packets", n)
		}
		c.silent.Store(false)
		c.works("when they are back")
		c.silent.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if n := c.packets(func() { c.Status(ctx) }); n > 12 {
			t.Errorf("slow voters are asked %d times for all leases", n)
		}
	})
}
