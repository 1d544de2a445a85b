package gossip_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/problemtest"
	"murakumo/internal/testkit/sim"
)

// After a goodbye the records are hidden at once, and the node counts as left,
// not lost.
func TestGoodbye(t *testing.T) {
	story(t, 10, func(t *testing.T, c *cluster) {
		leaver, others := c.all[7], without(c.all, 7)
		start := time.Now()
		done := make(chan struct{})
		go func() { leaver.leave(t); close(done) }()
		gone := func() error {
			for _, h := range others {
				if s := h.status(leaver.addr); s != catalog.Left {
					return fmt.Errorf("%v sees it %v", h.addr, s)
				}
			}
			return nil
		}
		within(t, time.Second, "the goodbye", gone)
		<-done
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("leaving took %v", took)
		}
		time.Sleep(30 * time.Second)
		if err := gone(); err != nil {
			t.Error(err)
		}
		for _, h := range others {
			if l, d := h.log.Lines(`msg="node left" peer=`+leaver.addr.String()), h.log.Lines("node lost"); len(l) != 1 || len(d) != 0 {
				t.Errorf("%v logged %q and %q", h.addr, l, d)
			}
			for _, at := range h.g.Peers() {
				if at.Addr() == leaver.addr {
					t.Errorf("%v would look for the node that left", h.addr)
				}
			}
		}
		// It can return.
		c.start(7, leaver.cat.View().Own().Version())
		within(t, 5*time.Second, "the return", func() error { return agree(c.all) })
		time.Sleep(20 * time.Second)
		if err := agree(c.all); err != nil {
			t.Error(err)
		}
	})
}

// memberlist knows that a node has left, and does not suspect it. Only a few nodes hear that from the node itself. In a
// larger cluster, it is chance when the last one does.
func TestGoodbyeReachesMemberlist(t *testing.T) {
	story(t, 3, func(t *testing.T, c *cluster) {
		leaver := c.all[2]
		time.Sleep(500 * time.Millisecond) // between two probes
		leaver.leave(t)
		time.Sleep(30 * time.Second)
		for _, h := range c.all[:2] {
			if got := h.log.Lines("Suspect " + leaver.addr.String()); len(got) > 0 {
				t.Errorf("%v: %q", h.addr, got)
			}
		}
	})
}

// A node looks for an initial node that said goodbye, but does not warn that it is silent.
func TestInitialNodeLeaves(t *testing.T) {
	story(t, 3, func(t *testing.T, c *cluster) {
		lines := func(h *host) int { return len(h.log.Lines("an initial node does not respond")) }
		before := lines(c.all[2])
		c.all[0].leave(t)
		time.Sleep(30 * time.Second)
		if n := lines(c.all[2]) - before; n != 0 {
			t.Errorf("%d warnings about an initial node that was stopped as planned", n)
		}
		c.start(0, c.all[0].cat.View().Own().Version())
		within(t, 5*time.Second, "the return", func() error { return agree(c.all) })
	})
}

