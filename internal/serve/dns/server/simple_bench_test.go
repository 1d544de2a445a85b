package server

import (
	"fmt"
	"hash/maphash"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/needs"
)

// eightMasters returns a table with a name that has one address, and names with eight: of different weights, of equal
// weights, and for a fixed order.
func eightMasters() string {
	var b strings.Builder
	b.WriteString("10.0.0.1 10.0.0.1 server-01 60 origin 0 active\n10.0.0.1 10.0.0.1 one 60 master 100 active\n")
	for i := range 8 {
		fmt.Fprintf(&b, "10.0.0.1 10.0.1.%d eight 60 master %d active\n", i+1, 10*(i+1))
		fmt.Fprintf(&b, "10.0.0.1 10.0.2.%d equal 60 master 100 active\n", i+1)
		fmt.Fprintf(&b, "10.0.0.1 10.0.3.%d fixed 60 master %d active\n", i+1, 10*(i+1))
	}
	return b.String()
}

// prepared returns a server with the table eightMasters.
func prepared(t testing.TB, b []config.Balance, bind ...netip.Addr) *Server {
	v := dnstest.Table(t, eightMasters())
	return New(Config{Log: quiet(), DNS: config.DNS{Bind: bind, Domain: dnstest.Domain, MaxIPNum: 8, NegativeTTL: 5 * time.Second, Balancing: b}}, func() *catalog.View { return v })
}

var benchQuestions = []struct {
	name, query string
	qtype       uint16
	by          []config.Balance
}{
	{"one", "one.corp.example.", dns.TypeA, nil},
	{"random of 8", "eight.corp.example.", dns.TypeA, nil},
	{"random of 8 equals", "equal.corp.example.", dns.TypeA, nil},
	{"fix_by_src of 8", "eight.corp.example.", dns.TypeA, bySource(balance.FixBySource, "server-01")},
	{"fix_by_src2 of 8", "eight.corp.example.", dns.TypeA, bySource(balance.FixFirstBySource, "server-01")},
	{"PTR", "1.0.0.10.in-addr.arpa.", dns.TypePTR, nil},
	{"no such type", "one.corp.example.", dns.TypeAAAA, nil},
	{"no such name", "none.corp.example.", dns.TypeA, nil},
}

// TestSimpleAllocs: a simple query costs no allocation.
func TestSimpleAllocs(t *testing.T) {
	for _, q := range benchQuestions {
		k := newSimple(prepared(t, q.by))
		for _, variant := range []string{"plain", "EDNS", "DO"} {
			m := dnstest.Question(q.query, q.qtype)
			variants[variant](m)
			raw, buf := dnstest.Pack(t, m), make([]byte, readSize)
			if n := testing.AllocsPerRun(100, func() {
				if k.respond(raw, buf, friend.Addr()) == nil {
					t.Fatal("not simple")
				}
			}); n > 0 {
				t.Errorf("%s, %s: %v allocations", q.name, variant, n)
			}
		}
	}
}

// BenchmarkSimple is a response from packet to packet, without the network.
func BenchmarkSimple(b *testing.B) {
	for _, q := range benchQuestions {
		b.Run(q.name, func(b *testing.B) {
			k := newSimple(prepared(b, q.by))
			raw, buf := dnstest.Pack(b, dnstest.Question(q.query, q.qtype)), make([]byte, readSize)
			b.ReportAllocs()
			for b.Loop() {
				if k.respond(raw, buf, friend.Addr()) == nil {
					b.Fatal("not simple")
				}
			}
		})
	}
}

// inFlight is how many queries BenchmarkAsk sends at a time, so that neither side is woken for each.
const inFlight = 64

// BenchmarkAsk is a query and its response over a socket, including the work of the kernel and of the client.
func BenchmarkAsk(b *testing.B) {
	for _, q := range benchQuestions {
		b.Run(q.name, func(b *testing.B) {
			s := prepared(b, q.by, dnstest.Loopback)
			start(b, s)
			ask := querier(b, s.Addrs()[0], dnstest.Pack(b, dnstest.Question(q.query, q.qtype)))
			b.ReportAllocs()
			n := 0
			for b.Loop() {
				if n++; n%inFlight == 0 {
					ask(inFlight)
				}
			}
		})
	}
}

