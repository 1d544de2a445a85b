package sim_test

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

// listenerOn lets the client check test a listener that only some hosts have.
func listenerOn(hosts ...int) func(*sim.Cluster) {
	return func(c *sim.Cluster) {
		clientCheck(goodCheck)(c)
		front := doctor.Listener{Name: "front", Network: "tcp", Listen: netip.MustParseAddrPort("0.0.0.0:80"), TestedBy: []string{sim.Service}}
		for _, h := range c.Hosts {
			h.Listeners = []doctor.Listener{}
		}
		for _, i := range hosts {
			c.Hosts[i].Listeners = []doctor.Listener{front}
		}
	}
}

// TestPlannedMovesNeedTheListener: they pass over a standby that lacks it, and are refused if all do.
func TestPlannedMovesNeedTheListener(t *testing.T) {
	for _, action := range []control.Action{control.Move, control.Drain} {
		for end, words := range map[int]string{0: "server-02 would probably fail clients", 2: "server-03"} {
			oneActiveWith(t, listenerOn(0, end), func(t *testing.T, c *sim.Cluster) *sim.Host {
				time.Sleep(time.Minute)
				wantWords(t, order(t, c.Hosts[0], control.Order{Action: action, Alias: sim.Service}), words)
				order(t, c.Hosts[0], control.Order{Action: control.Undrain, Alias: sim.Service})
				if action == control.Drain && end != 0 {
					wantInWhy(t, c.Hosts[0], "drained mysql-server on this host")
				}
				return c.Hosts[end]
			})
		}
	}
}