// Late copies of a goodbye do not affect a node that restarts right after it.
func TestGoodbyeAndBackAtOnce(t *testing.T) {
	needs.Long(t)
	story(t, 20, func(t *testing.T, c *cluster) {
		for range 5 {
			h := c.all[7]
			h.leave(t)
			c.start(7, h.cat.View().Own().Version())
			within(t, 5*time.Second, "the return", func() error { return agree(c.all) })
			for range 50 {
				time.Sleep(100 * time.Millisecond)
				if err := agree(c.all); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// A restart without a goodbye, within a lifetime, changes nothing for the
// others.
func TestRestartWithoutGoodbye(t *testing.T) {
	story(t, 5, func(t *testing.T, c *cluster) {
		h := c.all[3]
		h.g.SkipGoodbye()
		h.leave(t)
		time.Sleep(9 * time.Second)
		c.start(3, h.cat.View().Own().Version())
		within(t, 5*time.Second, "the restart", func() error { return agree(c.all) })
		time.Sleep(20 * time.Second)
		if err := agree(c.all); err != nil {
			t.Error(err)
		}
		for _, o := range without(c.all, 3) {
			if n := len(o.log.Lines(`msg="node joined" peer=`+h.addr.String())) + len(o.log.Lines("node l")); n != 1 {
				t.Errorf("%v noticed the restart: %q", o.addr, o.log.Lines("node "))
			}
		}
	})
}

// All nodes start at once with two initial nodes, one of which is down. They
// form one cluster within seconds. The missing node joins when it starts.
func TestColdStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, net: sim.NewNetwork(1)}
		defer c.end()
		c.all = append(c.all, &host{addr: address(1)})
		for i := 1; i < 10; i++ {
			c.all = append(c.all, &host{addr: address(i + 1)})
			c.start(i, 0)
		}
		within(t, 10*time.Second, "nine nodes come together", func() error { return agree(c.all[1:]) })
		time.Sleep(time.Minute)
		if n := len(c.all[1].log.Lines("an initial node does not respond")); n != 1 {
			t.Errorf("%d lines about the initial node that is down, want 1", n)
		}
		time.Sleep(20 * time.Second)
		problemtest.Want(t, c.all[1].g.Problems, "initial-node 10.0.0.1")
		c.start(0, 0)
		within(t, 5*time.Second, "ten nodes come together", func() error { return agree(c.all) })
		problemtest.Want(t, c.all[1].g.Problems)
	})
}

// A node without initial nodes is found by those that lost it, and finds those
// that it knew in its last run.
func TestKnownNodes(t *testing.T) {
	for _, known := range []bool{false, true} {
		t.Run(fmt.Sprintf("its own knowledge %v", known), func(t *testing.T) {
			story(t, 3, func(t *testing.T, c *cluster) {
				h := c.all[2]
				peers := h.g.Peers()
				h.crash(t)
				if known { // the others do not look for it
					for _, o := range c.all[:2] {
						if err := o.g.Remove(h.addr); err != nil {
							t.Fatal(err)
						}
					}
				}
				time.Sleep(30 * time.Second)
				c.edit = func(cfg *gossip.Config) {
					cfg.Peers = nil
					if known {
						cfg.Known = peers
					}
				}
				if !known {
					c.start(2, 10)
					within(t, 5*time.Second, "it is found", func() error { return agree(c.all) })
					return
				}
				removed := make(chan struct{})
				edit := c.edit
				c.edit = func(cfg *gossip.Config) { edit(cfg); cfg.OnRemoved = func() { close(removed) } }
				c.start(2, 10)
				select {
				case <-removed: // it found a peer that still excludes it
				case <-time.After(5 * time.Second):
					t.Error("it did not find the nodes that it knew")
				}
			})
		})
	}
}

// Initial nodes are looked up again at each attempt, so a name can move to
// another address.
func TestInitialNodesAreResolvedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, net: sim.NewNetwork(1)}
		defer c.end()
		var asked atomic.Int32
		c.edit = func(cfg *gossip.Config) {
			cfg.Peers = []string{"initial.example:10870"}
			cfg.Resolve = func(_ context.Context, host string) ([]netip.Addr, error) {
				if host != "initial.example" {
					return nil, fmt.Errorf("asked for %q", host)
				}
				if asked.Add(1) < 5 {
					return nil, errors.New("no such host")
				}
				return []netip.Addr{address(1)}, nil
			}
		}
		c.all = []*host{{addr: address(2)}}
		c.start(0, 0)
		time.Sleep(5 * time.Second)
		c.all = append(c.all, &host{addr: address(1)})
		c.edit = func(cfg *gossip.Config) { cfg.Peers = nil }
		c.start(1, 0)
		within(t, 15*time.Second, "they meet", func() error { return agree(c.all) })
		if n := len(c.all[0].log.Lines("looking up an initial node failed")); n != 1 {
			t.Errorf("%d lines about the name, want 1", n)
		}
	})
}

// A node that starts reports when its table is complete. The first node of a cluster need not wait.
func TestComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		defer c.end()
		for i := range 100 { // too many for an exchange
			c.all[2].put(record(fmt.Sprintf("name-%d", i), c.all[2].addr, 60))
		}
		within(t, 15*time.Second, "they meet", func() error { return agree(c.all) })
		c.all = append(c.all, &host{addr: address(4)})
		c.start(3, 0)
		select {
		case <-c.all[3].g.Complete():
		case <-time.After(time.Second):
			t.Error("the table was not complete within a second")
		}
		for i := range c.all {
			if v := c.all[3].cat.View(); v.Name(fmt.Sprintf("host-%d", i+1)) == nil {
				t.Errorf("the table is called complete without host-%d", i+1)
			}
		}

		c.edit = func(cfg *gossip.Config) { cfg.Peers = nil }
		c.all = append(c.all, &host{addr: address(5)})
		c.start(4, 0)
		select {
		case <-c.all[4].g.Complete():
		case <-time.After(time.Millisecond):
			t.Error("a node without peers waits")
		}
	})
}

