package server

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"murakumo/internal/config"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/needs"
)

func TestAlive(t *testing.T) {
	bind := []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.IPv4Unspecified()}
	s := newServer(t, Config{DNS: config.DNS{Bind: bind}})
	dnstest.Fatal(t, s.Listen())

	// It listens, but does not run yet.
	soon, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err := s.Alive(soon)
	if err == nil || !strings.Contains(err.Error(), "no response from "+s.Addrs()[0].String()) {
		t.Errorf("nothing reads the sockets: %v", err)
	}

	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	patient, cancel := context.WithTimeout(t.Context(), dnstest.Patience)
	defer cancel()
	if err := s.Alive(patient); err != nil {
		t.Error(err)
	}
	stop()
	dnstest.Fatal(t, <-done)

	// Its sockets are closed.
	soon, cancel = context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := s.Alive(soon); err == nil {
		t.Error("alive with closed sockets")
	}
}

func TestIsDead(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{os.ErrDeadlineExceeded, true},
		{fmt.Errorf("dial: %w", context.DeadlineExceeded), true},
		{os.NewSyscallError("read", syscall.ECONNREFUSED), true},
		{os.NewSyscallError("connect", syscall.ENETUNREACH), false},   // the interface is gone
		{os.NewSyscallError("connect", syscall.EADDRNOTAVAIL), false}, // the network, not the server
		{os.NewSyscallError("write", syscall.EPERM), false},           // a firewall
		{os.NewSyscallError("socket", syscall.EMFILE), false},
	} {
		if got := isDead(c.err); got != c.want {
			t.Errorf("%v: got %v", c.err, got)
		}
	}
}

// With the loopback down, a query to 127.0.0.1 leaves by the default route, and gets no response. A restart would not help.
func TestAliveWithoutLoopback(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	s := newServer(t, Config{DNS: config.DNS{Bind: []netip.Addr{netip.IPv4Unspecified()}}})
	dnstest.Fatal(t, s.Listen())
	link := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "switch"}
	address, _ := netlink.ParseAddr("10.0.0.1/24")
	dnstest.Fatal(t, netlink.LinkAdd(link))
	dnstest.Fatal(t, netlink.AddrAdd(link, address))
	dnstest.Fatal(t, netlink.LinkSetUp(link))
	dnstest.Fatal(t, netlink.RouteAdd(&netlink.Route{LinkIndex: link.Index, Gw: []byte{10, 0, 0, 254}}))
	dnstest.Fatal(t, netlink.LinkSetDown(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}))

	soon, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := s.Alive(soon); err != nil {
		t.Error(err)
	}
}
