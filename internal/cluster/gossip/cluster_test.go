package gossip_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/sim"
)

// host is one node of a cluster. After a restart it has only the version that
// the test passes on, as a state file would.
type host struct {
	t    *testing.T // from its start on
	addr netip.Addr
	at   netip.Addr // its real address, if addr is that of another host
	cat  *catalog.Catalog
	g    *gossip.Gossip
	log  *logtest.Log
	ep   *sim.Endpoint
	stop context.CancelFunc
	done chan error // Run's result
}

func (h *host) excluded() bool { return h.g.Excluded() != "" }

// cluster is a number of nodes on one network in memory, within a synctest
// bubble.
type cluster struct {
	t          *testing.T
	net        *sim.Network
	all        []*host
	incomplete int                  // see knowAll
	edit       func(*gossip.Config) // changes the configuration of each node; may be nil
	lifetime   time.Duration        // of the node that has started last
}

const port = 10870

func address(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }

func newCluster(t *testing.T, n int, edit func(*gossip.Config)) *cluster {
	c := &cluster{t: t, net: sim.NewNetwork(1), edit: edit}
	for i := range n {
		c.all = append(c.all, &host{addr: address(i + 1)})
		c.start(i, 0)
	}
	return c
}

// start runs node i with the first two nodes as initial nodes. version is that
// of its state file.
func (c *cluster) start(i int, version uint64) {
	h := c.all[i]
	h.t = c.t
	h.cat = catalog.New(catalog.Options{Self: h.addr, Version: version})
	h.put(record(fmt.Sprintf("host-%d", i+1), h.addr, 60))
	h.log = new(logtest.Log)
	h.ep = c.net.Listen(netip.AddrPortFrom(cmp.Or(h.at, h.addr), port))
	cfg := gossip.Config{
		Self: h.addr, Keys: []string{"onion"},
		Peers:     []string{address(1).String(), address(2).String()},
		Gossip:    config.Gossip{Port: port, NodeLifetime: 10 * time.Second, SendInterval: 300 * time.Millisecond, ReceiveTimeout: 3 * time.Second},
		Transport: h.ep,
		Log:       slog.New(slog.NewTextHandler(h.log, nil)),
	}
	if c.edit != nil {
		c.edit(&cfg)
	}
	c.lifetime = cfg.NodeLifetime
	g, err := gossip.New(cfg, h.cat)
	if err != nil {
		c.t.Fatal(err)
	}
	h.run(g)
}

func (h *host) run(g *gossip.Gossip) {
	ctx, stop := context.WithCancel(context.Background())
	h.g, h.stop, h.done = g, stop, make(chan error, 1)
	done := h.done
	go func() { done <- g.Run(ctx) }()
}

// leave ends the node with a goodbye.
func (h *host) leave(t *testing.T) {
	t.Helper()
	h.stop()
	if err := <-h.done; err != nil {
		t.Errorf("%v: Run: %v", h.addr, err)
	}
	h.done = nil
}

// crash ends the node without a goodbye.
func (h *host) crash(t *testing.T) {
	t.Helper()
	h.ep.Crash()
	h.g.SkipGoodbye()
	h.leave(t)
}

func (c *cluster) end() {
	for _, h := range c.all {
		h.ep.Crash() // so that no node waits for goodbyes
		h.g.SkipGoodbye()
		h.stop()
	}
	for _, h := range c.all {
		if h.done != nil {
			<-h.done
		}
	}
	// A probe of memberlist may outlast its shutdown by some probe intervals. The
	// bubble's time stops when the test returns, so let it end first.
	time.Sleep(time.Minute)
}

func record(name string, addr netip.Addr, ttl uint32) catalog.Record {
	return catalog.Record{Name: name, Addr: addr, TTL: ttl, Priority: catalog.Master, Weight: 100, Active: true}
}

func (h *host) put(records ...catalog.Record) {
	h.cat.Update(func(own *catalog.Edit) {
		for _, r := range records {
			if err := own.Put(r); err != nil {
				h.t.Error(err)
			}
		}
	})
}

func (h *host) delete(k catalog.Key) {
	h.cat.Update(func(own *catalog.Edit) { own.Delete(k) })
}

func (h *host) status(o catalog.Owner) catalog.Status {
	m, _ := h.cat.View().Member(o)
	return m.Status
}

func (h *host) set(o catalog.Owner) *catalog.Set {
	m, _ := h.cat.View().Member(o)
	if m.Set == nil {
		return catalog.NewSet(o)
	}
	return m.Set
}

// agree returns nil if all these nodes see each other alive, with their latest
// records.
func agree(all []*host) error {
	for _, h := range all {
		for _, o := range all {
			if s := h.status(o.addr); s != catalog.Alive {
				return fmt.Errorf("%v sees %v %v", h.addr, o.addr, s)
			}
			got, want := h.set(o.addr), o.cat.View().Own()
			if got.Revision() != want.Revision() {
				return fmt.Errorf("%v holds version %d of %v, which has %d", h.addr, got.Version(), o.addr, want.Version())
			}
		}
	}
	return nil
}

// within waits until cond returns nil, and returns how long that took.
func within(t *testing.T, limit time.Duration, what string, cond func() error) time.Duration {
	t.Helper()
	start := time.Now()
	for {
		err := cond()
		if err == nil {
			return time.Since(start)
		}
		if time.Since(start) >= limit {
			t.Fatalf("%s: not within %v: %v", what, limit, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// settle waits until all nodes agree. The rounds of gossip grow with the lifetime, and so does its limit.
func (c *cluster) settle() time.Duration {
	c.t.Helper()
	return within(c.t, max(15*time.Second, c.lifetime*3/2), "the cluster comes together", func() error { return agree(c.all) })
}

func addrs(all []*host) []netip.Addr {
	var list []netip.Addr
	for _, h := range all {
		list = append(list, h.addr)
	}
	return list
}

func without(all []*host, i int) []*host {
	return slices.Delete(slices.Clone(all), i, i+1)
}
