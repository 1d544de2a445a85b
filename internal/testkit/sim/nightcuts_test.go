package sim_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// These stories have cuts of which the journals may not tell on which side the client is.

// One of two hosts is cut off, and the standby takes over. Only a third host can tell which, and needs about 15 s for that.
func TestCutInPair(t *testing.T) {
	for name, c := range map[string]struct {
		layout
		cutOff int
		lasts  time.Duration
		want   string
	}{
		"the standby":                     {pair, 1, 25 * time.Second, "!was down"},
		"the active host":                 {pair, 0, 25 * time.Second, "did not hear it"},
		"the standby, shortly":            {pairAndThird, 1, 11 * time.Second, "!was down"},
		"the standby beside a third host": {pairAndThird, 1, 25 * time.Second, "no outage"},
		"the active one beside a third":   {pairAndThird, 0, 25 * time.Second, "1 outage"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				n := newNight(t, plainSetup, c.layout, true, 1)
				defer n.Stop()
				cut := n.inject(switchFault, n.Hosts[c.cutOff])
				n.watch(c.lasts)
				n.repair(cut)
				n.watch(20 * time.Second)
				n.wantHistory(c.want)
			})
		})
	}
}

// Two rooms with two hosts each lose each other, and both have witnesses. No journal says where the client is.
func TestSplitInHalves(t *testing.T) {
	for _, setup := range []nightSetup{plainSetup, exclusiveSetup} {
		for room := range 2 {
			bubble(t, func(t *testing.T) {
				n := newNight(t, setup, quartet, true, 1)
				defer n.Stop()
				cut := n.inject(uplinkLoss, n.Hosts[room])
				n.watch(25 * time.Second)
				n.repair(cut)
				n.watch(20 * time.Second)
				n.wantHistory("did not hear it")
			})
		}
	}
}

// A firewall drops all that comes to the active host, and its own check, too. Others can learn only the first.
func TestDeafHostFailsItsCheck(t *testing.T) {
	needs.OnlySoak(t)
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.Net.Block(func(from, to netip.Addr) bool { return to == active.Addr })
		time.Sleep(5 * time.Second)
		active.Break()
		time.Sleep(20 * time.Second)
		n.wantHeadline(n.Hosts[1], "DOWN")
		causes := n.Hosts[1].Core().Survey.Assess(n.t.Context()).Verdict().Explanation()
		wantWords(n.t, strings.Join(causes, "\n"), "to server-01 do not arrive")
	})
}

// The operator asks on a standby that is cut off, or that can only receive. No client has noticed anything.
func TestHistoryOnCutOffStandby(t *testing.T) {
	needs.OnlySoak(t)
	for _, size := range []layout{pairAndThird, quartet} {
		for _, mute := range []time.Duration{0, 15 * time.Second} {
			t.Run(fmt.Sprint(size, mute), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					n := newNight(t, plainSetup, size, true, 1)
					defer n.Stop()
					standby := n.Hosts[1]
					n.Net.Cut(func(from, to netip.Addr) bool { return from == standby.Addr && to != from })
					time.Sleep(mute) // until the others forget its MAC address
					n.inject(switchFault, standby)
					for _, wait := range []time.Duration{8 * time.Second, 2 * time.Minute} {
						time.Sleep(wait)
						wantWords(t, historyOn(t, standby, sim.Service, n.begin).Text(), "Without the journals", "!is down", "!degraded")
					}
				})
			})
		}
	}
}

// Another host has served during a split. When the broken one gets its clients back, its outage is not all that old.
func TestOutageReturnsAfterSplit(t *testing.T) {
	needs.OnlySoak(t)
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, quartet, true, 1)
		defer n.Stop()
		n.inject(badRelease, n.Hosts[0])
		n.watch(20 * time.Second)
		split := n.inject(uplinkLoss, n.Hosts[0])
		n.watch(12 * time.Second)
		n.repair(split)
		n.watch(15 * time.Second)
	})
}

