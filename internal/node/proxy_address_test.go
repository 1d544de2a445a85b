package node

import (
	"net/netip"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/report/control"
)

// TestLostAddresses: only a listener that has its socket, at an address that no duty moves, has this problem.
func TestLostAddresses(t *testing.T) {
	cfg := &config.Config{Duties: []config.Duty{{Name: "web", VIPs: []config.VIP{{Prefix: netip.MustParsePrefix("10.0.0.100/24")}}}}}
	lost := lostAddresses(cfg, []control.Proxy{
		{Name: "there", Listen: netip.MustParseAddrPort("10.0.0.1:80")},
		{Name: "lost", Listen: netip.MustParseAddrPort("10.0.0.50:80")},
		{Name: "never bound", Listen: netip.MustParseAddrPort("10.0.0.51:80"), Error: "cannot assign requested address"},
		{Name: "standby", Listen: netip.MustParseAddrPort("10.0.0.100:80")},
	}, func(a netip.Addr) bool { return a != netip.MustParseAddr("10.0.0.1") })
	if len(lost) != 1 || lost[0].Arguments["listener"] != "lost" {
		t.Errorf("got %+v", lost)
	}
}
