package config

import (
	"net/netip"
	"testing"
)

func TestVIPOptions(t *testing.T) {
	prefix := netip.MustParsePrefix("10.0.0.100/24")
	for text, want := range map[string]VIP{
		"10.0.0.100/24 exact":     {Prefix: prefix, Exact: true},
		"10.0.0.100/24 dev exact": {Prefix: prefix, Interface: "exact"},
		"10.0.0.100/24 eth0:1 exact brd 10.0.0.255 noprefixroute": {
			Prefix: prefix, Interface: "eth0", Label: "eth0:1", Exact: true, Broadcast: netip.MustParseAddr("10.0.0.255"), NoPrefixRoute: true,
		},
	} {
		if got, err := parseVIP(text); err != nil || got != want || got.String() != text {
			t.Errorf("%s: got %#v, %v", text, got, err)
		}
	}
}
