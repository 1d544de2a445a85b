package server

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/logtest"
)

var (
	friend    = netip.MustParseAddrPort("10.0.0.77:4242")
	ofVPN     = netip.MustParseAddrPort("100.64.0.9:4242") // by default it may query, but not use recursion
	stranger  = netip.MustParseAddrPort("203.0.113.9:4242")
	resolver1 = dnstest.Resolvers(netip.MustParseAddrPort("192.0.2.53:53"))
)

// edit returns a query for db. in wire form, after fn has changed it.
func edit(t testing.TB, fn func(*dns.Msg)) []byte {
	t.Helper()
	m := dnstest.Question("db.", dns.TypeA)
	m.Id = 0xBEEF
	fn(m)
	return dnstest.Pack(t, m)
}

// TestClients: some clients may query the table, and fewer may have queries forwarded. The conformance stories have what
// does not depend on the client's address.
func TestClients(t *testing.T) {
	var (
		local    = newServer(t, Config{})
		forwards = newServer(t, Config{DNS: config.DNS{Resolvers: resolver1}})
		closed   = newServer(t, Config{DNS: config.DNS{Resolvers: resolver1, AllowQuery: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, AllowRecursion: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}}})
	)
	for _, tt := range []struct {
		what   string
		s      *Server
		name   string
		from   netip.AddrPort
		want   string // "forward", or the response
		reason string
	}{
		{"the table", local, "db.", ofVPN, "NOERROR qr aa rd | 1 1 0 1 edns=1232", ""},
		{"nothing for strangers", local, "db.", stranger, "REFUSED qr rd | 1 0 0 1 edns=1232", "allow-query does not have this client"},
		{"RA for a client that may use recursion", forwards, "db.", friend, "NOERROR qr aa rd ra | 1 1 0 1 edns=1232", ""},
		{"no RA for others", forwards, "db.", ofVPN, "NOERROR qr aa rd | 1 1 0 1 edns=1232", ""},
		{"recursion", forwards, "example.org.", friend, "forward", ""},
		{"no recursion for others", forwards, "example.org.", ofVPN, "REFUSED qr rd | 1 0 0 1 edns=1232", "allow-recursion does not have this client"},
		{"in allow-query", closed, "db.", friend, "NOERROR qr aa rd ra | 1 1 0 1 edns=1232", ""},
		{"not in allow-query", closed, "db.", stranger, "REFUSED qr rd ra | 1 0 0 1 edns=1232", "allow-query does not have this client"},
		{"allow-query comes before allow-recursion", closed, "example.org.", stranger, "REFUSED qr rd ra | 1 0 0 1 edns=1232", "allow-query does not have this client"},
	} {
		result := tt.s.handle(dnstest.Pack(t, dnstest.Question(tt.name, dns.TypeA).SetEdns0(1232, false)), nil, tt.from, false)
		got, reason := "forward", ""
		if result.forward == nil {
			got, reason = dnstest.Describe(t, result.response), dnstest.ExtendedError(readable(result.response))
		}
		if got != tt.want || reason != tt.reason {
			t.Errorf("%s: %s, reason %q; want %s, reason %q", tt.what, got, reason, tt.want, tt.reason)
		}
	}
}

