package server

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/problemtest"
)

// responseTo returns the response to a query over UDP before the rate limit.
func responseTo(t *testing.T, s *Server, name string, qtype uint16, edit ...func(*dns.Msg)) []byte {
	t.Helper()
	m := dnstest.Question(name, qtype)
	for _, fn := range edit {
		fn(m)
	}
	response := s.handle(dnstest.Pack(t, m), nil, friend, false).response
	if response == nil {
		t.Fatalf("no response to %s", name)
	}
	return response
}

// TestLimiter: equal responses to a network are limited, whichever of its hosts sends the queries. Other responses and
// networks are not affected.
func TestLimiter(t *testing.T) {
	s := newServer(t, Config{DNS: config.DNS{Domain: dnstest.Domain}})
	now := time.Unix(1_000_000, 0)
	const rate = 10
	l := newLimiter(rate, 3)
	a := netip.MustParseAddr("203.0.113.9")
	ask := func(from string, response []byte, n int) string {
		var b strings.Builder
		for range n {
			b.WriteByte("stx"[l.decide(netip.MustParseAddr(from), response, now)]) // sent, truncated, dropped
		}
		return b.String()
	}
	step := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %s, want %s", what, got, want)
		}
	}
	web := responseTo(t, s, "web.", dns.TypeA)
	step("up to the rate, then each third with TC", ask(a.String(), web, rate+7), "ssssssssssxxtxxtx")
	step("the same network", ask("203.0.113.200", web, 2), "xt")
	step("in another spelling", ask("203.0.113.7", responseTo(t, s, "WEB.", dns.TypeA), 1), "x")
	step("as a mapped address", ask("::ffff:203.0.113.7", web, 1), "x")
	step("another network", ask("203.0.114.9", web, 2), "ss")
	step("another type", ask(a.String(), responseTo(t, s, "web.", dns.TypeAAAA), 2), "ss")
	step("another name", ask(a.String(), responseTo(t, s, "db.", dns.TypeA), 2), "ss")
	now = now.Add(time.Second / rate / 2)
	step("not yet", ask(a.String(), web, 1), "t")
	now = now.Add(time.Second / rate / 2)
	step("one more", ask(a.String(), web, 2), "sx")
	now = now.Add(time.Hour)
	step("no more after a long pause", ask(a.String(), web, rate+1), "ssssssssssx")
	now = now.Add(-time.Hour)
	step("the clock was set back", ask(a.String(), web, 1), "x")

	step("IPv6", ask("2001:db8:0:100::1", web, rate), "ssssssssss")
	step("the same /56", ask("2001:db8:0:1ff::1", web, 2), "xx")
	step("another /56", ask("2001:db8:0:200::1", web, 2), "ss")

	// An attacker can invent any number of names.
	for i := range rate {
		step("no such name", ask(a.String(), responseTo(t, s, fmt.Sprintf("no-%d.a%d.corp.example.", i, i), dns.TypeA), 1), "s")
	}
	step("no such name", ask(a.String(), responseTo(t, s, "none.corp.example.", dns.TypeA), 1), "x")
	for i := range rate {
		step("refused", ask(a.String(), responseTo(t, s, fmt.Sprintf("%d.example.org.", i), dns.TypeA), 1), "s")
	}
	step("refused", ask(a.String(), responseTo(t, s, "example.net.", dns.TypeA), 1), "x")
	for i := range rate {
		step("no such type", ask(a.String(), responseTo(t, s, "web.", dns.TypeMX+uint16(i)%2), 1), "s")
	}
	step("no such type", ask(a.String(), responseTo(t, s, "web.", dns.TypeMX), 1), "x")
	step("malformed", ask(a.String(), headerOnly(nil, web, dns.RcodeFormatError), rate+1), "ssssssssssx")

	l = newLimiter(1, 0)
	step("never with TC", ask(a.String(), web, 5), "sxxxx")
	l = newLimiter(1, 1)
	step("always with TC", ask(a.String(), web, 5), "stttt")
}

// TestLimiterRemembers: a network above the limit stays limited, however many others there are. None of them takes more
// memory.
func TestLimiterRemembers(t *testing.T) {
	needs.Long(t) // and it counts allocations, which the lack of inlining in make quick adds to
	s := newServer(t, Config{})
	web := responseTo(t, s, "web.", dns.TypeA)
	now := time.Unix(1_000_000, 0)
	l := newLimiter(5, 0)
	victim := netip.MustParseAddr("203.0.113.9")
	for range 5 {
		l.decide(victim, web, now)
	}
	for i := range 4 * limiterSets * limiterWays {
		l.decide(netip.AddrFrom4([4]byte{byte(11 + i>>16), byte(i >> 8), byte(i), 1}), web, now)
	}
	if got := l.decide(victim, web, now); got != drop {
		t.Errorf("after a flood: %v", got)
	}
	raw := edit(t, with(cookie(clientPart)))
	if n := testing.AllocsPerRun(100, func() {
		l.decide(victim, web, now)
		s.hasCookie(raw, victim, now)
	}); n > 0 {
		t.Errorf("%v allocations a decision", n)
	}
}

