package clientcheck

import (
	"errors"
	"net/netip"
	"testing"

	"murakumo/internal/check"
	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/testkit/needs"
)

// TestTesterWithoutRoute: a test that cannot leave the host says nothing about the service.
func TestTesterWithoutRoute(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	script, err := expr.Parse("tcp_check 80")
	if err != nil {
		t.Fatal(err)
	}
	d := config.Duty{ClientCheck: script, VIPs: []config.VIP{{Prefix: netip.MustParsePrefix("192.0.2.100/24")}}}
	probe := RealProbe(func() *config.Config {
		return &config.Config{Host: config.Host{Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}}
	})
	if err := probe(t.Context(), d); !errors.Is(err, check.ErrUnknown) {
		t.Errorf("got %v", err)
	}
}
