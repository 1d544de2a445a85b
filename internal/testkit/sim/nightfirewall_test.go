package sim_test

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/testkit/sim"
)

// In these stories, a firewall drops the gossip of a host, and lets clients pass.

// A standby that boots with such a firewall knows nothing of the active host, and must not call the service down.
func TestBootBehindFirewall(t *testing.T) {
	for _, c := range []struct {
		setup nightSetup
		size  layout
	}{{plainSetup, pair}, {plainSetup, trio}, {exclusiveSetup, trio}} {
		t.Run(fmt.Sprint(c.setup.name, c.size), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				n := newNight(t, c.setup, c.size, true, 1)
				defer n.Stop()
				standby := n.Hosts[1]
				off := n.inject(daemonStop, standby)
				n.inject(gossipBlock, standby)
				n.repair(off)
				for range 20 {
					time.Sleep(4 * time.Second)
					a := standby.Core().Survey.Assess(t.Context())
					if a.Standing(availability.OfService(sim.Service)).State != availability.Unknown {
						n.wrong("the standby says: %s", a.Verdict().Headline(time.Now()))
					}
					past := historyOn(t, standby, sim.Service, n.begin)
					if outages, _ := availability.Total(past.Periods, availability.Down, time.Now()); outages > 0 {
						n.wrong("its history has an outage:\n%s", past.Text())
					}
				}
			})
		})
	}
}

// The active host has such a firewall, and the operator restarts both others. That they hear each other proves nothing about it.
func TestRestartsBesideFirewall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, trio, true, 1)
		defer n.Stop()
		n.inject(gossipBlock, n.Hosts[0])
		time.Sleep(30 * time.Second)
		for _, stop := range []*nightFault{n.inject(daemonStop, n.Hosts[1]), n.inject(daemonStop, n.Hosts[2])} {
			n.repair(stop)
		}
		time.Sleep(time.Minute)
		n.Holds(10*time.Second, "unknown", findsState(t, n.Hosts[1], availability.Unknown))
		n.judgeAgreement(n.Hosts[1])
	})
}
