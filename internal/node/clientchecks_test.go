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
		got := databaseElsewhere(d, c.server, func(netip.AddrPort) bool { return c.isClosed })
		if got.Any() != c.named || c.named && !strings.Contains(got.String(), want) {
			t.Errorf("%s: got %q", c.name, got)
		}
	}
}
