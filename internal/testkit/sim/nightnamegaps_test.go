package sim_test

import (
	"net/netip"
	"testing"
	"time"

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
		if err := n.Hosts[0].Core().Hosts.DeleteNodes(n.t.Context(), []string{"server-03"}); err != nil {
			n.t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		n.wantHeadline(n.Hosts[0], "is DOWN")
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
			wantWords(n.t, historyOn(n.t, n.Hosts[0], sim.Service, n.begin).Text(), "down for", "lost power")
		})
	}
}
