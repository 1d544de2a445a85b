package proxy

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/problemtest"
)

// listenAt starts a service that sends a word. Its port has to be free.
func listenAt(t *testing.T, address string, port uint16, word string) *net.TCPListener {
	t.Helper()
	ln, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.ParseIP(address), Port: int(port)})
	if err != nil {
		t.Fatalf("the service cannot start: %v", err)
	}
	serve(t, ln, func(c *net.TCPConn) { io.WriteString(c, word) })
	return ln
}

// leavesPort waits until the listener has decided, which has to be for the backend.
func (h *harness) leavesPort(listened int) {
	h.t.Helper()
	h.eventually("decided", func() bool {
		st := h.proxy.Stats()
		return len(st) == 1 && st[0].Error != "" || len(h.log.Lines("proxy is listening")) > listened
	})
	if got := h.proxy.Stats()[0].Error; !strings.Contains(got, "is on this host") {
		h.t.Fatalf("the listener has the error %q", got)
	}
}

// ownAndOther returns a listener with two backends. The first one is on this host, has the
// listener's port, and is down.
func (h *harness) ownAndOther() config.Proxy {
	c := h.listener(says(h.t, "other"))
	c.Backends = slices.Insert(c.Backends, 0, config.ProxyBackend{Host: "127.0.0.2", Port: c.Listen.Port(), Weight: 1})
	return c
}

// seesAtAllAddresses lets the listener meet the service of this host at all addresses. Then the
// service stops.
func (h *harness) seesAtAllAddresses(c config.Proxy) {
	h.t.Helper()
	service := listenAt(h.t, "0.0.0.0", c.Listen.Port(), "")
	h.proxy.Apply([]config.Proxy{c})
	h.leavesPort(0)
	service.Close()
}

// restart returns the next run, which knows what this one has saved.
func (h *harness) restart(configs ...config.Proxy) *harness {
	h.stop()
	h.proxy.claims.mu.Lock()
	defer h.proxy.claims.mu.Unlock()
	return startHarness(h.t, native, Options{ClaimedPorts: h.savedClaims}, configs)
}

func (h *harness) servesOther(c config.Proxy) {
	h.t.Helper()
	h.eventually("decided", func() bool {
		st := h.proxy.Stats()
		return len(st) == 1 && st[0].Error != "" || len(h.log.Lines("proxy is listening")) > 0
	})
	if got := h.ask(c); got != "other" {
		h.t.Fatalf("the client got %q, and the listener is %+v", got, h.proxy.Stats())
	}
}

// A backend on this host that is down does not close the way to the others.
func TestOwnBackendIsDown(t *testing.T) {
	t.Parallel()
	for _, at := range []string{"127.0.0.1", "0.0.0.0"} {
		t.Run(at, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t, native)
			c := h.ownAndOther()
			c.Listen = netip.AddrPortFrom(netip.MustParseAddr(at), c.Listen.Port())
			h.proxy.Apply([]config.Proxy{c})
			h.servesOther(c)
		})
	}
}

// A service that was seen at all addresses can start again, also after a restart of the daemon.
// When it listens at its own address, the listener does, too, and then stays.
func TestPortOfOwnBackend(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	c := h.ownAndOther()
	h.seesAtAllAddresses(c)
	c.Name = "renamed"
	h = h.restart(c)
	h.leavesPort(0)
	problemtest.Want(t, h.proxy.Problems, "port-of-backend 127.0.0.2")
	listenAt(t, "0.0.0.0", c.Listen.Port(), "").Close()

	service := listenAt(t, "127.0.0.2", c.Listen.Port(), "own")
	h.listens(c)
	if got := h.ask(c) + h.ask(c); !strings.Contains(got, "own") {
		t.Errorf("two clients got %q", got)
	}
	service.Close()
	h.restart(c).servesOther(c)
}