// TestLimit: which clients are limited, and what they get.
func TestLimit(t *testing.T) { synctest.Test(t, testLimit) }

func testLimit(t *testing.T) {
	log := new(logtest.Log)
	s := newServer(t, Config{Log: log.Logger(), DNS: config.DNS{Domain: dnstest.Domain, RateLimit: 1, RateSlip: 1}})
	l := s.policy.Load().limiter
	edit := func(m *dns.Msg) { m.SetEdns0(1232, true).IsEdns0().Option = []dns.EDNS0{cookie(clientPart)} }
	get := func(client string, known bool, edit ...func(*dns.Msg)) []byte {
		return s.limit(l, responseTo(t, s, "web.", dns.TypeA, edit...), netip.MustParseAddr(client), known)
	}
	complete := responseTo(t, s, "web.", dns.TypeA)
	for range 3 {
		for _, host := range []string{"127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1"} {
			if got := get(host, false); len(got) != len(complete) {
				t.Errorf("from %s: %d bytes", host, len(got))
			}
		}
		if got := get("192.0.2.1", true); len(got) != len(complete) {
			t.Errorf("with a cookie: %d bytes", len(got))
		}
	}
	if got := get("192.0.2.1", false); len(got) != len(complete) {
		t.Errorf("the first: %d bytes", len(got))
	}
	for _, edit := range [][]func(*dns.Msg){nil, {edit}} {
		m := dnstest.Question("web.", dns.TypeA)
		for _, fn := range edit {
			fn(m)
		}
		got := get("192.0.2.1", false, edit...)
		if len(got) > m.Len() {
			t.Errorf("a truncated response has %d bytes, the query %d", len(got), m.Len())
		}
		want := "NOERROR qr tc rd | 1 0 0 0"
		if edit != nil {
			want = "NOERROR qr tc rd | 1 0 0 1 edns=1232,do"
		}
		if d := dnstest.Describe(t, got); d != want {
			t.Errorf("a truncated response: %s, want %s", d, want)
		}
	}
	log.Want(t, 1, "rate-limit: a network repeats the same queries too often over UDP")

	// The accounts survive a reload that does not change the limit.
	rules := s.policy.Load().rules.DNS
	s.Change(rules, "")
	if s.policy.Load().limiter != l {
		t.Error("a reload lost the accounts")
	}
	rules.RateLimit = 2
	s.Change(rules, "")
	if n := s.policy.Load().limiter; n == l || n.rate != 2 {
		t.Error("a reload did not change the rate")
	}
	rules.RateLimit = 0
	s.Change(rules, "")
	if s.policy.Load().limiter != nil {
		t.Error("a reload did not turn it off")
	}
}

// TestHasCookie: only a cookie that we gave to this client counts.
func TestHasCookie(t *testing.T) {
	s := newServer(t, Config{})
	var m dns.Msg
	dnstest.Fatal(t, m.Unpack(s.handle(edit(t, with(cookie(clientPart))), nil, friend, false).response))
	ours := m.IsEdns0().Option[0].(*dns.EDNS0_COOKIE).Cookie
	for why, tt := range map[string]struct {
		edit func(*dns.Msg)
		from netip.AddrPort
		want bool
	}{
		"our cookie":             {with(nsid(""), cookie(ours)), friend, true},
		"only the client's part": {with(cookie(clientPart)), friend, false},
		"of another client":      {with(cookie(ours)), stranger, false},
		"invented":               {with(cookie(clientPart + strings.Repeat("00", 16))), friend, false},
		"none":                   {with(nsid("")), friend, false},
		"no options":             {func(*dns.Msg) {}, friend, false},
	} {
		if got := s.hasCookie(edit(t, tt.edit), tt.from.Addr(), time.Now()); got != tt.want {
			t.Errorf("%s: %v", why, got)
		}
	}
	for _, raw := range [][]byte{nil, {1}, make([]byte, 12), edit(t, with(cookie(ours)))[:40]} {
		if s.hasCookie(raw, friend.Addr(), time.Now()) {
			t.Errorf("in %x", raw)
		}
	}
}

// TestDropsAreAProblem: it names the key, and ends when the drops or the limit do. A client with a truncated response retries, and is served.
func TestDropsAreAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, Config{DNS: config.DNS{Domain: dnstest.Domain}})
		floodWith := func(rate, slip int) {
			rules := s.policy.Load().rules.DNS
			rules.RateLimit, rules.RateSlip = rate, slip
			s.Change(rules, "")
			for range 10 {
				s.limit(s.policy.Load().limiter, responseTo(t, s, "web.", dns.TypeA), netip.MustParseAddr("192.0.2.1"), false)
			}
		}
		const dropped = "rate-limited above rate-limit: the network of 192.0.2.1 asks for the same more than 3 times a second"
		floodWith(3, 1)
		problemtest.Want(t, s.Problems)
		floodWith(3, 2)
		problemtest.Want(t, s.Problems, dropped)
		time.Sleep(problem.RateLimited.Lasts)
		problemtest.Want(t, s.Problems)
		floodWith(3, 2)
		problemtest.Want(t, s.Problems, dropped)
		floodWith(10, 2)
		problemtest.Want(t, s.Problems)
	})
}
