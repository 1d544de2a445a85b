package gossip_test

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/sim"
)

// mrkmctl clear-dead-list: all nodes forget the records of dead, left and removed nodes,
// also a node that was cut off at that time. Records of live nodes stay, and a
// node that returns has all of its records.
func TestForgetDead(t *testing.T) {
	story(t, 7, func(t *testing.T, c *cluster) {
		asked, away := c.all[0], c.all[3]
		dead, left, removed := c.all[4], c.all[5], c.all[6]
		living := c.all[:4]
		dead.crash(t)
		left.leave(t)
		if err := asked.g.Remove(removed.addr); err != nil {
			t.Fatal(err)
		}
		removed.leave(t)
		time.Sleep(15 * time.Second)
		heal := c.net.Cut(sim.Partition([]netip.Addr{away.addr}, addrs(c.all[:3])))
		time.Sleep(15 * time.Second)

		n, err := asked.g.ForgetDead(t.Context())
		if n != 4 || err != nil { // the node that is cut off counts as dead, too
			t.Errorf("%d nodes, %v; want 4", n, err)
		}
		gone := func(hosts []*host) error {
			for _, h := range hosts {
				for i, o := range []*host{dead, left, removed} {
					if h.cat.View().Name(fmt.Sprintf("host-%d", i+5)) != nil {
						return fmt.Errorf("%v still has host-%d", h.addr, i+5)
					}
					if m, known := h.cat.View().Member(o.addr); known && m.Status != catalog.Removed {
						return fmt.Errorf("%v knows %v %v", h.addr, o.addr, m.Status)
					}
				}
			}
			return nil
		}
		within(t, 3*time.Second, "the dead are forgotten", func() error { return gone(c.all[:3]) })
		heal()
		within(t, 10*time.Second, "the node that was cut off is back and forgets them, too", func() error {
			if err := agree(living); err != nil {
				return err
			}
			return gone(living)
		})
		for range 60 {
			if err := gone(living); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		for _, h := range living {
			if s := h.status(removed.addr); s != catalog.Removed {
				t.Errorf("%v sees the removed node %v", h.addr, s)
			}
		}
		if n, err := asked.g.ForgetDead(t.Context()); n != 0 || err != nil {
			t.Errorf("again: %d nodes, %v", n, err)
		}

		c.start(4, dead.cat.View().Own().Version())
		within(t, 10*time.Second, "the dead node is back", func() error { return agree(c.all[:5]) })
		// The command does not apply to its next death: its name stays known.
		c.all[4].crash(t)
		time.Sleep(30 * time.Second)
		for _, h := range living {
			if h.cat.View().Name("host-5") == nil {
				t.Errorf("%v does not know host-5 any more", h.addr)
			}
		}
	})
}

// Nodes that notice the death a little later forget the records as well.
func TestForgetDeadBeforeAllKnowOfTheDeath(t *testing.T) {
	story(t, 6, func(t *testing.T, c *cluster) {
		dead, living := c.all[5], c.all[:5]
		dead.crash(t)
		within(t, 20*time.Second, "the first node finds it dead", func() error {
			for _, h := range living {
				if h.status(dead.addr) == catalog.Dead {
					n, err := h.g.ForgetDead(t.Context())
					if n != 1 || err != nil {
						t.Errorf("%d, %v", n, err)
					}
					return nil
				}
			}
			return errors.New("no node has noticed")
		})
		time.Sleep(10 * time.Second)
		for _, h := range living {
			if h.cat.View().Name("host-6") != nil {
				t.Errorf("%v still has host-6", h.addr)
			}
		}
	})
}
