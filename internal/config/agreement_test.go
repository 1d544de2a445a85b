package config

import (
	"net/netip"
	"testing"
)

func TestEachKeySaysWhetherHostsAgree(t *testing.T) {
	for path, k := range keysByPath() {
		if k.Agree < Own || k.Agree > EqualAtVIP {
			t.Errorf("the row of %s needs Equal, Usual or Own", path)
		}
	}
	for path, want := range map[string]Agreement{
		"alias.check": Equal, "aliases.priority": Own, "alias.redis.strict": Equal, "alias.mysql.data": Own,
		"gossip-send-interval": Usual, "resolver": EqualAtVIP, "proxy.to": EqualAtVIP,
	} {
		if k, _ := KeyAt(path); k.Agree != want {
			t.Errorf("%s is %q, expected %q", path, k.Agree, want)
		}
	}
}

func TestOwnAddress(t *testing.T) {
	one := []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")}
	two := []netip.Addr{netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("fd00::2")}
	for text, want := range map[string]string{
		"tcp_check 80, '10.0.0.1'":                  "tcp_check 80, '10.0.0.2'",
		"tcp_check 80, '10.0.0.11'":                 "tcp_check 80, '10.0.0.11'",
		"tcp_check 80, '110.0.0.1'":                 "tcp_check 80, '110.0.0.1'",
		"/bin/curl http://10.0.0.1:80/ [fd00::1]:1": "/bin/curl http://10.0.0.2:80/ [fd00::2]:1",
		"/bin/probe --host=10.0.0.1 fd00::11":       "/bin/probe --host=10.0.0.2 fd00::11",
		"http_get /, host: '10.0.0.1.example.org'":  "http_get /, host: '10.0.0.1.example.org'",
	} {
		if got := WithOwnAddress(WithoutOwnAddress(text, one), two); got != want {
			t.Errorf("%s became %s, expected %s", text, got, want)
		}
	}
}
