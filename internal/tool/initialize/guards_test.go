package initialize

import (
	"net"
	"net/netip"
	"testing"

	"murakumo/internal/config"
)

func TestNewServiceNeedsAFreeAddress(t *testing.T) {
	d := config.Duty{VIPs: []config.VIP{{Prefix: netip.MustParsePrefix("10.0.0.100/24")}}}
	other := net.HardwareAddr{2, 0, 0, 0, 0, 1}
	for _, c := range []struct {
		holder             net.HardwareAddr
		published, refused bool
	}{{}, {holder: other, refused: true}, {holder: other, published: true}} {
		err := checkNewService(d, func(netip.Addr) net.HardwareAddr { return c.holder }, func() bool { return c.published })
		if (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
