package server

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/serve/dns/wire"
	"murakumo/internal/testkit/needs"
)

// balancedHouse has names whose responses depend on balancing, and special cases.
const balancedHouse = dnstest.House + `
10.0.0.1  10.0.1.1   eight      60   master     100   active
10.0.0.1  10.0.1.2   eight      60   master     100   active
10.0.0.1  10.0.1.3   eight      60   master     1     active
10.0.0.1  10.0.1.4   eight      60   master     65535 active
10.0.0.1  10.0.1.5   eight      60   master     7     active
10.0.0.2  10.0.1.6   eight      60   master     100   active
10.0.0.2  10.0.1.7   eight      60   master     100   inactive
10.0.0.3  10.0.1.8   eight      60   master     100   active
10.0.0.3  10.0.1.9   eight      60   secondary  100   active
10.0.0.3  10.0.1.10  eight      60   secondary  300   active
10.0.0.3  fd00::8:1  eight      60   master     100   active
10.0.0.3  fd00::8:2  eight      60   master     200   active
10.0.0.3  fd00::8:3  eight      60   backup     200   active
10.0.0.2  10.0.2.1   ttls       60   master     100   active
10.0.0.2  10.0.2.2   ttls       50   master     100   active
10.0.0.2  10.0.2.3   ttls       40   master     100   active
10.0.0.1  10.0.3.1   twice      60   master     100   active
10.0.0.2  10.0.3.1   twice      50   master     200   active
10.0.0.2  10.0.3.2   twice      50   master     200   active
10.0.0.2  10.0.4.1   tiers      60   master     100   active
10.0.0.3  10.0.4.1   tiers      50   secondary  200   active
10.0.0.3  10.0.4.2   tiers      50   secondary  200   active
10.0.0.1  192.0.2.1  thing      60   master     100   active    static
10.0.0.2  192.0.2.1  thing      30   master     100   inactive  static checked
10.0.0.1  192.0.2.2  thing      60   master     100   active    static
10.0.0.2  192.0.2.2  thing      30   master     100   active    static
10.0.0.2  10.0.9.1   x.example  60   master     100   active
10.0.0.2  10.0.9.2   y.hostmaster 60 master     100   active
10.0.0.2  10.0.9.3   z.server-01  60 master     100   active
10.0.0.2  10.0.9.4   hostmaster   60 master     100   active
10.0.0.2  10.0.9.5   w.arpa       60 master     100   active
10.0.0.2  fd00::4:5  ip6-only     60 master     100   active
10.0.0.2  10.0.9.8   corp.example 60 master     100   active
10.0.0.2  10.0.9.6   away         60 master     100   active    cname=www.example.org.
10.0.0.3  10.0.9.7   away         60 master     100   active
`

// manyServers returns servers whose configurations or tables differ.
func manyServers(t testing.TB) map[string]*Server {
	t.Helper()
	withoutArpa := strings.Replace(balancedHouse, "w.arpa ", "w.arps ", 1)
	sources := func(a balance.Algorithm, names ...string) []config.Balance {
		return []config.Balance{
			{Destination: regexp.MustCompile("^ttls$"), MaxIPNum: 2},
			{Destination: regexp.MustCompile("^web$")},
			{Destination: regexp.MustCompile(""), Algorithm: a, Sources: names},
		}
	}
	servers := map[string]*Server{}
	for name, cfg := range map[string]struct {
		Config
		table string
	}{
		"plain":           {Config{Host: "server-01", DNS: config.DNS{Domain: dnstest.Domain}}, withoutArpa},
		"names in arpa":   {Config{DNS: config.DNS{Domain: dnstest.Domain}}, balancedHouse},
		"domain in arpa":  {Config{DNS: config.DNS{Domain: "in-addr.arpa"}}, withoutArpa},
		"no domain":       {Config{}, withoutArpa},
		"no domain, arpa": {Config{}, balancedHouse},
		"one label":       {Config{Host: "z.server-01", DNS: config.DNS{Domain: "example"}}, withoutArpa},
		"one label twice": {Config{Host: "example", DNS: config.DNS{Domain: "example.example"}}, withoutArpa},
		"like a length":   {Config{DNS: config.DNS{Domain: strings.Repeat("a", '0')}}, withoutArpa},
		"hostmaster":      {Config{Host: "hostmaster", DNS: config.DNS{Domain: dnstest.Domain}}, withoutArpa},
		"resolvers":       {Config{Host: "server-01", DNS: config.DNS{Domain: dnstest.Domain, Resolvers: resolver1}}, withoutArpa},
		"owned":           {Config{Host: "server-01", DNS: config.DNS{Domain: dnstest.Domain, DomainOwned: true, Resolvers: resolver1}}, withoutArpa},
		"cut":             {Config{DNS: config.DNS{Domain: dnstest.Domain, MaxIPNum: 2}}, withoutArpa},
		"one":             {Config{DNS: config.DNS{Domain: dnstest.Domain, MaxIPNum: 1}}, withoutArpa},
		"by source":       {Config{DNS: config.DNS{Domain: dnstest.Domain, Balancing: sources(balance.FixBySource, "server-01", "server-02", "server-03")}}, withoutArpa},
		"first by source": {Config{DNS: config.DNS{Domain: dnstest.Domain, Balancing: sources(balance.FixFirstBySource, "server-01", "server-02")}}, withoutArpa},
		"no source":       {Config{DNS: config.DNS{Domain: dnstest.Domain, Balancing: sources(balance.FixBySource, "server-02")}}, withoutArpa},
		"source, one":     {Config{DNS: config.DNS{Domain: dnstest.Domain, MaxIPNum: 1, Balancing: sources(balance.FixFirstBySource, "server-01", "server-02")}}, withoutArpa},
		"some names":      {Config{DNS: config.DNS{Domain: dnstest.Domain, Names: config.Filter{Excludes: []*regexp.Regexp{regexp.MustCompile("^web$"), regexp.MustCompile("^server-02$")}}, Addrs: config.Filter{Includes: []*regexp.Regexp{regexp.MustCompile(`\.`)}}}}, withoutArpa},
		"when empty":      {Config{DNS: config.DNS{Domain: dnstest.Domain, WhenEmpty: []config.WhenEmpty{{Destination: regexp.MustCompile(""), Answer: config.FailOpen}}}}, withoutArpa},
		"some clients":    {Config{DNS: config.DNS{Domain: dnstest.Domain, AllowQuery: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}}, withoutArpa},
	} {
		s := newServer(t, cfg.Config)
		v := dnstest.Table(t, cfg.table)
		s.view = func() *catalog.View { return v }
		servers[name] = s
	}
	return servers
}

