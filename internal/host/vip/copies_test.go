package vip

import (
	"net/netip"
	"testing"
)

func TestAnsweredCopies(t *testing.T) {
	other := Served{Alias: "web", Host: netip.MustParseAddr("10.0.0.2")}
	for _, c := range []struct {
		name, onLo string
		ignoresARP bool
		served     Served
		want       int
	}{
		{"the defaults of Linux", "10.0.0.100/32", false, other, 1},
		{"arp_ignore", "10.0.0.100/32", true, other, 0},
		{"no other host is active", "10.0.0.100/32", false, Served{}, 0},
		{"a routed address", "192.0.2.100/32", false, other, 0},
	} {
		copied := at(1, c.onLo)
		m := newManager(Options{
			Virtual:   func(ip netip.Addr) bool { return ip == copied.Addr() },
			Elsewhere: func(netip.Addr) Served { return c.served },
		}, &machine{addresses: []address{copied, at(2, "10.0.0.1/24")}, ignoresARP: c.ignoresARP})
		if got := m.Problems(); len(got) != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}
