package sim_test

import (
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// These stories are about the time in which a host hears no other one.

// The switch passes no packet. Each host serves, and that time is not up.
func TestAllHostsAreIsolated(t *testing.T) {
	for _, length := range []time.Duration{7 * time.Second, 30 * time.Second} {
		tellNight(t, plainSetup, func(n *night, _ *sim.Host) {
			for _, h := range n.Hosts {
				n.inject(switchFault, h)
			}
			time.Sleep(length)
			for _, cut := range n.lasting() {
				n.repair(cut)
			}
			time.Sleep(20 * time.Second)
			if u := n.judgeHistory().Uptimes[0]; u.Down+u.Unknown < length.Seconds()-1 {
				n.t.Errorf("the client has failed for %v, and the history has %+v", length, u)
			}
		})
	}
}

// The next host has heard the third one all the time. That one is stopped now, and then reinstalled.
func TestFailoverIsNoIsolation(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		cut := n.inject(switchFault, active)
		time.Sleep(30 * time.Second)
		n.repair(cut)
		time.Sleep(10 * time.Second)
		n.inject(daemonStop, n.Hosts[2])
		wantWords(n.t, n.historyOn(n.Hosts[1]), "1 outage", "!heard no other host", "!state is unknown")
		n.Hosts[2].WipeDisk()
		n.Hosts[2].Start()
		time.Sleep(20 * time.Second)
		wantWords(n.t, n.historyOn(n.Hosts[1]), "1 outage", "!heard no other host", "!state is unknown")
	})
}
