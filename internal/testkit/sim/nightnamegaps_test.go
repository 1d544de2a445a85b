package sim_test

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// In these stories of a name, the journals have a gap. The history must not fill it with a guess.

// awaitSignOfLife returns just after a host has written one.
func (n *night) awaitSignOfLife(host int) {
	started := n.Hosts[host].Journal()[0].Time
	time.Sleep(journal.AliveEvery - time.Since(started)%journal.AliveEvery + time.Second/10)
}

// The hosts reboot in turn. The last sign of life of the second one is from before the return of the first one.
func TestRebootsInTurnAreNoOutage(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		n.awaitSignOfLife(1)
		time.Sleep(5 * time.Second)
		n.repair(n.inject(powerLoss, n.Hosts[0]))
		time.Sleep(3 * time.Second)
		n.repair(n.inject(powerLoss, n.Hosts[1]))
		n.watch(15 * time.Second)
		n.wantHistory("!was down for", "!all hosts lost")
	})
}

// One host is cut off, and the other one serves. Later, only the journal of the first one is left.
func TestCutOffHostOfNameIsOnlyWitness(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		crash, cut := n.inject(serviceCrash, n.Hosts[0]), n.inject(switchFault, n.Hosts[0])
		time.Sleep(30 * time.Second)
		n.repair(crash)
		time.Sleep(20 * time.Second)
		n.repair(cut)
		time.Sleep(15 * time.Second)
		n.inject(powerLoss, n.Hosts[1])
		n.wantHistory("perhaps an outage", "!was down for")
	})
}

// A daemon restarts during an outage, and loses its power before it has recorded the error of its check.
func TestRestartBeforeCrashServesNobody(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		n.deploy(serviceCrash)
		time.Sleep(20 * time.Second)
		n.repair(n.inject(daemonRestart, n.Hosts[1]))
		time.Sleep(4 * time.Second)
		off := n.inject(powerLoss, n.Hosts[1])
		time.Sleep(20 * time.Second)
		for _, crash := range n.lasting()[:2] {
			n.repair(crash)
		}
		n.repair(off)
		n.watch(15 * time.Second)
		n.wantHistory("1 outage")
	})
}

// A drain ends just before the check of that host fails. The name has had an address for a moment, and no client was served.
func TestUndrainOfBrokenHostEndsNoOutage(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		drain := n.inject(hostDrain, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[0])
		time.Sleep(20 * time.Second)
		n.inject(serviceCrash, n.Hosts[1])
		time.Sleep(time.Second / 2)
		n.repair(drain)
		n.watch(6 * time.Second)
		n.wantHeadline(n.Hosts[2], "is DOWN for")
	})
}

// undrain without a name also ends the drain of one name. That host is a spare again.
func TestUndrainEndsDrainOfName(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		n.order(n.Hosts[1], control.Order{Action: "drain", Alias: sim.Service})
		time.Sleep(20 * time.Second)
		n.order(n.Hosts[1], control.Order{Action: "undrain"})
		time.Sleep(20 * time.Second)
		crash := n.inject(serviceCrash, n.Hosts[0])
		n.watch(30 * time.Second)
		n.repair(crash)
		n.watch(10 * time.Second)
		n.wantHistory("!was down")
	})
}

// The other host is off for good. A restart of the only daemon casts no doubt on the outage that it has seen.
func TestRestartKeepsOutageBesideDeadHost(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		n.inject(powerLoss, n.Hosts[1])
		time.Sleep(time.Minute)
		crash := n.inject(serviceCrash, n.Hosts[0])
		time.Sleep(40 * time.Second)
		n.repair(crash)
		time.Sleep(time.Minute)
		n.repair(n.inject(daemonRestart, n.Hosts[0]))
		time.Sleep(20 * time.Second)
		n.wantHistory("was down for up to 4")
	})
}

// Each reply comes too late for the look that has asked for it. That is no isolation.
func TestOutageOnSlowNetwork(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		n.Net.SetDelay(300*time.Millisecond, 300*time.Millisecond)
		n.deploy(serviceCrash)
		standingOn(n.t, n.Hosts[2]) // from now on, it asks with more patience
		for range 4 {
			time.Sleep(15 * time.Second)
			n.wantHeadline(n.Hosts[2], "is DOWN")
		}
	})
}

// The host with the failed check gets its cable back. Until it has found the other one, it cannot know that nobody serves.
func TestRejoiningHostClaimsNoOutage(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		n.inject(serviceCrash, n.Hosts[0])
		time.Sleep(10 * time.Second)
		cable := n.inject(cableLoss, n.Hosts[0])
		time.Sleep(20 * time.Second)
		heal := n.Net.Cut(func(from, to netip.Addr) bool { return from != to })
		n.repair(cable)
		time.Sleep(2 * time.Second)
		n.wantHeadline(n.Hosts[0], "!DOWN")
		heal()
	})
}

