package vip

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"murakumo/internal/config"
	"murakumo/internal/core/failover"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// on runs f on another host, and returns when it has ended.
func on(enter func(), f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		enter()
		f()
	}()
	<-done
}

func command(t *testing.T, program string, arguments ...string) {
	if out, err := needs.Command(program, arguments...).CombinedOutput(); err != nil {
		t.Errorf("%s %v: %v: %s", program, arguments, err, out)
	}
}

// serve opens port 80 at all addresses. Without an address on lo, Go would not use IPv6 by itself.
func serve(t *testing.T) {
	for _, network := range []string{"tcp4", "tcp6"} {
		server, err := net.Listen(network, ":80")
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { server.Close() })
	}
}

// routedServer returns another host with a server. The routes to 192.0.2.0/24 and 2001:db8::/64 lead there.
func routedServer(t *testing.T, neighbour netlink.Link) (enter func()) {
	enter = otherHost(t, neighbour, "10.0.0.2/24", "fd00::2/64", "192.0.2.100/32", "192.0.2.104/32", "2001:db8::100/128")
	on(enter, func() { serve(t) })
	command(t, "ip", "link", "set", "lo", "up")
	command(t, "ip", "route", "add", "192.0.2.0/24", "via", "10.0.0.2")
	command(t, "ip", "route", "add", "2001:db8::/64", "via", "fd00::2")
	return enter
}

// TestFindServer: all of these addresses accept a SYN, but only a server on another machine counts.
func TestFindServer(t *testing.T) {
	needs.Program(t, "nft", "nftables")
	inNamespace(t, func(t *testing.T, _, neighbour netlink.Link) {
		enter := routedServer(t, neighbour)
		serve(t)
		command(t, "ip", "address", "add", "192.0.2.101/32", "dev", "lo")
		command(t, "nft", `table ip here { chain output { type nat hook output priority -100;
			ip daddr 192.0.2.102 tcp dport 80 redirect; ip daddr 192.0.2.103 tcp dport 80 dnat to 10.0.0.2; }; }`)
		on(enter, func() {
			command(t, "nft", `table ip there { chain input { type nat hook prerouting priority -100;
				ip daddr 192.0.2.104 meta l4proto tcp redirect to :80; }; }`)
		})
		for _, c := range []struct {
			what, target string
			counts       bool
		}{
			{"a server", "192.0.2.100:80", true},
			{"a server with IPv6", "[2001:db8::100]:80", true},
			{"an address on lo", "192.0.2.101:80", false},
			{"a proxy on this host", "192.0.2.102:80", false},
			{"a container to which this host redirects", "192.0.2.103:80", false},
			{"a firewall that accepts every port", "192.0.2.104:80", false},
		} {
			target := netip.MustParseAddrPort(c.target)
			if len(accepted(t.Context(), 30*time.Second, target)) == 0 {
				t.Fatalf("%s does not accept a SYN", c.what)
			}
			if got := findServer(t.Context(), []netip.AddrPort{target}, time.Second); got.IsValid() != c.counts {
				t.Errorf("%s: got %v", c.what, got)
			}
		}
	})
}

// TestTry: the result follows the machine that has the address.
func TestTry(t *testing.T) {
	inNamespace(t, func(t *testing.T, _, neighbour netlink.Link) {
		enter := routedServer(t, neighbour)
		m, vips := hold(t, new(logtest.Log)), []config.VIP{virtual("192.0.2.100/32 lo")}
		m.Ask("web", vips)
		await(t, "no neighbour can answer", func() bool { return m.Neighbours("web", vips).Routed })

		closed, open := netip.MustParseAddrPort("192.0.2.100:81"), netip.MustParseAddrPort("192.0.2.100:80")
		m.Try("web", []netip.AddrPort{closed, open}, 200*time.Millisecond)
		await(t, "the server is found", func() bool { return m.Tried("web").Server == open })
		on(enter, func() { command(t, "ip", "address", "del", "192.0.2.100/32", "dev", "neighbour") })
		await(t, "the server is gone", func() bool { return m.Tried("web") == failover.Trial{HasResult: true} })
	})
}

// TestAskedOnLink: the filters of a host that only holds addresses pass the questions of a standby.
func TestAskedOnLink(t *testing.T) {
	inNamespace(t, func(t *testing.T, _, neighbour netlink.Link) {
		enter := otherHost(t, neighbour, "10.0.0.2/24", "fd00::2/64")
		m := hold(t, new(logtest.Log))
		for _, prefix := range []string{"10.0.0.100/24", "fd00::100/64"} {
			vips := []config.VIP{virtual(prefix)}
			if err := m.Hold(prefix, vips); err != nil {
				t.Fatal(err)
			}
			await(t, "a question for "+prefix+" arrives", func() bool {
				on(enter, func() {
					standby := new(kernel)
					defer standby.Close()
					link, _ := standby.Link("neighbour")
					for range 2 {
						_ = standby.Ask(at(link, prefix), nil)
					}
				})
				return m.Neighbours(prefix, vips).Asked
			})
		}
	})
}

func await(t *testing.T, what string, isTrue func() bool) {
	t.Helper()
	err := needs.Poll(func() error {
		if isTrue() {
			return nil
		}
		return errors.New(what)
	})
	if err != nil {
		t.Fatal("waited in vain until", err)
	}
}
