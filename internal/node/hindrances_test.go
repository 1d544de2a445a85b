package node

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

func fileWith(t *testing.T, keys string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("test", []byte("{auth-key: a key for this one test, host: 10.0.0.1, "+keys+"}"), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestFailedByListener(t *testing.T) {
	const (
		web, hooked = "{name: web, vip: 10.0.0.100/24}", "{name: web, vip: 10.0.0.100/24, on-activate: /bin/true}"
		db          = ", {name: db, vip: 10.0.0.101/24}"
		far, local  = "10.0.0.9", "127.0.0.1"
	)
	for name, c := range map[string]struct {
		aliases, listen, backend string
		row                      problem.Row
		want                     string
	}{
		"the only service":             {web, "0.0.0.0", far, problem.NoBackend.Row, "web"},
		"at one virtual IP":            {web + db, "10.0.0.101", far, problem.NoBackend.Row, "db"},
		"no service is known":          {web + db, "0.0.0.0", far, problem.NoBackend.Row, ""},
		"tested":                       {"{name: web, vip: 10.0.0.100/24, client-check: tcp_check 80}" + db, "0.0.0.0", far, problem.NoBackend.Row, "web"},
		"for local clients":            {web, local, far, problem.NoBackend.Row, ""},
		"nothing starts the backend":   {web, "0.0.0.0", local, problem.NoBackend.Row, "web"},
		"a hook may start the backend": {hooked, "0.0.0.0", local, problem.NoBackend.Row, ""},
		"a hook and a far backend":     {hooked, "0.0.0.0", far, problem.NoBackend.Row, "web"},
		"backend at the virtual IP":    {web, "0.0.0.0", "10.0.0.100", problem.NoBackend.Row, ""},
		"its port is taken":            {hooked, "0.0.0.0", local, problem.NotListening.Row, "web"},
		"another backend works":        {web, "0.0.0.0", far, problem.BackendOut.Row, ""},
		"it may differ":                {"{name: web, vip: 10.0.0.100/24, may-differ: [proxy]}", "0.0.0.0", far, problem.NoBackend.Row, ""},
	} {
		cfg := fileWith(t, "alias: ["+c.aliases+"], proxy: {front: {listen: '"+c.listen+":80', backends: ['"+c.backend+":8000']}}")
		p := problem.Problem{Row: c.row, Arguments: map[string]string{"listener": "front"}}
		got := failedByListener(cfg, p, []netip.Addr{netip.MustParseAddr(c.backend)}, netip.Addr.IsLoopback)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFailedByResolver(t *testing.T) {
	cfg := fileWith(t, "alias: [{name: dns, vip: 10.0.0.100/24, client-check: tcp_check 53}, {name: web, vip: 10.0.0.101/24}]")
	for _, c := range []struct {
		row  problem.Row
		want string
	}{
		{problem.NoDNS.Row, "dns"},
		{problem.NoNames.Row, "dns"},
		{problem.UpstreamRejects.Row, ""}, // another upstream answers
		{problem.DNSPortLeft.Row, ""},     // another program serves the clients
	} {
		if got := failedByResolver(cfg, problem.Problem{Row: c.row}); strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", c.row.Code, got, c.want)
		}
	}
}