// The same, but the broken host never sees the other one serve: only the number of its takeover tells of that.
func TestOutageReturnsAfterUnseenRival(t *testing.T) {
	needs.OnlySoak(t)
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, quartet, true, 1)
		defer n.Stop()
		n.inject(badRelease, n.Hosts[0])
		time.Sleep(20 * time.Second)
		n.inject(uplinkLoss, n.Hosts[0])
		time.Sleep(30 * time.Second)
		n.inject(daemonStop, n.Hosts[3])
		n.inject(daemonStop, n.Hosts[1])
		for _, fault := range n.lasting()[1:] {
			n.repair(fault)
		}
		time.Sleep(5 * time.Second)
		n.watch(10 * time.Second)
	})
}

// A host without its cable has had an outage all the time. The next host has served for some seconds of it.
func TestShortServiceEndsOutageOfCutOffHost(t *testing.T) {
	needs.OnlySoak(t)
	for untilCrash := 8 * time.Second; untilCrash < 9*time.Second; untilCrash += 250 * time.Millisecond {
		bubble(t, func(t *testing.T) {
			n := newNight(t, unitsSetup, pairAndThird, true, 1)
			defer n.Stop()
			cut := n.inject(cableLoss, n.Hosts[0])
			n.watch(untilCrash)
			n.deploy(unitCrash)
			n.watch(6500 * time.Millisecond)
			n.repair(cut)
			n.watch(10 * time.Second)
			n.wantHeadline(n.Hosts[2], "is DOWN for")
		})
	}
}

// The former host is back from a cut, and gets the service again. A host that has not met it yet calls nothing down.
func TestBystanderMeetsReturningHostLate(t *testing.T) {
	needs.OnlySoak(t)
	for seed := range uint64(3) {
		bubble(t, func(t *testing.T) {
			n := newNight(t, plainSetup, pairInRooms, false, seed)
			defer n.Stop()
			cut := n.inject(switchFault, n.Hosts[0])
			time.Sleep(33 * time.Second)
			n.repair(cut)
			for range 10 {
				time.Sleep(time.Second / 2)
				for _, bystander := range n.Hosts[2:] {
					if standingOn(t, bystander).State == availability.Down {
						n.wrong("%s calls it down, and the client %s", nameOf(bystander), n.outcome())
					}
				}
			}
		})
	}
}

// A host reboots, and wins the service back at a cut much later. That says nothing about the first outage.
func TestLaterCutChangesNoOutage(t *testing.T) {
	needs.OnlySoak(t)
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, pair, true, 1)
		defer n.Stop()
		off := n.inject(powerLoss, n.Hosts[0])
		time.Sleep(30 * time.Second)
		n.repair(off)
		time.Sleep(11 * time.Minute)
		cut := n.inject(switchFault, n.Hosts[0])
		time.Sleep(8 * time.Second)
		n.repair(cut)
		time.Sleep(time.Minute)
		n.inject(daemonStop, n.Hosts[0])
		time.Sleep(5 * time.Second)
		n.wantHistory("was down for 3", "Cause: server-01 lost its power")
	})
}

// The active host is back before another one takes over. A cut is an outage then, and a firewall against gossip is none.
func TestOnlyDeafHostIsDown(t *testing.T) {
	for name, c := range map[string]struct {
		trouble
		isFrozen bool
		lasts    time.Duration
		want     []string
	}{
		"a cut in a freeze": {switchFault, true, 30 * time.Second, []string{"1 outage", "the daemon on server-01 ran on"}},
		"a short firewall":  {gossipBlock, false, 2200 * time.Millisecond, []string{"!was down"}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				n := newNight(t, plainSetup, trio, false, 1)
				defer n.Stop()
				if c.isFrozen {
					n.inject(serviceFreeze, n.Hosts[0])
				}
				fault := n.inject(c.trouble, n.Hosts[0])
				time.Sleep(c.lasts)
				n.repair(fault)
				time.Sleep(20 * time.Second)
				n.wantHistory(c.want...)
			})
		})
	}
}