// A host that was cut off finds the others one by one. The first ones have a failed check, like itself.
func TestHalfRejoinedHostClaimsNoOutage(t *testing.T) {
	for _, cut := range []trouble{cableLoss, switchFault} {
		nightOfName(t, quartet, func(n *night) {
			returning, working := n.Hosts[0], n.Hosts[3]
			for _, h := range n.Hosts[:3] {
				n.inject(serviceCrash, h)
			}
			time.Sleep(10 * time.Second)
			fault := n.inject(cut, returning)
			time.Sleep(20 * time.Second)
			heal := n.Net.Cut(func(from, to netip.Addr) bool { return from == working.Addr && to == returning.Addr })
			n.repair(fault)
			for range 8 {
				time.Sleep(time.Second)
				n.wantHeadline(returning, "!DOWN", "!dead")
			}
			heal()
		})
	}
}

// A host that comes back cannot know why another one is missing. It names no time and no cause until it has had the time to find it.
func TestDeadHostAfterOwnCut(t *testing.T) {
	nightOfName(t, trio, func(n *night) {
		n.inject(powerLoss, n.Hosts[2])
		time.Sleep(10 * time.Minute)
		cable := n.inject(cableLoss, n.Hosts[0])
		time.Sleep(20 * time.Second)
		n.repair(cable)
		time.Sleep(6 * time.Second)
		n.wantHeadline(n.Hosts[0], "no contact with server-03", "!since")
		time.Sleep(10 * time.Second)
		n.wantHeadline(n.Hosts[0], "server-03 is dead or cut off")
	})
}

// The doubt of a host that hears nobody ends when an operator removes all but one of the others.
func TestRemovalEndsIsolation(t *testing.T) {
	nightOfName(t, trio, func(n *night) {
		n.inject(serviceCrash, n.Hosts[0])
		time.Sleep(10 * time.Second)
		n.inject(powerLoss, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[2])
		time.Sleep(time.Minute)
		n.wantHeadline(n.Hosts[0], "is unknown")
		if err := n.Hosts[0].Core().DeleteNodes(n.t.Context(), []string{"server-03"}); err != nil {
			n.t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		n.wantHeadline(n.Hosts[0], "is DOWN")
	})
}

// A witness loses its power before it has saved the end of an outage, and the host that has ended it sends no journal.
func TestLostEndOfOutageOfName(t *testing.T) {
	nightOfName(t, trio, func(n *night) {
		n.inject(serviceCrash, n.Hosts[0])
		n.inject(serviceCrash, n.Hosts[2])
		crash := n.inject(serviceCrash, n.Hosts[1])
		time.Sleep(3 * time.Second)
		n.awaitSignOfLife(0)
		n.repair(crash)
		for standingOn(n.t, n.Hosts[2]).State != availability.Up {
			time.Sleep(100 * time.Millisecond)
		}
		served, off := time.Now(), n.inject(powerLoss, n.Hosts[0])
		time.Sleep(10500 * time.Millisecond)
		n.repair(off)
		time.Sleep(6 * time.Second)
		n.inject(powerLoss, n.Hosts[1])
		time.Sleep(12 * time.Second)
		if past := n.judgeHistory(); past.Incidents[0].End.Sub(served).Abs() > inexact {
			n.t.Errorf("clients were served from %v on:\n%s", served.UTC(), past.Text())
		}
	})
}

// Both hosts reboot in turn, and only one has a working service. Its last sign of life is seconds before its end.
func TestOutageMayBeginBeforeCrash(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		n.inject(serviceCrash, n.Hosts[1])
		n.awaitSignOfLife(0)
		time.Sleep(journal.AliveEvery - 6*time.Second)
		first := n.inject(powerLoss, n.Hosts[1])
		time.Sleep(10 * time.Second)
		n.repair(first)
		time.Sleep(4 * time.Second)
		second := n.inject(powerLoss, n.Hosts[0])
		time.Sleep(10 * time.Second)
		n.repair(second)
		time.Sleep(30 * time.Second)
		n.wantHistory("was down for up to")
	})
}

// The checks of both hosts fail, and their rooms lose each other meanwhile. That silence has kept no host from serving.
func TestFailedCheckCountsBeforeSilence(t *testing.T) {
	nightOfName(t, pairInRooms, func(n *night) {
		n.inject(serviceCrash, n.Hosts[1])
		time.Sleep(3 * time.Second)
		n.inject(serviceCrash, n.Hosts[0])
		time.Sleep(7 * time.Second)
		split := n.inject(uplinkLoss, n.Hosts[0])
		time.Sleep(26 * time.Second)
		n.repair(split)
		time.Sleep(4 * time.Second)
		n.inject(switchFault, n.Hosts[3])
		time.Sleep(10 * time.Second)
		wantWords(n.t, historyOn(n.t, n.Hosts[0], sim.Service, n.begin).Text(), "its health check failed, too", "!it did not respond")
	})
}

