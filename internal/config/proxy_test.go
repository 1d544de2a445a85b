package config

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestReachesListener(t *testing.T) {
	own := func(a netip.Addr) bool {
		return a == netip.MustParseAddr("10.0.0.1") || a == netip.MustParseAddr("2001:db8::1")
	}
	for _, c := range []struct {
		listen, to string
		want       bool
	}{
		{"10.0.0.1:80", "10.0.0.1:80", true},
		{"10.0.0.1:80", "[::ffff:10.0.0.1]:80", true},
		{"10.0.0.1:80", "10.0.0.1:81", false},
		{"10.0.0.1:80", "10.0.0.2:80", false},
		{"127.0.0.1:80", "10.0.0.1:80", false},
		{"127.0.0.1:80", "0.0.0.0:80", true}, // connect(2) treats it as this host
		{"0.0.0.0:80", "10.0.0.1:80", true},
		{"0.0.0.0:80", "127.8.8.8:80", true},
		{"0.0.0.0:80", "10.0.0.2:80", false},
		{"0.0.0.0:80", "10.0.0.1:8080", false},
		{"0.0.0.0:80", "[2001:db8::1]:80", false},
		{"[::]:80", "[2001:db8::1]:80", true},
		{"[::]:80", "10.0.0.1:80", true},
		{"[::]:80", "[::1]:80", true},
		{"[::]:80", "[2001:db8::2]:80", false},
	} {
		if got := ReachesListener(netip.MustParseAddrPort(c.to), netip.MustParseAddrPort(c.listen), own); got != c.want {
			t.Errorf("a connection to %s reaches a listener on %s: %v", c.to, c.listen, got)
		}
	}
}

// `mrkmctl configtest` warns of a listener that has the port of a backend on its host.
func TestPortOfAnOwnBackend(t *testing.T) {
	const itself, shares = "is this listener itself", "is on this host and has the listener's port"
	for _, c := range []struct{ listener, warning string }{
		{"{listen: '0.0.0.0:80', to: 'web:80'}", "proxy.p.to: 10.0.0.1:80 " + itself},
		{"{listen: '10.0.0.1:80', to: 'web-01:80'}", "proxy.p.to: 10.0.0.1:80 " + itself},
		{"{listen: '0.0.0.0:80', backends: '10.0.0.2:80, 10.0.0.1:80'}", "proxy.p.backends: 10.0.0.1:80 " + itself},
		{"{listen: '0.0.0.0:80', backends: '10.0.0.1:80', share-port: true}", "10.0.0.1:80 " + itself},
		{"{listen: '127.0.0.1:80', to: 'web:80'}", "proxy.p.to: 10.0.0.1:80 " + shares},
		{"{listen: '10.0.0.100:80', backends: '10.0.0.2:80, 10.0.0.1:80'}", "proxy.p.backends: 10.0.0.1:80 " + shares},
		{"{listen: '10.0.0.100:80', backends: '10.0.0.1:80', share-port: true}", ""},
		{"{listen: '0.0.0.0:80', to: 'web:8080'}", ""},
		{"{listen: '0.0.0.0:80', to: 'db:80'}", ""}, // of other hosts
		{"{listen: '0.0.0.0:80', backends: '10.0.0.2:80, web:80'}", ""},
	} {
		file := []byte("auth-key: 0123456789abcdef\nhost: 10.0.0.1, web-01\nalias: web\nproxy: {p: " + c.listener + "}\n")
		wantWarning(t, file, Options{}, c.warning)
	}
}

// wantWarning loads a file, which must have one warning with this text, or none for "".
func wantWarning(t *testing.T, file []byte, opts Options, want string) {
	t.Helper()
	got, err := Parse("f.yml", file, opts)
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Warnings) != min(len(want), 1) || !strings.Contains(Errors(got.Warnings).Error(), want) {
		t.Errorf("%s: got the warnings %q, want %q", file, got.Warnings, want)
	}
}

func TestBackendAsInNginx(t *testing.T) {
	_, err := Parse("f.yml", []byte("auth-key: 0123456789abcdef\nhost: 10.0.0.1\nproxy: {p: {listen: '127.0.0.1:1', backends: ['db:80 backup']}}"), Options{})
	if !strings.Contains(fmt.Sprint(err), "is a mapping, such as") {
		t.Errorf("got %v", err)
	}
}

