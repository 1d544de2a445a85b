package sim_test

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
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
			wantWords(n.t, n.historyOn(n.Hosts[1]), "perhaps an outage", "client-check passes")
		}
		open()
		time.Sleep(10 * time.Second)
		n.wantHistory("perhaps an outage", "client-check passes")
	})
}

// The outage is only the part of the silence in which the tests fail.
func TestFaultWhileGossipIsBlocked(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		open := n.blockGossip(active)
		time.Sleep(20 * time.Second)
		refusal := n.inject(portRefuses, active)
		time.Sleep(10 * time.Second)
		n.wantHeadline(n.Hosts[1], "DOWN")
		wantWords(n.t, n.historyOn(n.Hosts[1]), "is down", "may have served")
		n.repair(refusal)
		time.Sleep(20 * time.Second)
		wantWords(n.t, n.historyOn(n.Hosts[1]), "was down for at least 10 s")
		open()
		time.Sleep(10 * time.Second)
		n.wantHistory("1 outage", "Cause: the client-check of mysql-server fails at server-01: connection refused")
	})
}

// The only standby cannot tell which of the two hosts was cut off.
func TestCutBesideDrainedStandby(t *testing.T) {
	for lost, name := range []string{"the active host", "the standby"} {
		t.Run(name, func(t *testing.T) {
			tellNight(t, plainSetup, func(n *night, _ *sim.Host) {
				n.inject(daemonStop, n.Hosts[2])
				n.inject(hostDrain, n.Hosts[1])
				time.Sleep(10 * time.Second)
				cut := n.inject(switchFault, n.Hosts[lost])
				time.Sleep(8 * time.Second)
				n.repair(cut)
				n.watch(15 * time.Second)
				n.wantHistory("perhaps an outage", "client-check fails", "!100 %")
			})
		})
	}
}

// The tests of a standby that is cut off fail, too.
func TestCutOfStandbyIsNoOutage(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, _ *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		cut := n.inject(switchFault, n.Hosts[1])
		n.watch(8 * time.Second)
		n.repair(cut)
		n.watch(15 * time.Second)
		n.wantHistory("no outage", "100 %", "!unknown")
	})
}

// Nobody tests, and gossip has not found the host dead yet.
func TestLossDuringFreezeWithoutClientCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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

// A result counts only while its tester goes on.
func TestTesterOfSilentHostDropsOut(t *testing.T) {
	for name, dropOut := range map[string]func(*night, *sim.Host){
		"restart": func(n *night, h *sim.Host) { n.repair(n.inject(daemonRestart, h)) },
		"reload": func(n *night, h *sim.Host) {
			h.SetClientCheck("")
			if err := h.Reload(); err != nil {
				n.t.Fatal(err)
			}
		},
	} {
		t.Run(name+" after a success", func(t *testing.T) {
			tellNight(t, plainSetup, func(n *night, active *sim.Host) {
				n.inject(serviceFreeze, n.Hosts[1])
				n.blockGossip(active)
				time.Sleep(20 * time.Second)
				dropOut(n, n.Hosts[2])
				n.inject(powerLoss, active)
				time.Sleep(35 * time.Second)
				wantWords(n.t, n.historyOn(n.Hosts[1]), "1 outage, at least 3", "is down")
			})
		})
		t.Run(name+" after a failure", func(t *testing.T) {
			tellNight(t, plainSetup, func(n *night, active *sim.Host) {
				n.inject(serviceFreeze, n.Hosts[1])
				open := n.blockGossip(active)
				refusal := n.inject(portRefuses, active)
				time.Sleep(25 * time.Second)
				dropOut(n, n.Hosts[1])
				dropOut(n, n.Hosts[2])
				n.repair(refusal)
				time.Sleep(time.Minute)
				open()
				time.Sleep(20 * time.Second)
				n.wantHistory("1 outage")
			})
		})
	}
}

