package node

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/database"
)

func TestDatabaseElsewhere(t *testing.T) {
	const want = "nothing listens at 10.0.0.100:5432, and the database server has port 5433"
	moved := database.Status{Up: true, Port: 5433}
	for _, c := range []struct {
		name, check     string
		server          database.Status
		isClosed, named bool
	}{
		{"another port", "tcp_check 5432", moved, true, true},
		{"a pooler listens", "tcp_check 5432", moved, false, false},
		{"the same port", "tcp_check 5433", moved, true, false},
		{"another part can have failed", "tcp_check 5432 or tcp_check 80", moved, true, false},
		{"the server is down", "tcp_check 5432", database.Status{Port: 5433}, true, false},
		{"its port is unknown", "tcp_check 5432", database.Status{Up: true}, true, false},
	} {
		script, err := expr.Parse(c.check)
		if err != nil {
			t.Fatal(err)
		}
		d := config.Duty{ClientCheck: script, VIPs: []config.VIP{{Prefix: netip.MustParsePrefix("10.0.0.100/24")}}}
		at, found := closedTarget(d, func(netip.AddrPort) bool { return c.isClosed })
		got := databaseElsewhere(at, c.server)
		if (found && got.Any()) != c.named || c.named && !strings.Contains(got.String(), want) {
			t.Errorf("%s: got %q", c.name, got)
		}
	}
}

func TestListensElsewhere(t *testing.T) {
	listener := func(at string) *config.Config {
		return &config.Config{Proxies: []config.Proxy{{Name: "front", Listen: netip.MustParseAddrPort(at)}}}
	}
	movedDNS, loopback := &config.Config{}, []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	movedDNS.Port = 5353
	for _, c := range []struct {
		port     uint16
		cfg      *config.Config
		withPort []netip.Addr
		want     string
	}{
		{80, listener("10.0.0.100:8080"), nil, "the listener front has 10.0.0.100:8080"},
		{80, listener("10.0.0.101:8080"), nil, ""},
		{80, listener("10.0.0.100:80"), loopback, ""},
		{80, movedDNS, loopback, "a program listens at 127.0.0.1:80"},
		{53, movedDNS, nil, "the DNS server of Murakumo has port 5353"},
		{53, &config.Config{}, nil, ""},
	} {
		tested := netip.AddrPortFrom(netip.MustParseAddr("10.0.0.100"), c.port)
		if _, got, _ := strings.Cut(listensElsewhere(tested, c.cfg, c.withPort).Reasons(), ", but "); got != c.want {
			t.Errorf("%v: got %q, want %q", tested, got, c.want)
		}
	}
}

func TestClosedTargetOfDNS(t *testing.T) {
	script, err := expr.Parse("dns_check 'www.example.org'")
	if err != nil {
		t.Fatal(err)
	}
	d := config.Duty{ClientCheck: script, VIPs: []config.VIP{{Prefix: netip.MustParsePrefix("10.0.0.100/24")}}}
	if at, found := closedTarget(d, func(netip.AddrPort) bool { return true }); !found || at.String() != "10.0.0.100:53" {
		t.Errorf("got %v, %v", at, found)
	}
}
