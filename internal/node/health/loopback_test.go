package health

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// Each look has the sockets of the host. The last one decides.
func TestLoopback(t *testing.T) {
	const name = "{name: web, check: tcp_check 80}"
	const withVIP = "{name: web, vip: 10.0.0.100/24, check: tcp_check 80}"
	const tested = "{name: web, vip: 10.0.0.100/24, check: tcp_check 80, client-check: tcp_check 80}"
	for title, c := range map[string]struct {
		alias       string
		looks       []string
		isUnhealthy bool
		want        []problem.Harm
	}{
		"it has lost its wildcard":       {alias: name, looks: []string{"0.0.0.0:80", "127.0.0.1:80"}, want: []problem.Harm{problem.SomeClients}},
		"it was stopped in between":      {alias: withVIP, looks: []string{"[::]:80", "", "[::1]:80 127.0.0.1:80"}, want: []problem.Harm{problem.SomeClients}},
		"one look has failed":            {alias: name, looks: []string{"10.0.0.1:80", "error", "127.0.0.1:80"}, want: []problem.Harm{problem.SomeClients}},
		"testers say what clients get":   {alias: tested, looks: []string{"0.0.0.0:80", "127.0.0.1:80"}, want: []problem.Harm{problem.Harmless}},
		"it is repaired":                 {alias: name, looks: []string{"0.0.0.0:80", "127.0.0.1:80", "0.0.0.0:80"}},
		"it has always been local":       {alias: name, looks: []string{"127.0.0.1:80 0.0.0.0:81", "127.0.0.1:80"}},
		"it has kept another address":    {alias: name, looks: []string{"0.0.0.0:80", "127.0.0.1:80 10.0.0.1:80"}},
		"its virtual IP has left":        {alias: withVIP, looks: []string{"127.0.0.1:80 10.0.0.100:80", "127.0.0.1:80"}},
		"it has stopped":                 {alias: name, looks: []string{"0.0.0.0:80", ""}},
		"its check fails":                {alias: name, looks: []string{"0.0.0.0:80", "127.0.0.1:80"}, isUnhealthy: true},
		"the check is of another server": {alias: "{name: web, check: \"tcp_check 80, '10.0.0.7'\"}", looks: []string{"0.0.0.0:80", "127.0.0.1:80"}},
	} {
		t.Run(title, func(t *testing.T) {
			cfg := configWithAlias(t, c.alias)
			var found []problem.Problem
			l := &Loopback{IsHealthy: func(string) bool { return !c.isUnhealthy }}
			for _, look := range c.looks {
				l.Listening = func() ([]netip.AddrPort, error) { return socketsOf(look) }
				found = l.Problems(cfg)
			}
			if len(found) != len(c.want) || len(found) > 0 && found[0].Harm() != c.want[0] {
				t.Errorf("got %+v, want problems with the harms %v", found, c.want)
			}
		})
	}
}

func socketsOf(look string) (all []netip.AddrPort, err error) {
	if look == "error" {
		return nil, errors.New("protocol not supported")
	}
	for at := range strings.FieldsSeq(look) {
		all = append(all, netip.MustParseAddrPort(at))
	}
	return all, nil
}

func configWithAlias(t *testing.T, alias string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("murakumo.yml", []byte("auth-key: a key of this test alone\nhost: 10.0.0.1, here\nalias: ["+alias+"]\n"), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}