func newSimple(s *Server) *simpleResponder { return &simpleResponder{s: s, rng: s.rng} }

// compare checks that simpleResponder and handle return the same bytes for a packet, with the same random numbers. It
// reports whether the query was simple.
func compare(t testing.TB, s *Server, k *simpleResponder, raw []byte, from netip.AddrPort, seed uint64) (answered bool) {
	t.Helper()
	before := bytes.Clone(raw)
	k.rng = rand.New(rand.NewPCG(seed, 1))
	got := k.respond(raw, make([]byte, readSize), from.Addr())
	if !bytes.Equal(raw, before) {
		t.Fatal("the packet was changed")
	}
	if got == nil {
		return false
	}
	s.rng = rand.New(rand.NewPCG(seed, 1))
	want := s.handle(raw, make([]byte, readSize), from, false)
	if want.response == nil || !bytes.Equal(got, want.response) {
		t.Fatalf("%x from %v:\nsimple %x\nhandle %x\nsimple:\n%v\nhandle:\n%v", raw, from, got, want.response, readable(got), readable(want.response))
	}
	if k.rng.Uint64() != s.rng.Uint64() {
		t.Fatalf("%x: different random numbers", raw)
	}
	return true
}

// readable returns a message, which may be malformed.
func readable(raw []byte) *dns.Msg {
	m := new(dns.Msg)
	m.Unpack(raw)
	return m
}

// manyQuestions returns questions for all names of the table and for special ones, in several spellings and types.
func manyQuestions(v *catalog.View, domains ...string) []dns.Question {
	bare := []string{
		"nothing", "no.thing", "rack.east", "east", "_web._tcp", "_x", "a.server-01", "a.hostmaster", "corp", "example",
		"x.corp.example", "example.example", strings.Repeat("a", 63), strings.Repeat("a.", 80) + "b", "-", "0", strings.Repeat("5", 53),
		"x0" + strings.Repeat("a", '0'), "web." + strings.Repeat("a", '0'),
	}
	for n := range v.Names() {
		bare = append(bare, n.Name())
	}
	slices.Sort(bare)
	names := []string{".", "corp.example.", "CORP.example.", "arpa.", "in-addr.arpa.", "1.in-addr.arpa.", "1.0.0.10.in-addr.arpa.corp.example."}
	for _, b := range bare {
		names = append(names, b+".", strings.ToUpper(b)+".")
		for _, d := range domains {
			names = append(names, b+"."+d+".", strings.ToUpper(b)+"."+d+".", b+"."+strings.ToUpper(d)+".", b+"."+strings.ToUpper(d[:1])+d[1:]+".", b+d+".")
		}
	}
	addrs := []netip.Addr{netip.MustParseAddr("192.0.2.200"), netip.MustParseAddr("fd00::1:1")}
	for e := range v.Entries() {
		addrs = append(addrs, e.Addr)
	}
	for _, a := range addrs {
		name, _ := dns.ReverseAddr(a.String())
		names = append(names, name, strings.ToUpper(name), "0"+name, "1."+name, name[2:])
	}
	slices.Sort(names)
	types := []uint16{
		dns.TypeA, dns.TypeAAAA, dns.TypePTR, dns.TypeTXT, dns.TypeANY, dns.TypeSRV, dns.TypeMX, dns.TypeHTTPS,
		dns.TypeSOA, dns.TypeNS, dns.TypeCNAME, dns.TypeOPT, dns.TypeAXFR, dns.TypeDS, 0, 65280,
	}
	var qs []dns.Question
	for _, name := range slices.Compact(names) {
		for _, qtype := range types {
			qs = append(qs, dns.Question{Name: name, Qtype: qtype, Qclass: dns.ClassINET})
		}
	}
	return qs
}

