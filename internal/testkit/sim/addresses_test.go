package sim_test

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/roster"
	"murakumo/internal/testkit/sim"
)

// TestSecondAddressIsNoVirtualIP: a service without a virtual IP has all addresses of its active host, and none of a standby.
func TestSecondAddressIsNoVirtualIP(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 2)
		c.OneActive()
		for i, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				cfg.Host.Addrs = append(cfg.Host.Addrs, netip.AddrFrom16([16]byte{0xfd, 15: byte(i + 1)}))
				cfg.Duties[0].VIPs = nil
			})
		}
		c.Start()
		defer c.Stop()
		time.Sleep(10 * time.Second)
		s := roster.ServiceOf(c.Hosts[1].Core().View(), sim.Service, nil)
		if len(s.VirtualIPs()) != 0 || len(s.Addresses()) != 2 {
			t.Errorf("it has the virtual IPs %v, and the addresses %v", s.VirtualIPs(), s.Addresses())
		}
	})
}
