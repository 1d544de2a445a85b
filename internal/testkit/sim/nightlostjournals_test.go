package sim_test

import (
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/testkit/sim"
)

// In these stories, the only journal that has one end of an outage is missing when the operator asks.

// The only witness of an unhealthy host loses its power. Nothing says that the host has recovered then.
func TestWitnessOfSickHostCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, exclusiveSetup, trio, true, 1)
		defer n.Stop()
		n.deploy(serviceCrash)
		time.Sleep(15 * time.Second)
		off := n.inject(powerLoss, n.Hosts[0])
		time.Sleep(10 * time.Second)
		n.repair(off)
		time.Sleep(20 * time.Second)
		n.inject(powerLoss, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[2])
		time.Sleep(15 * time.Second)
		wantWords(t, historyOn(t, n.Hosts[0], sim.Service, n.begin).Text(), "was down for about", "!was down for up to")
	})
}

// A standby finds the active host silent, and loses its power before it takes over.
func TestWitnessOfSilenceCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, unitsSetup, trio, true, 1)
		defer n.Stop()
		active := n.inject(powerLoss, n.Hosts[0])
		time.Sleep(1800 * time.Millisecond)
		stop := n.inject(daemonStop, n.Hosts[1])
		time.Sleep(2100 * time.Millisecond)
		n.repair(stop)
		time.Sleep(time.Second)
		witness := n.inject(powerLoss, n.Hosts[2])
		time.Sleep(11 * time.Second)
		n.repair(active)
		time.Sleep(5 * time.Second)
		n.repair(witness)
		time.Sleep(15 * time.Second)
		n.inject(switchFault, n.Hosts[0])
		time.Sleep(5 * time.Second)
		wantWords(t, historyOn(t, n.Hosts[1], sim.Service, n.begin).Text(), "was down for about", "!was down for up to")
	})
}
