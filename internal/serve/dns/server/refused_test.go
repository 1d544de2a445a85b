package server

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/problemtest"
)

// TestRefusals: clients in a subnet of the host stay refused, and are one problem for an hour.
func TestRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		view := dnstest.Table(t, dnstest.House)
		cfg := config.DNS{MaxIPNum: 8, Resolvers: dnstest.Resolvers(netip.AddrPortFrom(dnstest.Loopback, 1))}
		s := New(Config{Log: quiet(), DNS: cfg}, func() *catalog.View { return view })
		s.own.read = func() ([]net.Addr, error) {
			return []net.Addr{
				&net.IPNet{IP: net.IP{192, 0, 2, 1}, Mask: net.CIDRMask(24, 32)}, &net.IPNet{IP: net.IP{100, 64, 0, 1}, Mask: net.CIDRMask(32, 32)},
			}, nil
		}
		ask := func(client, name string, rcode int) {
			t.Helper()
			time.Sleep(time.Second)
			query := dnstest.Question(name, dns.TypeA)
			query.RecursionDesired = true
			var response dns.Msg
			raw := s.handle(dnstest.Pack(t, query), nil, netip.AddrPortFrom(netip.MustParseAddr(client), 5353), false).response
			if err := response.Unpack(raw); err != nil || response.Rcode != rcode {
				t.Errorf("%s asks for %s: %s, %v", client, name, dns.RcodeToString[response.Rcode], err)
			}
		}
		want := func(when, reason string) {
			t.Helper()
			got := ""
			for _, p := range s.Problems() {
				got += p.Words("", "").Reason
			}
			if got != reason {
				t.Errorf("%s: %q, want %q", when, got, reason)
			}
		}
		cfg.AllowTransfer = []netip.Prefix{netip.MustParsePrefix("198.51.100.9/32")} // so it may query
		s.Change(cfg, "")
		ask("198.51.100.9", "example.org.", dns.RcodeRefused)
		ask("192.0.2.9", "web.", dns.RcodeSuccess)
		want("after a client in another network, and a name of the table", "")
		ask("192.0.2.9", "example.org.", dns.RcodeRefused)
		want("after a neighbour", "192.0.2.9 was refused, because 192.0.2.0/24 is not private")
		ask("::ffff:100.100.0.9", "example.org.", dns.RcodeRefused)
		want("after a client of a VPN", "100.100.0.9 was refused, because 100.64.0.0/10 is not private")
		time.Sleep(time.Hour)
		want("an hour later", "")

		ask("192.0.2.9", "example.org.", dns.RcodeRefused)
		cfg.AllowRecursion = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
		s.Change(cfg, "")
		ask("192.0.2.9", "example.org.", dns.RcodeRefused)
		want("with allow-recursion", "")
	})
}

// TestLockouts: only neighbours that were served before a reload are a problem, and only while they ask.
func TestLockouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		view := dnstest.Table(t, dnstest.House)
		allowing := func(prefix string) config.DNS {
			return config.DNS{MaxIPNum: 8, AllowQuery: []netip.Prefix{netip.MustParsePrefix(prefix)}}
		}
		s := New(Config{Log: quiet(), DNS: allowing("10.0.0.0/25")}, func() *catalog.View { return view })
		s.own.read = func() ([]net.Addr, error) {
			return []net.Addr{&net.IPNet{IP: net.IP{10, 0, 0, 1}, Mask: net.CIDRMask(24, 32)}}, nil
		}
		ask := func(client string) {
			time.Sleep(time.Second)
			query := dnstest.Question("example.org.", dns.TypeA)
			query.RecursionDesired = true
			s.handle(dnstest.Pack(t, query), nil, netip.AddrPortFrom(netip.MustParseAddr(client), 5353), false)
		}
		ask("10.0.0.200")
		problemtest.Want(t, s.Problems)
		s.Change(allowing("10.9.0.0/25"), "")
		ask("10.0.0.200")
		problemtest.Want(t, s.Problems)
		ask("10.0.0.9")
		problemtest.Want(t, s.Problems, "locked-out 10.0.0.9 in 10.0.0.0/24")
		time.Sleep(time.Minute)
		problemtest.Want(t, s.Problems)
		ask("10.0.0.9")
		cfg := allowing("10.0.0.0/25")
		s.Change(cfg, "")
		problemtest.Want(t, s.Problems)

		cfg.Resolvers = dnstest.Resolvers(netip.AddrPortFrom(dnstest.Loopback, 1))
		cfg.AllowRecursion = []netip.Prefix{netip.MustParsePrefix("10.9.0.0/25")}
		s.Change(cfg, "")
		ask("10.0.0.9")
		problemtest.Want(t, s.Problems, "locked-out allow-recursion")
	})
}

// TestRemovedResolver: a refusal is a problem only if that name had an upstream before the change, and until it has one again.
func TestRemovedResolver(t *testing.T) {
	forwarding := func(suffixes ...string) config.DNS {
		cfg := config.DNS{MaxIPNum: 8}
		for _, suffix := range suffixes {
			upstream := dnstest.Resolvers(netip.AddrPortFrom(dnstest.Loopback, 1))[0]
			upstream.Suffix = suffix
			cfg.Resolvers = append(cfg.Resolvers, upstream)
		}
		return cfg
	}
	lockout := []string{"locked-out a change of resolver, DNS on HOST refuses names"}
	for name, c := range map[string]struct {
		before, after config.DNS
		want          []string
	}{
		"all upstreams":   {forwarding(""), forwarding(), lockout},
		"the general one": {forwarding("", "example.com"), forwarding("example.com"), lockout},
		"its suffix":      {forwarding("example.org"), forwarding(), lockout},
		"part of a label": {forwarding("ample.org"), forwarding(), nil},
		"another suffix":  {forwarding("example.com"), forwarding(), nil},
	} {
		t.Run(name, func(t *testing.T) {
			view := dnstest.Table(t, dnstest.House)
			s := New(Config{Log: quiet(), DNS: c.before}, func() *catalog.View { return view })
			s.Change(c.after, "")
			query := dnstest.Question("www.example.org.", dns.TypeA)
			for _, query.RecursionDesired = range []bool{false, true} { // the first one was never forwarded
				problemtest.Want(t, s.Problems)
				s.handle(dnstest.Pack(t, query), nil, netip.AddrPortFrom(dnstest.Loopback, 5353), false)
			}
			problemtest.Want(t, s.Problems, c.want...)
			s.Change(c.before, "")
			problemtest.Want(t, s.Problems)
		})
	}
}

// Programs on the host itself are clients, too. The daemon's self-check is not a client.
func TestLockoutsOfLoopback(t *testing.T) {
	for _, client := range []string{"127.0.0.1", "::1"} {
		view := dnstest.Table(t, dnstest.House)
		s := New(Config{Log: quiet(), DNS: config.DNS{MaxIPNum: 8}}, func() *catalog.View { return view })
		s.own.read = func() ([]net.Addr, error) { return nil, nil }
		s.Change(config.DNS{MaxIPNum: 8, AllowQuery: []netip.Prefix{netip.MustParsePrefix("10.9.0.0/25")}}, "")
		from := netip.AddrPortFrom(netip.MustParseAddr(client), 5353)
		s.handle(dnstest.Pack(t, aliveQuery()), nil, from, false)
		problemtest.Want(t, s.Problems)
		s.handle(dnstest.Pack(t, dnstest.Question("example.org.", dns.TypeA)), nil, from, false)
		problemtest.Want(t, s.Problems, "locked-out "+client)
	}
}