func TestCheckThatMySQLCounts(t *testing.T) {
	const use = "use mysql_check"
	for text, want := range map[string]string{
		"proxy: {p: {listen: '127.0.0.1:1', backends: 'db:3306', check: tcp_check 3306}}":        use,
		"proxy: {p: {listen: '127.0.0.1:1', backends: 'db:3306', check: tcp_check 9200}}":        "",
		"proxy: {p: {listen: '127.0.0.1:1', backends: '127.0.0.1:3306', check: tcp_check 3306}}": "",
		`alias: [{name: db, check: "tcp_match 3306, nil, 'Maria', '10.0.0.9'"}]`:                 use,
		"alias: [{name: db, check: tcp_check 3306}]":                                             "",
	} {
		wantWarning(t, []byte("auth-key: 0123456789abcdef\nhost: 10.0.0.1, web-01\n"+text), Options{}, want)
	}
}

// TestListenerInFrontOfACheck: a check that goes through the load balancer to another host says nothing about this one.
func TestListenerInFrontOfACheck(t *testing.T) {
	const problem = "proxy.p.listen: the check of db would connect to this listener"
	for _, c := range []struct{ check, listener, want string }{
		{"tcp_check 5432", "{listen: '127.0.0.1:5432', to: 'db:5432'}", problem},
		{"tcp_check 5432", "{listen: '0.0.0.0:5432', to: 'db:5432'}", problem},
		{"not file_check '/x' and tcp_check 5432, '10.0.0.1'", "{listen: '10.0.0.1:5432', to: 'db:5433'}", problem},
		{"tcp_check 5432, '10.0.0.1'", "{listen: '127.0.0.1:5432', to: 'db:5432'}", ""},
		{"tcp_check 5432", "{listen: '127.0.0.1:5433', to: 'db:5432'}", ""},
		{"tcp_check 5432", "{listen: '127.0.0.1:5432', to: 'orders:5432'}", ""}, // the service depends on another one
		{"tcp_check 5432", "{listen: '127.0.0.1:5432', to: 'db:5432', network: udp}", ""},
	} {
		_, err := Parse("f.yml", []byte("auth-key: 0123456789abcdef\nhost: 10.0.0.1, db-01\nalias: [{name: db, check: \""+c.check+"\"}]\nproxy: {p: "+c.listener+"}\n"), Options{})
		if got := fmt.Sprint(err); c.want == "" && err != nil || !strings.Contains(got, c.want) {
			t.Errorf("%s, %s: got %q, want %q", c.check, c.listener, got, c.want)
		}
	}
}

func TestListenersInACircle(t *testing.T) {
	const circle = "the listeners forward to each other in a circle: "
	for listeners, want := range map[string]string{
		"a: {listen: '10.0.0.100:80', backends: '127.0.0.1:81'}, b: {listen: '127.0.0.1:81', backends: '10.0.0.100:80'}": "proxy.a.backends: " + circle + "a, b, a",
		"a: {listen: '0.0.0.0:80', to: 'web:81'}, b: {listen: '0.0.0.0:81', backends: '10.0.0.2:80, 10.0.0.100:80'}":     "proxy.a.to: " + circle + "a, b, a",
		"in: {listen: '127.0.0.1:1', backends: '127.0.0.1:2'}, a: {listen: '127.0.0.1:2', backends: '127.0.0.1:3'}, " +
			"b: {listen: '127.0.0.1:3', backends: '127.0.0.1:4'}, c: {listen: '127.0.0.1:4', backends: '127.0.0.1:2'}": circle + "a, b, c, a",
		"a: {listen: '0.0.0.0:80', backends: '127.0.0.1:81'}, b: {listen: '127.0.0.1:81', backends: '10.0.0.2:80'}":               "",
		"a: {listen: '0.0.0.0:80', backends: '127.0.0.1:81'}, b: {listen: '127.0.0.1:81', backends: '10.0.0.1:80', network: udp}": "",

		// A backend with weight 0 gets no clients, and two ways to one listener are no circle.
		"a: {listen: '127.0.0.1:1', backends: '127.0.0.1:2'}, " +
			"b: {listen: '127.0.0.1:2', backends: [{address: '127.0.0.1:1', weight: 0}, '10.0.0.2:80']}": "",
		"a: {listen: '127.0.0.1:1', backends: '127.0.0.1:2, 127.0.0.1:3'}, " +
			"b: {listen: '127.0.0.1:2', backends: '127.0.0.1:3'}, c: {listen: '127.0.0.1:3', backends: '10.0.0.2:80'}": "",
	} {
		const head = "auth-key: 0123456789abcdef\nhost: 10.0.0.1, web-01\nalias: [web, {name: lb, vip: 10.0.0.100/24}]\n"
		c, err := Parse("f.yml", []byte(head+"proxy: {"+listeners+"}\n"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		got := Errors(c.Warnings).Error() // others depend on the addresses of this machine
		if strings.Count(got, circle) != min(len(want), 1) || !strings.Contains(got, want) {
			t.Errorf("%s: got the warnings %q, want %q", listeners, got, want)
		}
	}
}
