package proxy

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/lib/handover"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// native returns the event loops as the daemon has it.
func native() (*loops, error) { return newLoops(runtime.GOMAXPROCS(0)) }

// harness runs a proxy on loopback.
type harness struct {
	t           *testing.T
	check       func(backend netip.AddrPort) error // what the check of a backend returns
	proxy       *Proxy
	log         *logtest.Log
	stop        func()
	savedClaims []string // guarded by the lock of the claims
}

// patience bounds what a test waits for; only a failure takes this long,
// also where the race detector runs next to many other programs.
const patience = 2 * time.Minute

func newHarness(t *testing.T, e func() (*loops, error)) *harness {
	return newHarnessAfter(t, e, nil, nil, nil)
}

// newHarnessAfter takes over from another proxy. The configuration is there from the start.
func newHarnessAfter(t *testing.T, e func() (*loops, error), sockets *handover.Sockets, open []Connection, configs []config.Proxy) *harness {
	return startHarness(t, e, Options{Sockets: sockets, Connections: open}, configs)
}

func startHarness(t *testing.T, e func() (*loops, error), opts Options, configs []config.Proxy) *harness {
	h := &harness{t: t, log: new(logtest.Log), savedClaims: opts.ClaimedPorts}
	opts.Log = h.log.Logger()
	opts.Probe = func(_ *expr.Script, b netip.AddrPort) func(context.Context) error {
		return func(context.Context) error { return h.check(b) }
	}
	opts.SaveClaimedPorts = func(all []string) { h.savedClaims = all }
	h.proxy = New(opts)
	h.proxy.newLoops = e
	h.proxy.Apply(configs)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- h.proxy.Run(ctx) }()
	h.stop = sync.OnceFunc(func() {
		cancel()
		select {
		case err := <-ended:
			if err != nil {
				t.Errorf("Run: %v", err)
			}
		case <-time.After(patience):
			t.Error("Run has not ended")
		}
	})
	t.Cleanup(h.stop)
	return h
}

// listener returns a configuration on a free port, which tests change.
func (h *harness) listener(backends ...net.Addr) config.Proxy {
	h.t.Helper()
	c := config.Proxy{
		Name: "web", Listen: freePort(), ConnectTimeout: 10 * time.Second, DrainTimeout: patience, MaxConns: 10000,
	}
	for _, b := range backends {
		c.Backends = append(c.Backends, backend(b))
	}
	return c
}

func backend(a net.Addr) config.ProxyBackend {
	ap := a.(*net.TCPAddr).AddrPort()
	return config.ProxyBackend{Host: ap.Addr().String(), Port: ap.Port(), Weight: 1}
}

// apply makes the configuration the proxy's and waits until it listens.
func (h *harness) apply(c config.Proxy) {
	h.t.Helper()
	h.proxy.Apply([]config.Proxy{c})
	h.eventually("listening", func() bool {
		st := h.proxy.Stats()
		return len(st) == 1 && st[0].Error == "" && strings.Contains(h.log.String(), "address="+c.Listen.String()) && len(st[0].Backends) == len(c.Backends)
	})
}

// applyAll makes these the listeners and waits until all listen and know their
// backends.
func (h *harness) applyAll(all ...config.Proxy) {
	h.t.Helper()
	h.proxy.Apply(all)
	h.eventually("all listening", func() bool {
		st := h.proxy.Stats()
		if len(st) != len(all) {
			return false
		}
		for i, c := range all {
			if st[i].Error != "" || len(st[i].Backends) != len(c.Backends) || !strings.Contains(h.log.String(), "listener="+c.Name+" address="+c.Listen.String()) {
				return false
			}
		}
		return true
	})
}

// listens waits until the log says so.
func (h *harness) listens(c config.Proxy) {
	h.t.Helper()
	h.log.Await(h.t, 1, "listener="+c.Name+" address="+c.Listen.String())
}

// eventually waits for what follows from events of the kernel.
func (h *harness) eventually(what string, ok func() bool) {
	h.t.Helper()
	eventually(h.t, what, ok)
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if err := needs.Poll(func() error {
		if !ok() {
			return errors.New("not " + what)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

func (h *harness) dial(c config.Proxy) *net.TCPConn {
	h.t.Helper()
	conn, err := net.Dial("tcp", c.Listen.String())
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	return conn.(*net.TCPConn)
}

// ask connects and returns what the backend sends.
func (h *harness) ask(c config.Proxy) string {
	h.t.Helper()
	conn, err := net.Dial("tcp", c.Listen.String())
	if err != nil {
		return "error: " + err.Error() // a reset can come before Dial is done
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	b, err := io.ReadAll(conn)
	if err != nil {
		return "error: " + err.Error()
	}
	return string(b)
}

func freePort() netip.AddrPort {
	return netip.MustParseAddrPort("127.0.0.1:" + needs.FreePort("127.0.0.1"))
}

func listen(t *testing.T) *net.TCPListener {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln
}

// serve calls handle for each connection. At its end, the test waits for all.
func serve(t *testing.T, ln *net.TCPListener, handle func(*net.TCPConn)) {
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := ln.AcceptTCP()
			if err != nil {
				return
			}
			all.Go(func() {
				defer c.Close()
				c.SetDeadline(time.Now().Add(patience))
				handle(c)
			})
		}
	})
	t.Cleanup(func() { ln.Close(); all.Wait() })
}

// says starts a backend that sends a word and closes the connection.
func says(t *testing.T, word string) net.Addr {
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) { io.WriteString(c, word) })
	return ln.Addr()
}

// echoes starts a backend that returns what it receives.
func echoes(t *testing.T) net.Addr {
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) { io.Copy(struct{ io.Writer }{c}, c) })
	return ln.Addr()
}

// closedPort returns an address that refuses connections.
func closedPort(t *testing.T) net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: needs.ClosedPort(t, "tcp")}
}

func isReset(err error) bool { return errors.Is(err, errReset) }

// ping sends a word to a backend that echoes and waits for it.
func ping(t *testing.T, conn net.Conn) {
	t.Helper()
	if _, err := io.WriteString(conn, "ping"); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(conn, make([]byte, 4)); err != nil {
		t.Fatal(err)
	}
}