// variants change the rest of a query.
var variants = map[string]func(*dns.Msg){
	"plain":        func(*dns.Msg) {},
	"no recursion": func(m *dns.Msg) { m.RecursionDesired = false },
	"all bits": func(m *dns.Msg) {
		m.CheckingDisabled, m.AuthenticatedData, m.Zero, m.Truncated, m.Authoritative, m.RecursionAvailable = true, true, true, true, true, true
	},
	"a code":   func(m *dns.Msg) { m.Rcode = 5 },
	"EDNS":     func(m *dns.Msg) { m.SetEdns0(1232, false) },
	"EDNS 512": func(m *dns.Msg) { m.SetEdns0(0, false) },
	"DO":       func(m *dns.Msg) { m.SetEdns0(4096, true) },
	"unknown flags": func(m *dns.Msg) {
		m.SetEdns0(4096, true)
		m.IsEdns0().Hdr.Ttl |= 1
	},
	"version 1": func(m *dns.Msg) {
		m.SetEdns0(4096, true)
		m.IsEdns0().SetVersion(1)
	},
	"unknown options": func(m *dns.Msg) {
		m.SetEdns0(4096, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: 65100, Data: []byte("abc")}, &dns.EDNS0_PADDING{Padding: make([]byte, 9)}, &dns.EDNS0_LOCAL{Code: 65100}}
	},
	"NSID": func(m *dns.Msg) {
		m.SetEdns0(4096, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_NSID{Code: dns.EDNS0NSID}}
	},
	"cookie": func(m *dns.Msg) {
		m.SetEdns0(4096, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0123456789abcdef"}}
	},
	"class CH": func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassCHAOS },
	"a record": func(m *dns.Msg) {
		m.Extra = append(m.Extra, &dns.A{Hdr: dns.RR_Header{Name: "a.", Rrtype: dns.TypeA, Class: 1}})
	},
	"notify":        func(m *dns.Msg) { m.Opcode = dns.OpcodeNotify },
	"a response":    func(m *dns.Msg) { m.Response = true },
	"two questions": func(m *dns.Msg) { m.Question = append(m.Question, m.Question[0]) },
	"no question":   func(m *dns.Msg) { m.Question = nil },
	"an answer": func(m *dns.Msg) {
		m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: "a.", Rrtype: dns.TypeA, Class: 1}}}
	},
	"an authority": func(m *dns.Msg) { m.Ns = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: "a.", Rrtype: dns.TypeA, Class: 1}}} },
}

// TestSimple: simpleResponder returns the same bytes as handle for many queries and configurations.
func TestSimple(t *testing.T) {
	needs.Long(t)
	for name, s := range manyServers(t) {
		t.Run(name, func(t *testing.T) {
			k := newSimple(s)
			answered, all := 0, 0
			seed := uint64(0)
			for i, q := range manyQuestions(s.view(), dnstest.Domain, "example", "example.example") {
				if i%5 != len(name)%5 {
					continue // the other servers get these
				}
				for variant, tweak := range variants {
					// All variants of these questions would take minutes.
					if seed++; seed%23 != 0 && variant != "plain" && variant != "EDNS" {
						continue
					}
					m := new(dns.Msg)
					m.Id, m.RecursionDesired, m.Question = uint16(seed), true, []dns.Question{q}
					tweak(m)
					raw, err := m.Pack()
					if err != nil {
						continue
					}
					from := friend
					if seed%5 == 0 {
						from = ofVPN
					} else if seed%13 == 0 {
						from = stranger
					}
					all++
					if compare(t, s, k, raw, from, seed) {
						answered++
					}
				}
			}
			t.Logf("%d of %d queries are simple", answered, all)
			if answered < 300 {
				t.Errorf("only %d of %d queries are simple", answered, all)
			}
		})
	}
}

