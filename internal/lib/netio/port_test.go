package netio

import (
	"net"
	"net/netip"
	"testing"

	"murakumo/internal/testkit/needs"
)

func TestIsPortTaken(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	for _, test := range []struct {
		network, listens, at string
		want                 bool
	}{
		{"tcp4", "0.0.0.0:8001", "192.0.2.100:8001", true},
		{"tcp4", "0.0.0.0:8002", "192.0.2.100:8003", false},
		{"tcp4", "127.0.0.1:8004", "192.0.2.100:8004", false},
		{"tcp", "[::]:8005", "192.0.2.100:8005", true},
		{"tcp6", "[::]:8006", "192.0.2.100:8006", false},
		{"tcp6", "[::]:8007", "[2001:db8::100]:8007", true},
	} {
		l, err := net.Listen(test.network, test.listens)
		if err != nil {
			t.Fatal(err)
		}
		if got := IsPortTaken(netip.MustParseAddrPort(test.at)); got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
		l.Close()
	}
}
