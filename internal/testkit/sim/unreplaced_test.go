package sim_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// In these stories the active host falls silent, and no standby may take over. The client of TestRandomNight judges them.

// obstacles keep both standbys from taking over. The keys are words of the history.
var obstacles = map[string]func(*night){
	"frozen":      func(n *night) { n.inject(serviceFreeze, n.Hosts[1]) },
	"drained":     func(n *night) { n.inject(hostDrain, n.Hosts[1]); n.inject(hostDrain, n.Hosts[2]) },
	"failed, too": func(n *night) { n.inject(serviceCrash, n.Hosts[1]); n.inject(serviceCrash, n.Hosts[2]) },
}

// blockGossip cuts the daemon of a host off. Its clients are still served.
func (n *night) blockGossip(h *sim.Host) (undo func()) {
	return n.Net.Block(func(from, to netip.Addr) bool { return from != to && (from == h.Addr || to == h.Addr) })
}

func (n *night) historyOn(h *sim.Host) string { return historyOn(n.t, h, sim.Service, n.begin).Text() }

// Gossip finds the host dead only in the longer cut.
func TestCutWithoutTakeover(t *testing.T) {
	for reason, prevent := range obstacles {
		for _, length := range []time.Duration{5 * time.Second, 30 * time.Second} {
			t.Run(fmt.Sprint(reason, " ", length), func(t *testing.T) {
				tellNight(t, plainSetup, func(n *night, active *sim.Host) {
					prevent(n)
					time.Sleep(10 * time.Second)
					cut := n.inject(switchFault, active)
					n.watch(length)
					n.wantHistory("1 outage", "is down", reason)
					n.repair(cut)
					n.watch(15 * time.Second)
					n.wantHistory("1 outage", "was down for", "did not hear it", reason, "!perhaps")
				})
			})
		}
	}
}

func TestBlockedGossipDuringFreeze(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		open := n.blockGossip(active)
		for _, wait := range []time.Duration{4 * time.Second, 30 * time.Second} {
			time.Sleep(wait)
			n.wantHeadline(n.Hosts[1], "unknown", "!DOWN")
			wantWords(n.t, n.historyOn(n.Hosts[1]), "!is down", "!was down for")
		}
		open()
		time.Sleep(10 * time.Second)
		n.wantHistory("did not hear it", "!was down")
	})
}

// The tests of a standby that is cut off fail, too.
func TestCutOfStandbyIsNoOutage(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, _ *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		cut := n.inject(switchFault, n.Hosts[1])
		n.watch(8 * time.Second)
		n.repair(cut)
		n.watch(15 * time.Second)
		n.wantHistory("100 %", "!was down", "!unknown")
	})
}

// Nobody tests, and gossip has not found the host dead yet.
func TestLossDuringFreezeWithoutClientCheck(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, trio, false, 1)
		defer n.Stop()
		n.inject(serviceFreeze, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[0])
		n.watch(5 * time.Second)
		n.wantHistory("is down", "server-01 was silent", "frozen")
	})
}

// The port of a switch flaps. The first cut does not stand for the second one.
func TestTwoCutsWithoutTakeover(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 20 * time.Second} {
		tellNight(t, plainSetup, func(n *night, active *sim.Host) {
			n.inject(serviceFreeze, n.Hosts[1])
			for _, length := range []time.Duration{6 * time.Second, time.Minute} {
				cut := n.inject(switchFault, active)
				time.Sleep(length)
				n.repair(cut)
				time.Sleep(pause)
			}
			time.Sleep(15 * time.Second)
			if past := n.judgeHistory(); past.Uptimes[0].Down < 64 {
				n.t.Errorf("with a pause of %v, the client has failed for 66 s", pause)
			}
		})
	}
}