// Two outages are one incident, which has the order of each.
func TestCutsUnderDifferentOrders(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		for _, order := range []string{"frozen", "drained"} {
			obstacles[order](n)
			cut := n.inject(switchFault, active)
			time.Sleep(7 * time.Second)
			n.repair(cut)
			time.Sleep(10 * time.Second)
			n.repair(n.lasting()[0])
		}
		n.wantHistory("2 times", "it was frozen", "it was drained")
	})
}

// A heartbeat gets through, with or without a poll, at about the time at which gossip gives up.
func TestStrayHeartbeatOfSilentHost(t *testing.T) {
	for first := 10010 * time.Millisecond; first < 10500*time.Millisecond; first += 100 * time.Millisecond {
		tellNight(t, plainSetup, func(n *night, active *sim.Host) {
			n.inject(serviceFreeze, n.Hosts[1])
			for _, length := range []time.Duration{first, 30 * time.Second} {
				cut := n.inject(switchFault, active)
				time.Sleep(length)
				n.repair(cut)
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(15 * time.Second)
			n.wantDowntime(40 * time.Second)
		})
	}
}

// wantDowntime checks the time that the history counts as down, to two intervals of a check.
func (n *night) wantDowntime(want time.Duration) {
	n.t.Helper()
	var got time.Duration
	for _, u := range historyOn(n.t, n.Hosts[1], sim.Service, n.begin).Uptimes {
		got += time.Duration(u.Down * float64(time.Second))
	}
	if (got - want).Abs() > 2*time.Second {
		n.t.Errorf("down for %v, want %v:\n%s", got, want, n.historyOn(n.Hosts[1]))
	}
}

// One tester misses the active host earlier, and gets the service all the time. The other one does not.
func TestTestersOfSilentHostDisagree(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		openPath := n.Net.Cut(func(from, to netip.Addr) bool { return from == active.Addr && to == n.Hosts[2].Addr })
		time.Sleep(8 * time.Second)
		open := n.blockGossip(active)
		n.World.SetWays(func(from, _ *sim.Host) sim.Way {
			if from == n.Hosts[1] {
				return sim.Dropped
			}
			return sim.Served
		})
		time.Sleep(30 * time.Second)
		n.wantDowntime(0)
		openPath()
		open()
		n.World.SetWays(nil)
		time.Sleep(15 * time.Second)
		n.wantDowntime(0)
	})
}

func TestRepairWhileGossipIsBlocked(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		refusal := n.inject(portRefuses, active)
		time.Sleep(10 * time.Second)
		n.blockGossip(active)
		time.Sleep(10 * time.Second)
		n.repair(refusal)
		time.Sleep(30 * time.Second)
		n.wantDowntime(20 * time.Second)
	})
}

// Its last success says nothing about that time.
func TestTesterOfSilentHostStandsStill(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		n.blockGossip(active)
		time.Sleep(20 * time.Second)
		go n.Hosts[2].Stall(time.Minute)
		n.inject(powerLoss, active)
		time.Sleep(80 * time.Second)
		n.wantDowntime(80 * time.Second)
	})
}

// The host that was cut off has missed both others, and one of them is still away.
func TestStandbyStopsDuringCut(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		cut := n.inject(switchFault, active)
		time.Sleep(20 * time.Second)
		n.inject(daemonStop, n.Hosts[2])
		time.Sleep(20 * time.Second)
		n.repair(cut)
		time.Sleep(20 * time.Second)
		wantWords(n.t, n.historyOn(n.Hosts[1]), "perhaps an outage", "did not hear each other for 4", "!no response from server-01, server-02")
	})
}

// Its first success says nothing about the time since the last poll.
func TestTesterStandsStillBeforeFirstTest(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		open := n.blockGossip(active)
		refusal := n.inject(portRefuses, active)
		time.Sleep(500 * time.Millisecond)
		go n.Hosts[2].Stall(time.Minute)
		time.Sleep(55 * time.Second)
		n.repair(refusal)
		time.Sleep(20 * time.Second)
		n.wantDowntime(56 * time.Second)
		open()
	})
}
