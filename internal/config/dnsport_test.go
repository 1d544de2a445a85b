package config

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestDNSPortChecks(t *testing.T) {
	for _, c := range []struct {
		keys, check, want string
		warns             bool
	}{
		{"", "tcp_check 53", "[{dns 127.0.0.1:53}]", true},
		{"", "dns_check 'shop.example'", "[{dns 127.0.0.1:53}]", true},
		{"", "udp_match 53, 'a', 'b', 'localhost'", "[{dns 127.0.0.1:53}]", true},
		{"", "tcp_check 80 and dns_check 'shop.example', '10.0.0.1'", "[{dns 10.0.0.1:53}]", true},
		{"", "tcp_check 53, '10.0.0.100'", "[{dns 10.0.0.100:53} {dns 127.0.0.1:53}]", true},
		{"", "tcp_check 53, '10.0.1.1'", "[{dns 10.0.1.1:53}]", false},
		{"", "tcp_check 53, '::1'", "[{dns [::1]:53}]", false},
		{"address: 10.0.0.1\n", "tcp_check 53", "[{dns 127.0.0.1:53}]", false},
		{"port: 53\n", "tcp_check 53", "[{dns 127.0.0.1:53}]", false},
		{"port: 5300\n", "tcp_check 53", "[]", false},
		{"port: 0\n", "tcp_check 53", "[]", false},
		{"", "dns_check 'shop.example', '192.0.2.53'", "[]", false},
		{"", "tcp_check 80 and unit_check 'dnsmasq'", "[]", false},
	} {
		text := fmt.Sprintf("auth-key: /etc/murakumo.key\nhost: 10.0.0.1\n%salias:\n  - name: dns\n    vip: 10.0.0.100/24\n    check: %q\n", c.keys, c.check)
		cfg, err := Parse("f", []byte(text), testOptions())
		if err != nil {
			t.Fatal(err)
		}
		isLocal := func(a netip.Addr) bool { return a.String() == "10.0.1.1" }
		if got := fmt.Sprint(cfg.DNSPortChecks(isLocal)); got != c.want {
			t.Errorf("%s%s: got %s, want %s", c.keys, c.check, got, c.want)
		}
		if warns := strings.Contains(Errors(cfg.Warnings).Error(), "write port: 0"); warns != c.warns || warns != (cfg.SelfChecked() == "dns") {
			t.Errorf("%s%s: the warnings are %q", c.keys, c.check, cfg.Warnings)
		}
	}
}

func TestDNSAliases(t *testing.T) {
	for _, c := range []struct {
		keys, ofAlias string
		hasPort, want bool
	}{
		{"", "check: tcp_check 80", true, false},
		{"address: 10.0.0.100\n", "check: tcp_check 80", false, true},
		{"address: 10.0.0.100\nport: 0\n", "check: tcp_check 80", false, false},
		{"", "client-check: dns_check 'shop.example'", true, true},
		{"", "client-check: dns_check 'shop.example'", false, false},
		{"port: 5300\n", "client-check: dns_check 'shop.example'", true, false},
		{"address: 127.0.0.1\n", "client-check: dns_check 'shop.example'", true, false},
		{"", "check: dns_check 'shop.example'", true, true},
		{"", "check: dns_check 'shop.example', '192.0.2.53'", true, false},
		{"", "check: tcp_check 80 and dns_check 'shop.example'", true, false},
	} {
		text := fmt.Sprintf("auth-key: /etc/murakumo.key\nhost: 10.0.0.1\n%salias:\n  - name: ns\n    vip: 10.0.0.100/24\n    %s\n", c.keys, c.ofAlias)
		cfg, err := Parse("f", []byte(text), testOptions())
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.DNSAliases(c.hasPort); (got != nil) != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestWhatClientChecksTest(t *testing.T) {
	const front = "proxy:\n  front:\n    backends: [10.0.0.3:8000]\n    listen: "
	const udp = "    network: udp\n"
	for _, c := range []struct {
		keys, check       string
		listener, unbound bool
	}{
		{front + "10.0.0.100:80\n", "http_get /", true, false},
		{front + "10.0.0.100:80\n", "http_get '/' or tcp_check 81", false, false},
		{front + "10.0.0.100:81\n", "http_get /", false, false},
		{front + "10.0.0.1:80\n", "http_get /", false, false},
		{front + "0.0.0.0:80\n", "http_get /", true, false},
		{front + "'[::]:80'\n", "http_get /", true, false},
		{front + "0.0.0.0:81\n", "http_get /", false, false},
		{front + "10.0.0.100:80\n" + udp, "tcp_check 80", false, false},
		{front + "10.0.0.100:80\n" + udp, "dns_check('shop.example', port=80)", true, false},
		{front + "10.0.0.100:80\n" + udp, "dns_check('shop.example', port=80) or tcp_check 80", false, false},
		{front + "10.0.0.100:80\n", "dns_check('shop.example', port=80)", false, false},
		{front + "10.0.0.100:80\n" + udp + "  back:\n    backends: [10.0.0.3:8000]\n    listen: 10.0.0.100:80\n", "dns_check('shop.example', port=80) or tcp_check 80", true, false},
		{front + "10.0.0.100:80\n  back:\n    backends: [10.0.0.3:8000]\n    listen: 0.0.0.0:80\n", "dns_check('shop.example', port=80) or tcp_check 80", false, false},
		{"address: 10.0.0.1\n", "dns_check 'shop.example'", false, true},
		{"address: 10.0.0.1\n", "http_get /", false, false},
		{"address: 10.0.0.1\nport: 5300\n", "dns_check 'shop.example'", false, false},
		{"address: [10.0.0.1, 10.0.0.100]\n", "dns_check 'shop.example'", false, false},
		{"", "dns_check 'shop.example'", false, false},
	} {
		text := fmt.Sprintf("auth-key: /etc/murakumo.key\nhost: 10.0.0.1\n%salias:\n  - name: web\n    vip: 10.0.0.100/24\n    client-check: %s\n", c.keys, c.check)
		cfg, err := Parse("f", []byte(text), testOptions())
		if err != nil {
			t.Fatal(err)
		}
		_, unbound := cfg.UnboundDNSTarget(cfg.Duties[0])
		if listeners := cfg.TestedListeners(cfg.Duties[0]); (listeners != nil) != c.listener || unbound != c.unbound {
			t.Errorf("%+v: got %q and %v", c, listeners, unbound)
		}
	}
}