// The same holds for UDP, and a claim belongs to one protocol.
func TestPortOfOwnUDPBackend(t *testing.T) {
	t.Parallel()
	c := udpConfig(t, udpBackend(t, "other"))
	c.Backends = slices.Insert(c.Backends, 0, config.ProxyBackend{Host: "127.0.0.2", Port: c.Listen.Port(), Weight: 1})
	startService := func(address string) *net.UDPConn {
		t.Helper()
		conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(address), Port: int(c.Listen.Port())})
		if err != nil {
			t.Fatalf("the service cannot start: %v", err)
		}
		answerAs(t, conn, "own")
		return conn
	}
	servesOther := func(h *harness) {
		t.Helper()
		h.listens(c)
		if got := asker(t, c.Listen)("hello"); got != "other:hello" {
			t.Fatalf("the client got %q", got)
		}
	}

	h := startHarness(t, native, Options{ClaimedPorts: []string{c.Listen.String() + "/tcp"}}, []config.Proxy{c})
	servesOther(h)
	h.stop()

	service := startService("0.0.0.0")
	h = h.restart(c)
	h.leavesPort(0)
	service.Close()
	h = h.restart(c)
	h.leavesPort(0)
	startService("0.0.0.0").Close()

	service = startService("127.0.0.2")
	h.listens(c)
	service.Close()
	servesOther(h.restart(c))
}

// The file ends a claim, too.
func TestClaimEnds(t *testing.T) {
	t.Parallel()
	t.Run("share-port", func(t *testing.T) {
		t.Parallel()
		h := newHarness(t, native)
		c := h.ownAndOther()
		h.seesAtAllAddresses(c)
		shared := c
		shared.SharePort = true
		h = h.restart(shared)
		h.servesOther(c)
		h.restart(c).servesOther(c)
	})
	t.Run("removed", func(t *testing.T) {
		t.Parallel()
		h := newHarness(t, native)
		c := h.ownAndOther()
		h.seesAtAllAddresses(c)
		h.apply(h.listener())
		h.restart(c).servesOther(c)
	})
}

// Another listener at all addresses is no backend: when it is removed, this one gets the port.
func TestOtherListenerClaimsNothing(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	c := h.ownAndOther()
	wide := h.listener()
	wide.Name, wide.Listen = "wide", netip.AddrPortFrom(netip.IPv4Unspecified(), c.Listen.Port())
	h.apply(wide)
	h.proxy.Apply([]config.Proxy{c, wide})
	h.eventually("refused", func() bool { st := h.proxy.Stats(); return len(st) == 2 && st[0].Error != "" })
	h.restart(c).servesOther(c)
}

// A host that joins the alias again gets the port back, also as an unhealthy backup.
func TestPortOfOwnAlias(t *testing.T) {
	t.Parallel()
	self := netip.MustParseAddr("127.0.0.1")
	cat := catalog.New(catalog.Options{Self: self})
	c := config.Proxy{Name: "web", Listen: freePort(), MaxConns: 1}
	c.To = config.ProxyAlias{Name: "db", Port: c.Listen.Port()}
	h := startHarness(t, native, Options{View: cat.View, ClaimedPorts: []string{c.Listen.String() + "/tcp"}}, []config.Proxy{c})
	h.listens(c)
	cat.Update(func(own *catalog.Edit) {
		if err := own.Put(catalog.Record{Name: "db", Addr: self, TTL: 60, Priority: catalog.Backup, Weight: 100}); err != nil {
			t.Error(err)
		}
	})
	h.leavesPort(1)
	listenAt(t, "0.0.0.0", c.Listen.Port(), "")
}

// A listener of IPv6 in front of a service at all addresses of IPv4.
func TestPortOfOtherFamily(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	c := h.listener()
	port := c.Listen.Port()
	service, err := net.Listen("tcp4", fmt.Sprint(":", port))
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	c.Listen, c.Backends = netip.AddrPortFrom(netip.IPv6Loopback(), port), []config.ProxyBackend{{Host: "127.0.0.2", Port: port, Weight: 1}}
	h.proxy.Apply([]config.Proxy{c})
	h.listens(c)
}
