package clientcheck

import (
	"errors"
	"net/netip"
	"os"
	"strings"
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
	if err := probeOnce(t); !errors.Is(err, check.ErrUnknown) {
		t.Errorf("got %v", err)
	}
}

// TestTesterWithoutLocalPort: nor does one that gets no port.
func TestTesterWithoutLocalPort(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	for _, command := range []string{"link set lo up", "address add 192.0.2.1/32 dev lo", "route add 192.0.2.0/24 dev lo"} {
		if out, err := needs.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", command, err, out)
		}
	}
	for setting, value := range map[string]string{"ip_local_port_range": "40000 40000", "ip_local_reserved_ports": "40000"} {
		if err := os.WriteFile("/proc/sys/net/ipv4/"+setting, []byte(value), 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := probeOnce(t); !errors.Is(err, check.ErrUnknown) || !strings.Contains(err.Error(), "no free local port") {
		t.Errorf("got %v", err)
	}
}

// probeOnce tests a virtual IP that no machine has.
func probeOnce(t *testing.T) error {
	script, err := expr.Parse("tcp_check 80")
	if err != nil {
		t.Fatal(err)
	}
	d := config.Duty{ClientCheck: script, VIPs: []config.VIP{{Prefix: netip.MustParsePrefix("192.0.2.100/24")}}}
	probe := RealProbe(func() *config.Config {
		return &config.Config{Host: config.Host{Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}}
	})
	return probe(t.Context(), d)
}