// TestSimpleIsCommon: common queries are simple.
func TestSimpleIsCommon(t *testing.T) {
	s := manyServers(t)["owned"]
	k := newSimple(s)
	for _, tt := range []struct {
		name  string
		qtype uint16
	}{
		{"web.", dns.TypeA}, {"web.corp.example.", dns.TypeA}, {"wEb.CORP.examPle.", dns.TypeA}, {"eight.corp.example.", dns.TypeA},
		{"eight.corp.example.", dns.TypeAAAA}, {"server-02.corp.example.", dns.TypeAAAA}, {"server-02.", dns.TypeHTTPS},
		{"nothing.corp.example.", dns.TypeA}, {"1.0.0.10.in-addr.arpa.", dns.TypePTR}, {"thing.corp.example.", dns.TypeA},
		{"1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa.", dns.TypePTR},
	} {
		for _, variant := range []string{"plain", "no recursion", "EDNS", "DO", "unknown options"} {
			m := dnstest.Question(tt.name, tt.qtype)
			variants[variant](m)
			if !compare(t, s, k, dnstest.Pack(t, m), friend, 1) {
				t.Errorf("%s %s, %s: not simple", tt.name, dns.TypeToString[tt.qtype], variant)
			}
		}
	}
}

// TestSimpleTooLong: a response that does not fit is left to handle, which truncates it.
func TestSimpleTooLong(t *testing.T) {
	var b strings.Builder
	for i := range 60 {
		fmt.Fprintf(&b, "10.0.0.1 10.0.1.%d many 60 master 100 active\n", i)
	}
	v := dnstest.Table(t, b.String())
	s := newServer(t, Config{DNS: config.DNS{MaxIPNum: 60}})
	s.view = func() *catalog.View { return v }
	k := newSimple(s)
	for size, want := range map[uint16]bool{0: false, 512: false, 985: false, 988: false, 1232: true, 4096: true} {
		m := dnstest.Question("many.", dns.TypeA)
		if size > 0 {
			m.SetEdns0(size, false)
		}
		raw := dnstest.Pack(t, m)
		got := compare(t, s, k, raw, friend, 7)
		response := s.handle(raw, make([]byte, readSize), friend, false).response
		if fits := binary.BigEndian.Uint16(response[2:])&wire.FlagTC == 0; got != fits || size != 988 && got != want {
			t.Errorf("size %d: simple %v, fits %v", size, got, fits)
		}
	}
}

// TestSimpleUpToDate: after a change of the table or of the configuration, no response is from before.
func TestSimpleUpToDate(t *testing.T) {
	c := catalog.New(catalog.Options{Self: netip.MustParseAddr("10.0.0.1")})
	put := func(last byte, active bool) {
		c.Update(func(own *catalog.Edit) {
			dnstest.Fatal(t, own.Put(catalog.Record{Name: "web", Addr: netip.AddrFrom4([4]byte{10, 0, 0, last}), TTL: 60, Priority: catalog.Master, Weight: 1, Active: active}))
		})
	}
	put(1, true)
	s := New(Config{Log: quiet(), DNS: config.DNS{MaxIPNum: 8}}, c.View)
	k := newSimple(s)
	raw := dnstest.Pack(t, dnstest.Question("web.", dns.TypeA))
	check := func(when string, want uint16) {
		t.Helper()
		for range 2 { // composed, then packed
			response := k.respond(raw, make([]byte, readSize), friend.Addr())
			if response == nil || binary.BigEndian.Uint16(response[6:]) != want {
				t.Errorf("%s: %x, want %d records", when, response, want)
			}
		}
	}
	check("at first", 1)
	put(2, true)
	check("another record", 2)
	put(2, false)
	check("one is unhealthy", 1)
	put(2, true)
	check("healthy again", 2)
	s.Change(config.DNS{MaxIPNum: 1}, "")
	check("other rules", 1)
}

// FuzzSimple: whatever the packet, a response to a simple query is the same as that of handle.
func FuzzSimple(f *testing.F) {
	dnstest.AddCorpus(f)
	servers := manyServers(f)
	var names []string
	for name := range servers {
		names = append(names, name)
	}
	slices.Sort(names)
	n := 0
	for _, q := range manyQuestions(servers["plain"].view(), dnstest.Domain) {
		if q.Qtype > dns.TypeHTTPS {
			continue
		}
		for _, tweak := range variants {
			if n++; n%97 != 0 {
				continue
			}
			m := new(dns.Msg)
			m.Id, m.RecursionDesired, m.Question = uint16(n), true, []dns.Question{q}
			tweak(m)
			if raw, err := m.Pack(); err == nil {
				f.Add(raw, byte(n), uint64(n))
			}
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte, which byte, seed uint64) {
		s := servers[names[int(which)%len(names)]]
		from := friend
		if which&0x80 != 0 {
			from = ofVPN
		}
		compare(t, s, newSimple(s), raw, from, seed)
	})
}
