package sim_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/report/control"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// In these stories, a host is away with what it knows when the operator asks.

// The two hosts without the service are cut off, and one of them is asked.
func TestOnlyBystandersAreCutOff(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, pairInRooms, false, 1)
		defer n.Stop()
		isBystander := func(a netip.Addr) bool { return a == n.Hosts[2].Addr || a == n.Hosts[3].Addr }
		n.Net.Cut(func(from, to netip.Addr) bool { return isBystander(from) != isBystander(to) })
		time.Sleep(time.Minute)
		wantWords(t, historyOn(t, n.Hosts[2], sim.Service, n.begin).Text(), "Without the journals of server-01, server-02", "!is down")
	})
}

// Only a takeover shows whether the data of a drained replica are enough.
func TestUndrainPromisesNoData(t *testing.T) {
	tellNight(t, databaseSetup, func(n *night, active *sim.Host) {
		n.inject(hostDrain, n.Hosts[1])
		n.inject(hostDrain, n.Hosts[2])
		n.inject(powerLoss, active)
		time.Sleep(20 * time.Second)
		advice := n.Hosts[1].Core().Survey.Assess(n.t.Context()).Verdict().Explanation()
		wantWords(n.t, strings.Join(advice, "\n"), "wait for the data of a failed host, it can end the outage")
	})
}

// A host is moved free, and then shut down with the journal that has the command. That stop is no outage.
func TestShutdownAfterMove(t *testing.T) {
	for _, setup := range []nightSetup{plainSetup, unitsSetup, databaseSetup} {
		t.Run(setup.name, func(t *testing.T) {
			tellNight(t, setup, func(n *night, active *sim.Host) {
				n.order(active, control.Order{Action: "move", Alias: sim.Service, To: "server-02"})
				n.watch(5 * time.Second)
				n.inject(daemonStop, active)
				n.watch(5 * time.Second)
				n.wantHistory("!is down", "!Cause: the daemon on server-01 was stopped")
			})
		})
	}
}

// Only the single tester knows that clients have failed before the power did.
func TestDegradedPairLosesActiveHost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, pair, true, 1)
		defer n.Stop()
		n.inject(serviceFreeze, n.Hosts[1])
		n.inject(portRefuses, n.Hosts[0])
		n.watch(15 * time.Second)
		n.inject(powerLoss, n.Hosts[0])
		n.watch(25 * time.Second)
		n.wantHeadline(n.Hosts[1], "is DOWN for", "!up to")
	})
}

// A firewall has refused clients since before the standbys came back. Their first tests do not date that.
func TestFaultIsOlderThanItsTesters(t *testing.T) {
	needs.OnlySoak(t)
	for _, size := range []layout{pair, trio} {
		bubble(t, func(t *testing.T) {
			n := newNight(t, plainSetup, size, true, 1)
			defer n.Stop()
			for _, standby := range n.Hosts[1:] {
				n.inject(daemonStop, standby)
			}
			stops := n.lasting()
			time.Sleep(time.Minute)
			n.inject(portRefuses, n.Hosts[0])
			time.Sleep(time.Minute)
			for _, stop := range stops {
				n.repair(stop)
			}
			time.Sleep(30 * time.Second)
			n.wantHeadline(n.Hosts[1], "for at least")
			wantWords(t, n.historyOn(n.Hosts[1]), "mysql-server is down")
		})
	}
}

// The only host that can be tested returns with its firewall. That continues the outage.
func TestFirewallAfterOutage(t *testing.T) {
	needs.OnlySoak(t)
	for phase := time.Duration(0); phase < time.Second; phase += 100 * time.Millisecond {
		bubble(t, func(t *testing.T) {
			n := newNight(t, hooksSetup, pair, true, 1)
			defer n.Stop()
			freeze := n.inject(serviceFreeze, n.Hosts[0])
			n.inject(portDrops, n.Hosts[0])
			time.Sleep(15 * time.Second)
			stop := n.inject(daemonStop, n.Hosts[0])
			time.Sleep(time.Second)
			n.repair(stop)
			time.Sleep(20*time.Second + phase)
			n.repair(freeze)
			n.watch(6 * time.Second)
			n.wantHeadline(n.Hosts[1], "is DOWN for", "!at least")
		})
	}
}
