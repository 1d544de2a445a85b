package netio

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestEndConnections: clients of the given addresses get a reset, also if the server listens for both families, and others
// notice nothing.
func TestEndConnections(t *testing.T) {
	needs.Root(t)
	needs.IPv6(t)
	server, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Addr().String())
	clients := map[string]net.Conn{}
	for _, host := range []string{"127.0.77.1", "127.0.77.2", "127.0.77.3", "::1"} {
		c, err := net.Dial("tcp", net.JoinHostPort(host, port))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		accepted, err := server.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer accepted.Close()
		clients[host] = c
	}
	end := func(want int, local ...string) {
		t.Helper()
		var addrs []netip.Addr
		for _, l := range local {
			addrs = append(addrs, netip.MustParseAddr(l))
		}
		// The time is over at once, as on a busy machine. The first connections end all the same.
		if n, err := EndConnections(addrs, time.Time{}); n != want || err != nil {
			t.Errorf("ended %d connections to %v, %v; want %d", n, local, err, want)
		}
		for _, l := range local {
			if c := clients[l]; c != nil {
				if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
					t.Errorf("the client of %s got %v", l, err)
				}
			}
		}
	}
	end(0, "127.0.77.9")
	end(2, "127.0.77.1", "127.0.77.8", "127.0.77.2")
	if c := clients["127.0.77.3"]; c != nil {
		c.SetReadDeadline(time.Now().Add(time.Millisecond))
		if _, err := c.Read(make([]byte, 1)); err == io.EOF || errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("another client got %v", err)
		}
		c.SetReadDeadline(time.Time{})
	}
	end(1, "127.0.77.3", "fd00::9")
}

// TestEndManyConnections: clients wait for a service that hangs, and there are more and more of them. All get a reset, although
// there is no time.
func TestEndManyConnections(t *testing.T) {
	needs.Root(t)
	server, err := net.Listen("tcp", "127.0.77.4:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	const n = 500
	for range n {
		c, err := net.Dial("tcp", server.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	if ended, err := EndConnections([]netip.Addr{netip.MustParseAddr("127.0.77.4")}, time.Time{}); ended != n || err != nil {
		t.Errorf("ended %d connections, %v; want %d", ended, err, n)
	}
}

// BenchmarkEndConnections measures how long the removal of a virtual IP without connections is delayed.
func BenchmarkEndConnections(b *testing.B) {
	for b.Loop() {
		if _, err := EndConnections([]netip.Addr{netip.MustParseAddr("127.0.77.1")}, time.Now().Add(time.Minute)); err != nil {
			b.Fatal(err)
		}
	}
}

// In a user namespace, as in an unprivileged container, the socket has a small buffer. More connections end than it has
// room for responses.
func TestEndConnectionsInUserNamespace(t *testing.T) {
	if os.Getenv("MURAKUMO_TEST_NAMESPACE") == "" {
		needs.Root(t)
		root := []syscall.SysProcIDMap{{Size: 1}}
		cmd := needs.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "MURAKUMO_TEST_NAMESPACE=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET, UidMappings: root, GidMappings: root}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	if out, err := needs.Command(needs.Program(t, "ip", "iproute2"), "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	server, err := net.Listen("tcp", "127.0.77.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	const clients = 1000
	for range clients {
		c, err := net.Dial("tcp", server.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		accepted, err := server.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer accepted.Close()
	}
	if n, err := EndConnections([]netip.Addr{netip.MustParseAddr("127.0.77.1")}, time.Now().Add(time.Minute)); n != clients || err != nil {
		t.Errorf("ended %d connections, %v", n, err)
	}
}

func TestListening(t *testing.T) {
	needs.IPv6(t)
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		server, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		client, err := net.Dial("tcp", server.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		all, err := Listening()
		has := func(a net.Addr) bool { return slices.Contains(all, netip.MustParseAddrPort(a.String())) }
		if err != nil || !has(server.Addr()) || has(client.LocalAddr()) {
			t.Errorf("want the server %v without its client %v, got %v, %v", server.Addr(), client.LocalAddr(), all, err)
		}
	}
}