// TestSize: a response that does not fit is truncated between two records and has TC. Over TCP it is complete.
func TestSize(t *testing.T) {
	var b strings.Builder
	for i := range 200 {
		fmt.Fprintf(&b, "10.0.1.%d 10.0.1.%d web 60 master 100 active\n", i, i)
	}
	view := dnstest.Table(t, b.String())
	addr := serve(t, Config{DNS: config.DNS{MaxIPNum: 200}}, func(s *Server) { s.view = func() *catalog.View { return view } })
	tests := []struct {
		why     string
		network string
		edns    int // 0: without
		limit   int
	}{
		{"RFC 1035 §4.2.1: without EDNS", "udp", 0, 512},
		{"RFC 6891 §6.2.3: less than 512 counts as 512", "udp", 100, 512},
		{"RFC 6891 §6.2.5: the client's size", "udp", 800, 800},
		{"RFC 9715: at most 1232", "udp", 4096, 1232},
		{"RFC 1035 §4.2.2: TCP", "tcp", 0, 65535},
		{"RFC 6891 §6.2.3: the offered size does not apply to TCP", "tcp", 512, 65535},
	}
	for _, tt := range tests {
		t.Run(tt.why, func(t *testing.T) {
			m := dnstest.Question("web.", dns.TypeA)
			if tt.edns > 0 {
				m.SetEdns0(uint16(tt.edns), false)
			}
			c := dnstest.Dial(t, tt.network, addr)
			dnstest.Send(t, c, m)
			raw, err := c.ReadMsgHeader(nil)
			dnstest.Fatal(t, err)
			var r dns.Msg
			dnstest.Fatal(t, r.Unpack(raw))
			n := len(r.Answer)
			if tt.network == "tcp" {
				if r.Truncated || n != 200 {
					t.Fatalf("TC %v, %d records", r.Truncated, n)
				}
				return
			}
			// Another record, of 16 bytes, would not have fitted.
			if !r.Truncated || len(raw) > tt.limit || len(raw)+16 <= tt.limit {
				t.Errorf("TC %v, %d bytes with %d records, limit %d", r.Truncated, len(raw), n, tt.limit)
			}
			if (r.IsEdns0() != nil) != (tt.edns > 0) {
				t.Errorf("OPT: %v", r.IsEdns0())
			}
		})
	}
}

// TestMalformedLog: a flood of malformed queries causes one log line a second.
func TestMalformedLog(t *testing.T) {
	log := new(logtest.Log)
	s := newServer(t, Config{Log: log.Logger()})
	begin := time.Now()
	for range 1000 {
		s.handle(make([]byte, 12), nil, stranger, false)
	}
	if n, took := strings.Count(log.String(), "\n"), time.Since(begin); n < 1 || n > 1+int(took/time.Second) {
		t.Errorf("%d lines within %v:\n%s", n, took, log)
	}
	if want := "level=INFO msg=\"malformed query\" client=203.0.113.9:4242 error=\"0 questions, want 1\"\n"; !strings.HasPrefix(log.String(), want) {
		t.Errorf("log: %swant: %s", log, want)
	}
}

// TestHandleAllocs bounds the allocations of queries that are not simple. Simple ones cost none, see TestSimpleAllocs.
func TestHandleAllocs(t *testing.T) {
	buf := make([]byte, readSize)
	for a := balance.WeightedRandom; a <= balance.FixFirstBySource; a++ {
		s := newServer(t, Config{DNS: config.DNS{Resolvers: resolver1, Balancing: bySource(a, "server-02", "server-01")}})
		raw := dnstest.Pack(t, dnstest.Question("spare.", dns.TypeA).SetEdns0(1232, false))
		if n := testing.AllocsPerRun(1000, func() { s.handle(raw, buf, friend, false) }); n > 30 {
			t.Errorf("%v: %v allocations, want at most 30", a, n)
		}
	}
}

func BenchmarkHandle(b *testing.B) {
	small := dnstest.Table(b, dnstest.House)
	many := dnstest.Table(b, eightMasters())
	for _, bb := range []struct {
		name string
		view *catalog.View
		m    *dns.Msg
		by   []config.Balance
	}{
		{"A", small, dnstest.Question("db.", dns.TypeA), nil},
		{"A8", many, dnstest.Question("eight.", dns.TypeA), nil},
		{"A8BySource", many, dnstest.Question("eight.", dns.TypeA), bySource(balance.FixBySource, "server-01")},
		{"PTR", small, dnstest.Question("1.0.0.10.in-addr.arpa.", dns.TypePTR), nil},
		{"NODATA", small, dnstest.Question("db.", dns.TypeMX), nil},
		{"REFUSED", small, dnstest.Question("example.org.", dns.TypeA), nil},
	} {
		b.Run(bb.name, func(b *testing.B) {
			s := newServer(b, Config{DNS: config.DNS{MaxIPNum: 8, Domain: dnstest.Domain, Balancing: bb.by}})
			s.view = func() *catalog.View { return bb.view }
			raw, buf := dnstest.Pack(b, bb.m), make([]byte, readSize)
			b.ReportAllocs()
			for b.Loop() {
				if s.handle(raw, buf, friend, false).response == nil {
					b.Fatal("no response")
				}
			}
		})
	}
}