// With PingInit a node is silent until an initial node accepts a connection.
// With a start delay it sends nothing before.
func TestPingInitAndStartDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, net: sim.NewNetwork(1)}
		defer c.end()
		c.edit = func(cfg *gossip.Config) { cfg.PingInitNodes = true; cfg.StartDelay = 10 * time.Second }
		c.all = []*host{{addr: address(2)}, {addr: address(1)}}
		c.start(0, 0)
		time.Sleep(10*time.Second - 1)
		if s := c.net.Sent(address(2)); s != (sim.Traffic{}) {
			t.Errorf("it sent %+v before its delay", s)
		}
		time.Sleep(time.Minute)
		select {
		case <-c.all[0].g.Ready():
			t.Error("it started although no initial node responds")
		default:
		}
		if s := c.net.Sent(address(2)); s.Packets != 2 || s.Streams == 0 { // one packet to itself, one to all hosts on its link
			t.Errorf("it sent %+v while it waited", s)
		}
		c.edit = nil
		c.start(1, 0)
		within(t, 10*time.Second, "they meet", func() error { return agree(c.all) })
		for _, h := range c.all {
			if got := append(h.log.Lines("level=WARN"), h.log.Lines("level=ERROR")...); len(got) > 0 {
				t.Errorf("%v: %q", h.addr, got)
			}
		}
	})
}

// A hundred known nodes that hang do not delay the contact with the one that
// responds.
func TestHangingDialsDelayNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, net: sim.NewNetwork(1)}
		defer c.end()
		c.all = []*host{{addr: address(1)}, {addr: address(2)}}
		c.edit = func(cfg *gossip.Config) {
			cfg.Peers = nil
			for i := range 100 {
				cfg.Known = append(cfg.Known, netip.AddrPortFrom(address(100+i), port))
			}
			if cfg.Self == address(1) {
				cfg.Peers = []string{"10.0.0.250", "10.0.0.251", "10.0.0.252", "10.0.0.253", "10.0.0.2"}
			}
		}
		c.start(1, 0)
		c.start(0, 0)
		// Five initial nodes are two rounds, at most three seconds apart.
		within(t, 4*time.Second, "they meet", func() error { return agree(c.all) })
	})
}

// The records of a node that returns can arrive before memberlist finds it alive. It is not dead in between.
func TestReturnIsNoDeath(t *testing.T) {
	story(t, 3, func(t *testing.T, c *cluster) {
		h := c.all[1]
		for range 10 {
			h.leave(t)
			time.Sleep(5 * time.Second)
			c.start(1, h.cat.View().Own().Version())
			within(t, 5*time.Second, "the return", func() error {
				for _, o := range without(c.all, 1) {
					if o.status(h.addr) == catalog.Dead {
						t.Fatalf("%v sees it dead", o.addr)
					}
				}
				return agree(c.all)
			})
			time.Sleep(4 * time.Second)
		}
	})
}

// A node that has returned and died, both during a partition, is dead on the other side, too.
func TestReturnAndDeathUnseen(t *testing.T) {
	story(t, 3, func(t *testing.T, c *cluster) {
		h, far := c.all[1], c.all[2]
		sees := func(o *host, want catalog.Status) func() error {
			return func() error {
				if s := o.status(h.addr); s != want {
					return fmt.Errorf("%v sees it %v", o.addr, s)
				}
				return nil
			}
		}
		h.leave(t)
		time.Sleep(5 * time.Second)
		heal := c.net.Cut(sim.Partition(addrs(c.all[:2]), addrs(c.all[2:])))
		c.start(1, h.cat.View().Own().Version())
		within(t, 15*time.Second, "the return", func() error { return agree(c.all[:2]) })
		h.crash(t)
		within(t, time.Minute, "the death", sees(c.all[0], catalog.Dead))
		time.Sleep(time.Minute)
		heal()
		within(t, time.Minute, "the news of the death", sees(far, catalog.Dead))
	})
}
