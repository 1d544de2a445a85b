package server

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	local "murakumo/internal/serve/dns"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/serve/dns/wire"
)

// The host itself may use recursion over each of its present addresses, and a neighbor with a global one may not.
func TestOwnAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, vip, other := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::100"), netip.MustParseAddr("2001:db8::2")
		present := []net.Addr{&net.IPNet{IP: here.AsSlice(), Mask: net.CIDRMask(64, 128)}}
		own := ownAddresses{read: func() ([]net.Addr, error) { return present, nil }}
		if !own.has(here) || own.has(vip) || own.has(other) {
			t.Errorf("at first: %v", own.latest.Load().addrs)
		}
		present = append(present, &net.IPNet{IP: vip.AsSlice(), Mask: net.CIDRMask(128, 128)})
		time.Sleep(ownTime + 1)
		if !own.has(here) || !own.has(vip) || own.has(other) {
			t.Errorf("with the virtual IP: %v", own.latest.Load().addrs)
		}
	})
}

func TestRecursionForThisHost(t *testing.T) {
	here := netip.MustParseAddr("2001:db8::1")
	for _, c := range []struct {
		allowed []netip.Prefix
		want    local.Upstream
	}{{nil, local.MayForward}, {[]netip.Prefix{}, local.MustNotForward}} {
		s := New(Config{Log: quiet(), DNS: config.DNS{Resolvers: dnstest.Resolvers(netip.AddrPortFrom(dnstest.Loopback, 1)), AllowRecursion: c.allowed}}, nil)
		s.own.read = func() ([]net.Addr, error) {
			return []net.Addr{&net.IPNet{IP: here.AsSlice(), Mask: net.CIDRMask(64, 128)}}, nil
		}
		if got := s.policy.Load().upstream(&wire.Format{RD: true}, here); got != c.want {
			t.Errorf("allow-recursion %v: %v, want %v", c.allowed, got, c.want)
		}
	}
}
