package sim_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/roster"
	"murakumo/internal/testkit/sim"
)

// TestSecondAddressIsNoVirtualIP: a service without a virtual IP has all addresses of its active host, and none of a standby.
func TestSecondAddressIsNoVirtualIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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

// Without a virtual IP, a standby takes over as soon as it misses the active host. If the third host has not missed that one, it can have served on.
func TestTakeoverOverOneBrokenPath(t *testing.T) {
	for name, c := range map[string]struct {
		isMute bool
		want   []string
	}{
		"one path":  {false, []string{"server-01 still reached other hosts", "!was down for"}},
		"all paths": {true, []string{"was down for"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := sim.NewCluster(t, 3)
				cluster.OneActive()
				for _, h := range cluster.Hosts {
					h.Edit(func(cfg *config.Config) { cfg.Duties[0].VIPs = nil })
				}
				cluster.Start()
				defer cluster.Stop()
				time.Sleep(30 * time.Second)
				active, next, begin := cluster.Hosts[0], cluster.Hosts[1], time.Now()
				heal := cluster.Net.Block(func(from, to netip.Addr) bool {
					return from == active.Addr && to != from && (to == next.Addr || c.isMute)
				})
				time.Sleep(3400 * time.Millisecond)
				heal()
				time.Sleep(20 * time.Second)
				wantWords(t, historyOn(t, next, sim.Service, begin.Add(-time.Second)).Text(), append(c.want, "server-02  takes over")...)
			})
		})
	}
}
