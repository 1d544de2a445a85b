package vip

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"murakumo/internal/config"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

func exact(text string) config.VIP {
	v := virtual(text)
	v.Exact = true
	return v
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// sh runs commands, and returns what they print.
func sh(t *testing.T, commands string) string {
	t.Helper()
	out, err := needs.Command("sh", "-ec", commands).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}

// shows checks that a command prints each of these texts. It must not print those that begin with !.
func shows(t *testing.T, command string, texts ...string) {
	t.Helper()
	out := sh(t, command)
	for _, text := range texts {
		if part, isAbsent := strings.CutPrefix(text, "!"); strings.Contains(out, part) == isAbsent {
			t.Errorf("%s: want %q in:\n%s", command, text, out)
		}
	}
}

// TestExact: the kernel shows the length and the options of the file, and the routes that follow from them.
func TestExact(t *testing.T) {
	inNamespace(t, func(t *testing.T, _, _ netlink.Link) {
		const routes = "ip route; ip -6 route | grep -v fe80"
		before := sh(t, routes)
		broadcasting, routeless := exact("10.0.0.100/24"), exact("10.0.0.200/26")
		broadcasting.Broadcast, routeless.NoPrefixRoute = netip.MustParseAddr("10.0.0.255"), true
		var log logtest.Log
		m := hold(t, &log, broadcasting, routeless, exact("10.0.0.101/25"), exact("fd00::100/48"))
		shows(t, "ip address", "10.0.0.100/24 brd 10.0.0.255 scope global secondary", "10.0.0.200/26", "10.0.0.101/25", "fd00::100/48")
		shows(t, routes, "10.0.0.0/25 dev eth0 proto kernel scope link src 10.0.0.101", "fd00::/48 dev eth0", "!10.0.0.192/26")

		sh(t, "ip address add 10.0.0.2/24 dev eth0; ip address add 10.0.0.3/32 dev eth0") // neither is displaced
		m.mu.Lock()
		m.check()
		m.mu.Unlock()
		log.Want(t, 0, "again")

		must(t, m.Release("db"))
		if after := sh(t, routes); after != before {
			t.Errorf("the routes were\n%sand now are\n%s", before, after)
		}
	})
}

// TestExactTakesNothingAlong: a virtual IP is the primary address of its subnet. When it is removed or expires, the others stay.
func TestExactTakesNothingAlong(t *testing.T) {
	inNamespace(t, func(t *testing.T, _, _ netlink.Link) {
		eth1, _ := plug(t, "eth1", "cable")
		link := eth1.Attrs().Index
		forget := func() {
			for _, of := range []string{"all", "eth1"} {
				must(t, os.WriteFile("/proc/sys/net/ipv4/conf/"+of+"/promote_secondaries", []byte("0"), 0))
			}
		}
		m := New(Options{Log: new(logtest.Log).Logger()})
		must(t, m.Hold("db", []config.VIP{exact("192.168.0.100/24 eth1"), exact("fd01::100/64 eth1")}))
		must(t, m.Hold("web", []config.VIP{exact("192.168.0.101/24 eth1"), exact("fd01::101/64 eth1")}))
		m.BeforeRestart() // nothing refreshes them
		add(t, eth1, "192.168.0.1/24", 0)
		forget()
		must(t, m.Release("db"))
		shows(t, "ip address; ip -6 route", "!192.168.0.100", "192.168.0.101/24", "192.168.0.1/24", "fd01::/64 dev eth1")

		forget()
		changes := updates(t)
		must(t, new(kernel).Set(timed{temporary(link, "192.168.0.101/24"), time.Second})...)
		for u := range changes {
			if !u.NewAddr && u.LinkAddress.IP.String() == "192.168.0.101" {
				break
			}
		}
		shows(t, "ip address", "192.168.0.1/24")
	})
}

// TestOwnRouteKeepsItsLifetime: the host's route to its IPv6 subnet does not end with a virtual IP.
func TestOwnRouteKeepsItsLifetime(t *testing.T) {
	inNamespace(t, func(t *testing.T, _, _ netlink.Link) {
		const own = "fd00::/64 dev eth0 proto kernel metric 256 pref medium" // without "expires"
		m := New(Options{Log: new(logtest.Log).Logger()})
		must(t, m.Hold("db", []config.VIP{exact("fd00::100/64")}))
		shows(t, "ip -6 route", own, "metric 257 expires")
		m.BeforeRestart()
		shows(t, "ip -6 route", own)
		must(t, m.Release("db"))
		shows(t, "ip -6 route", own, "!metric 257")
	})
}

// TestOwnAddressBeforeExact: the host's own address goes and returns, as with DHCP. It becomes the source of connections again.
func TestOwnAddressBeforeExact(t *testing.T) {
	inNamespace(t, func(t *testing.T, _, _ netlink.Link) {
		hold(t, new(logtest.Log), exact("10.0.0.100/24 eth0"), exact("10.0.0.101/24 eth0"))
		sh(t, "ip address del 10.0.0.1/24 dev eth0; ip address add 10.0.0.1/24 dev eth0")
		must(t, needs.Poll(func() error {
			out := sh(t, "ip route get 10.0.0.9; ip -4 address")
			if !strings.Contains(out, "src 10.0.0.1 ") || strings.Count(out, "/24 scope global secondary") != 2 {
				return fmt.Errorf("the host's own address is not the first of three:\n%s", out)
			}
			return nil
		}))
	})
}

// TestBecomingExact: a reload or a restart brings a file with exact. Connections and routes stay.
func TestBecomingExact(t *testing.T) {
	inNamespace(t, func(t *testing.T, _, neighbour netlink.Link) {
		sh(t, "ip link set lo up") // without it, Go uses no IPv6
		enter := otherHost(t, neighbour, "10.0.0.9/24", "fd00::9/64")
		server, err := net.Listen("tcp", ":7000")
		must(t, err)
		defer server.Close()
		for _, how := range []string{"reload", "restart"} {
			m := New(Options{Log: new(logtest.Log).Logger()})
			must(t, m.Hold("db", []config.VIP{virtual("10.0.0.100/24"), virtual("fd00::100/64")}))
			var ends [][2]net.Conn
			for _, to := range []string{"10.0.0.100:7000", "[fd00::100]:7000"} {
				m.BeforeRestart()
				client := dial(t, enter, to)
				accepted, err := server.Accept()
				must(t, err)
				defer accepted.Close()
				ends = append(ends, [2]net.Conn{client, accepted})
			}
			sh(t, "ip route add 10.7.0.0/16 via 10.0.0.9 src 10.0.0.100; ip route replace fd07::/64 via fd00::9 src fd00::100")
			if m.BeforeRestart(); how == "restart" {
				m = New(m.Options)
			}
			must(t, m.Hold("db", []config.VIP{exact("10.0.0.100/24"), exact("fd00::100/64")}))
			shows(t, "ip address", "10.0.0.100/24", "!10.0.0.100/32", "fd00::100/128")
			shows(t, "ip route; ip -6 route", "src 10.0.0.100", "src fd00::100")
			for _, c := range ends {
				_, sent := c[0].Write([]byte{1})
				_, received := io.ReadFull(c[1], []byte{0})
				must(t, sent, received)
			}
			must(t, m.Release("db"))
			for _, c := range ends {
				if _, err := c[0].Read([]byte{0}); !errors.Is(err, unix.ECONNRESET) {
					t.Errorf("after a %s and a release, the client gets %v", how, err)
				}
			}
		}
	})
}

// dial connects from another host.
func dial(t *testing.T, enter func(), to string) (c net.Conn) {
	t.Helper()
	done := make(chan error)
	go func() {
		enter()
		var err error
		c, err = net.DialTimeout("tcp", to, time.Minute)
		done <- err
	}()
	must(t, <-done)
	t.Cleanup(func() { c.Close() })
	must(t, c.SetDeadline(time.Now().Add(time.Minute))) // only a failure takes this long
	return c
}