// A host that is cut off fails its check, and then meets the others again. It has not seen what they served meanwhile.
func TestReturningWitnessDatesNoOutage(t *testing.T) {
	nightOfName(t, quartet, func(n *night) {
		cut := n.inject(switchFault, n.Hosts[3])
		time.Sleep(16 * time.Second)
		for _, h := range n.Hosts[1:] {
			n.inject(serviceCrash, h)
		}
		time.Sleep(8 * time.Second)
		slowReturn := n.Net.Cut(sim.Partition([]netip.Addr{n.Hosts[0].Addr}, []netip.Addr{n.Hosts[3].Addr}))
		n.repair(cut)
		time.Sleep(4 * time.Second)
		slowReturn()
		time.Sleep(4 * time.Second)
		n.inject(switchFault, n.Hosts[0])
		time.Sleep(3 * time.Second)
		wantWords(n.t, historyOn(n.t, n.Hosts[3], sim.Service, n.begin).Text(), "had no response from server-04", "!was down")
	})
}

// The last host fails its check, is cut off, and recovers unheard. DNS has not had its address meanwhile.
func TestUnheardRecoverySplitsNoOutage(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		first := n.inject(serviceCrash, n.Hosts[0])
		time.Sleep(3 * time.Second)
		second := n.inject(serviceCrash, n.Hosts[1])
		time.Sleep(5 * time.Second)
		cut := n.inject(switchFault, n.Hosts[1])
		time.Sleep(6 * time.Second)
		n.repair(second)
		time.Sleep(17 * time.Second)
		n.repair(first)
		n.repair(cut)
		time.Sleep(20 * time.Second)
		n.wantHistory("1 outage", "!DNS still had")
	})
}

// One of two hosts is cut off during an outage, and the other one recovers. Without its journal, the length is no lower bound.
func TestOutageWithUndecidedCut(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		n.inject(serviceCrash, n.Hosts[0])
		crash := n.inject(serviceCrash, n.Hosts[1])
		time.Sleep(20 * time.Second)
		cut := n.inject(switchFault, n.Hosts[0])
		n.repair(crash)
		time.Sleep(20 * time.Second)
		n.repair(cut)
		time.Sleep(20 * time.Second)
		n.inject(cableLoss, n.Hosts[1])
		time.Sleep(2 * time.Second)
		wantWords(n.t, historyOn(n.t, n.Hosts[0], sim.Service, n.begin).Text(), "was down for about")
	})
}

// All hosts lose their power for less than the time between two signs of life. None has served until the first one was back.
func TestShortPowerFailureOfName(t *testing.T) {
	for first := range 3 {
		nightOfName(t, trio, func(n *night) {
			n.awaitSignOfLife(2)
			for _, h := range n.Hosts {
				h.Kill()
			}
			time.Sleep(7 * time.Second)
			n.Hosts[first].Start()
			time.Sleep(10 * time.Second)
			for _, h := range n.Hosts {
				if h != n.Hosts[first] {
					h.Start()
				}
			}
			time.Sleep(20 * time.Second)
			wantWords(n.t, historyOn(n.t, n.Hosts[0], sim.Service, n.begin).Text(), "1 outage", "lost their power")
		})
	}
}

// The end of a drain is the last sign of life of a host. It has served on while the other one was drained.
func TestUndrainIsLastSignOfLife(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		time.Sleep(6 * time.Second)
		n.repair(n.inject(hostDrain, n.Hosts[1]))
		time.Sleep(time.Second)
		drain := n.inject(hostDrain, n.Hosts[0])
		time.Sleep(4 * time.Second)
		off := n.inject(powerLoss, n.Hosts[1])
		time.Sleep(time.Second)
		n.repair(drain)
		n.repair(off)
		time.Sleep(15 * time.Second)
		n.wantHistory("perhaps an outage", "!was down")
	})
}

// A host that was cut off alone has found that nobody served. Later, the journal of the one that did is missing.
func TestIsolatedWitnessOfName(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		crash := n.inject(serviceCrash, n.Hosts[1])
		time.Sleep(25 * time.Second)
		cut := n.inject(cableLoss, n.Hosts[1])
		time.Sleep(12 * time.Second)
		n.repair(crash)
		time.Sleep(7 * time.Second)
		n.repair(cut)
		time.Sleep(3 * time.Second)
		n.inject(cableLoss, n.Hosts[0])
		time.Sleep(24 * time.Second)
		wantWords(n.t, historyOn(n.t, n.Hosts[2], sim.Service, n.begin).Text(), "perhaps an outage: see below", "!was down for", "!times, for")
	})
}
