package health

import (
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/lib/ports"
)

func TestWhichServersAreWatched(t *testing.T) {
	const withVIP = "vip: 192.0.2.100/24, "
	for _, c := range []struct {
		keys, server string
		want         bool
	}{
		{withVIP + "check: http_get /", "0.0.0.0:80", true},
		{withVIP + "check: tcp_check 22 and tcp_check 80", "[::]:80", true},
		{withVIP + `check: "tcp_check 80, 'localhost'"`, "127.0.0.1:80", true},
		{withVIP + `check: "tcp_check 80, '192.0.2.100'"`, "192.0.2.100:80", true},
		{withVIP + `check: "tcp_check 80, '192.0.2.100'"`, "127.0.0.1:80", true},
		{withVIP + `check: "tcp_check 80, '192.0.2.7'"`, "0.0.0.0:80", false},
		{withVIP + "check: tcp_check 80", "192.0.2.1:80", false},
		{withVIP + "check: tcp_check 81", "0.0.0.0:80", false},
		{withVIP + "check: /bin/true", "0.0.0.0:80", false},
		{withVIP + "check: tcp_check 80, on-activate: /bin/true", "0.0.0.0:80", false},
		{"check: tcp_check 80", "0.0.0.0:80", false},
	} {
		cfg, err := config.Parse("f", []byte("auth-key: a key of this test alone\nhost: 192.0.2.1\nalias: [{name: web, "+c.keys+"}]"), config.Options{})
		if err != nil {
			t.Fatal(err)
		}
		checks, h := new(Checks), new(healthCheck)
		h.cfg.Store(&cfg.HealthChecks[0])
		checks.Add("web", h)
		server := ports.Server{At: netip.MustParseAddrPort(c.server)}
		if got := slices.ContainsFunc(checks.quickChecks(cfg), func(q quickCheck) bool { return q.tests(server) }); got != c.want {
			t.Errorf("%s: the server at %s is watched: %t", c.keys, c.server, got)
		}
	}
}