// querier returns a function that sends a query n times and then waits for the responses.
func querier(t testing.TB, at netip.AddrPort, raw []byte) (ask func(n int)) {
	c := dialUDP(t, at)
	buf := make([]byte, readSize)
	return func(n int) {
		for range n {
			if _, err := c.Write(raw); err != nil {
				t.Fatal(err)
			}
		}
		for range n {
			if _, err := c.Read(buf); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestAskAllocs: a query over a socket costs no allocation, also on a wildcard address, where the response needs the
// right source address.
func TestAskAllocs(t *testing.T) {
	for _, bind := range []netip.Addr{dnstest.Loopback, netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		s := prepared(t, nil, bind)
		start(t, s)
		at := s.sockets[0].reachable()
		ask := querier(t, at, dnstest.Pack(t, dnstest.Question("eight.corp.example.", dns.TypeA)))
		if n := testing.AllocsPerRun(200, func() { ask(1) }); n > 0 {
			t.Errorf("%v: %v allocations", bind, n)
		}
	}
}

// bigTable has 100,000 names of this node.
func bigTable(t testing.TB) *catalog.Catalog {
	self := netip.MustParseAddr("10.0.0.1")
	c := catalog.New(catalog.Options{Self: self})
	c.Update(func(own *catalog.Edit) {
		for i := range 100_000 {
			dnstest.Fatal(t, own.Put(catalog.Record{
				Name: fmt.Sprintf("host-%06d", i), Addr: netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}),
				TTL: 60, Priority: catalog.Master, Weight: 100, Active: true,
			}))
		}
	})
	return c
}

// BenchmarkChange is a change of one record in a table of 100,000 names, and the next response for it.
func BenchmarkChange(b *testing.B) {
	c := bigTable(b)
	k := newSimple(New(Config{Log: quiet(), DNS: config.DNS{Domain: dnstest.Domain, MaxIPNum: 8}}, c.View))
	raw, buf := dnstest.Pack(b, dnstest.Question("host-012345.", dns.TypeA)), make([]byte, readSize)
	r := catalog.Record{Name: "host-012345", Addr: netip.MustParseAddr("10.0.48.57"), Priority: catalog.Master, Weight: 100, Active: true}
	b.ReportAllocs()
	for b.Loop() {
		r.TTL++
		c.Update(func(own *catalog.Edit) { dnstest.Fatal(b, own.Put(r)) })
		if k.respond(raw, buf, friend.Addr()) == nil {
			b.Fatal("no response")
		}
	}
}

// BenchmarkCompose is the first response for a name in a version of the table.
func BenchmarkCompose(b *testing.B) {
	c := bigTable(b)
	s := New(Config{Log: quiet(), DNS: config.DNS{Domain: dnstest.Domain, MaxIPNum: 8}}, c.View)
	k, raw, buf := newSimple(s), dnstest.Pack(b, dnstest.Question("host-012345.corp.example.", dns.TypeA)), make([]byte, readSize)
	b.ReportAllocs()
	for b.Loop() {
		s.present.Store(nil)
		if k.respond(raw, buf, friend.Addr()) == nil {
			b.Fatal("no response")
		}
	}
}

// TestAnswerCache: any number of answers takes no more than the limit, and 100,000 common ones fit.
func TestAnswerCache(t *testing.T) {
	needs.Long(t)
	c := answerCache{seed: maphash.MakeSeed()}
	answer := func(i int) packedAnswer { return fmt.Appendf(nil, "%100d", i) }
	key := func(i int) []byte { return fmt.Appendf(nil, "\x0bhost-%06d\x04corp\x07example\x00\x00\x01\x00", i) }
	for i := range 100_000 {
		c.put(1, key(i), answer(i))
	}
	for i := range 100_000 {
		if got, _ := c.get(1, key(i)); string(got) != string(answer(i)) {
			t.Fatalf("%d has the answer %q", i, got)
		}
		if got, ok := c.get(1, key(100_000+i)); ok {
			t.Fatalf("%d was never stored, and has the answer %q", 100_000+i, got)
		}
	}
	for i := range 100_000 {
		c.put(1, key(i), make(packedAnswer, 1000))
	}
	size := 0
	for i := range c.shards {
		size += len(c.shards[i].data)
	}
	if size > answerShards*maxShard {
		t.Errorf("%d bytes", size)
	}
	if _, ok := c.get(2, key(99_999)); ok {
		t.Error("an answer of an older version")
	}
}
