package proxy

import (
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
)

// TestFirstClient: a listener starts after it has read the table, so the first client gets a backend.
func TestFirstClient(t *testing.T) {
	h := newHarness(t, native)
	c := h.listener()
	c.To = config.ProxyAlias{Name: "db", Port: 3306}
	cat := catalog.New(catalog.Options{Self: netip.MustParseAddr("127.0.0.1")})
	asked := make(chan struct{})
	// Several goroutines read the table. All wait for the first one, and a later one may find the listener.
	delayTable := sync.OnceFunc(func() {
		defer close(asked)
		for range 20 {
			if conn, err := net.Dial("tcp", c.Listen.String()); err == nil {
				conn.Close()
				t.Error("it listens before it has asked the table")
			}
			time.Sleep(time.Millisecond) // only a listener that does not wait for this function uses the time
		}
	})
	h.proxy.opts.View = func() *catalog.View {
		delayTable()
		return cat.View()
	}
	h.proxy.Apply([]config.Proxy{c})
	<-asked
	h.listens(c)
}

// TestWaitsForTheTable: until the table is complete, clients of an alias wait. They would get a
// backend of this node, or none.
func TestWaitsForTheTable(t *testing.T) {
	h := newHarness(t, native)
	c := h.listener()
	c.To = config.ProxyAlias{Name: "db", Port: 3306}
	complete := make(chan struct{})
	h.proxy.opts.Complete = complete
	h.proxy.opts.View = func() *catalog.View {
		select {
		case <-complete:
		default:
			t.Error("it uses a table that is not complete")
		}
		return catalog.New(catalog.Options{Self: netip.MustParseAddr("127.0.0.1")}).View()
	}
	h.proxy.Apply([]config.Proxy{c})
	h.eventually("it has begun", func() bool { return len(h.proxy.Stats()) == 1 })
	close(complete)
	h.listens(c)
}

// TestRename: a reload can rename listeners and swap their addresses. Open connections continue.
func TestRename(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	a, b := h.listener(echoes(t)), h.listener(echoes(t))
	a.Name, b.Name = "a", "b"
	h.applyAll(a, b)
	conn := h.dial(a)
	ping(t, conn)
	a.Listen, b.Listen = b.Listen, a.Listen
	h.applyAll(a, b)
	ping(t, conn)
	ping(t, h.dial(a))
	a.Name = "c"
	h.applyAll(a, b)
	ping(t, conn)
	ping(t, h.dial(a))
	if log := h.log.String(); strings.Contains(log, "cannot listen") {
		t.Errorf("log:\n%s", log)
	}
	conn.Close()
}
