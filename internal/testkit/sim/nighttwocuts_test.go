package sim_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// In these stories, a second host goes while one is cut off. What a host has missed in its own cut proves nothing.

// Both hosts that have missed the active one were cut off, and the fourth is stopped. The client has lost nothing.
func TestOnlyCutOffHostsMissActiveOne(t *testing.T) {
	for _, cut := range []trouble{switchFault, cableLoss} {
		synctest.Test(t, func(t *testing.T) {
			n := newNight(t, plainSetup, quartet, false, 1)
			defer n.Stop()
			first, second := n.inject(switchFault, n.Hosts[1]), n.inject(cut, n.Hosts[2])
			time.Sleep(2200 * time.Millisecond)
			stop := n.inject(daemonStop, n.Hosts[3])
			time.Sleep(7 * time.Second)
			n.repair(stop)
			n.repair(second)
			time.Sleep(5 * time.Second)
			n.repair(first)
			time.Sleep(20 * time.Second)
			n.wantHistory("!mysql-server was down")
		})
	}
}

// The host that took over last loses power, its successor yields to the one that returns from its cut, and gossip has not found the loss yet.
func TestOldActiveHostOutlivesItsSuccessor(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, first *sim.Host) {
		cut := n.inject(switchFault, first)
		n.watch(20 * time.Second)
		n.inject(powerLoss, n.Hosts[1])
		n.watch(5 * time.Second)
		n.repair(cut)
		n.watch(3 * time.Second)
		n.wantHeadline(n.Hosts[2], "!DOWN")
	})
}

// The standbys get no packet, and the active host is really off.
func TestPowerLossBesideCutOffStandbys(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		first, second := n.inject(switchFault, n.Hosts[1]), n.inject(switchFault, n.Hosts[2])
		n.inject(powerLoss, active)
		time.Sleep(40 * time.Second)
		n.repair(first)
		n.repair(second)
		time.Sleep(15 * time.Second)
		n.wantHistory("server-01 was silent", "!no client noticed")
	})
}

// The first host is back, and its successors yield to it, one at once and one after its own cut.
func TestHostReturnsWhileItsWitnessIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, plainSetup, quartet, false, 1)
		defer n.Stop()
		first := n.inject(switchFault, n.Hosts[0])
		time.Sleep(5 * time.Second)
		second := n.inject(cableLoss, n.Hosts[1])
		time.Sleep(2 * gossipMisses) // the first host would yield to a second one that others still take for alive
		n.repair(first)
		time.Sleep(15 * time.Second)
		n.repair(second)
		time.Sleep(15 * time.Second)
		n.wantHistory("2 outages")
	})
}

// A standby takes over after a long cut. Its last heartbeat of the active host is from before that cut.
func TestReturningStandbyDatesNoLostLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, exclusiveSetup, trio, false, 1)
		defer n.Stop()
		first := n.inject(cableLoss, n.Hosts[1])
		n.inject(hostDrain, n.Hosts[2])
		time.Sleep(12 * time.Second)
		second := n.inject(switchFault, n.Hosts[0])
		time.Sleep(9 * time.Second)
		n.repair(first)
		time.Sleep(20 * time.Second)
		n.repair(second)
		time.Sleep(15 * time.Second)
		n.wantHistory("1 outage")
	})
}

// Two standbys are cut off and take over, and one of them is stopped. The client stays with the first host.
func TestCutOffStandbyIsStopped(t *testing.T) {
	for _, stopped := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			n := newNight(t, plainSetup, layout{hosts: 4, candidates: 3}, false, 1)
			defer n.Stop()
			first := n.inject(switchFault, n.Hosts[1])
			time.Sleep(time.Second)
			second := n.inject(switchFault, n.Hosts[2])
			time.Sleep(8 * time.Second)
			stop := n.inject(daemonStop, n.Hosts[stopped])
			time.Sleep(12 * time.Second)
			n.repair(first)
			n.repair(second)
			n.repair(stop)
			time.Sleep(20 * time.Second)
			n.wantHistory("!mysql-server was down")
		})
	}
}

// Two of three voters lose their power. The last host cannot tell that from a cut, and says what follows in both cases.
func TestLastVoterSaysWhatToDo(t *testing.T) {
	tellNight(t, exclusiveSetup, func(n *night, active *sim.Host) {
		n.inject(powerLoss, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[2])
		time.Sleep(20 * time.Second)
		verdict := active.Core().Assess(n.t.Context()).Verdict()
		wantWords(n.t, verdict.Text, "is unknown", "no quorum on this side")
		wantWords(n.t, strings.Join(verdict.Explanation(), "\n"), "Cause: server-01 is isolated", "If they are off, boot them")
	})
}

// The second voter has just lost its power, and is not missed yet.
func TestLostQuorumIsNamedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, exclusiveSetup, pairAndThird, false, 1)
		defer n.Stop()
		n.inject(serviceFreeze, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[0])
		time.Sleep(12 * time.Second)
		n.inject(powerLoss, n.Hosts[2])
		named := 0
		for range 12 {
			time.Sleep(time.Second)
			text := n.Hosts[1].Core().Assess(t.Context()).Verdict().Text
			named = max(named, strings.Count(text, "no quorum"))
		}
		if named != 1 {
			t.Errorf("a headline has the lost quorum %d times", named)
		}
	})
}

// Two hosts lose their power in turn. Only the third one knows that, and its journal is missing.
func TestCrashesInTurnWithoutTheWitness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, plainSetup, pairAndThird, false, 1)
		defer n.Stop()
		n.inject(serviceFreeze, n.Hosts[1])
		n.awaitSignOfLife(0)
		time.Sleep(time.Second)
		first := n.inject(powerLoss, n.Hosts[0])
		n.awaitSignOfLife(2)
		third := n.inject(powerLoss, n.Hosts[2])
		n.repair(third)
		time.Sleep(20 * time.Second)
		n.repair(first)
		time.Sleep(10 * time.Second)
		n.inject(daemonStop, n.Hosts[1])
		time.Sleep(15 * time.Second)
		n.judgeHistory()
	})
}

// All links are down, and reloads take the service from its active host and bring it back. That host notes no end of its cut.
func TestServiceRemovedDuringCut(t *testing.T) {
	t.Run("for seconds", func(t *testing.T) { removeServiceDuringCut(t, plainSetup, 300*time.Millisecond, 3*time.Second) })
	t.Run("between two looks", func(t *testing.T) { removeServiceDuringCut(t, plainSetup, 300*time.Millisecond, 20*time.Millisecond) })
	t.Run("after the end of its lease", func(t *testing.T) { removeServiceDuringCut(t, exclusiveSetup, 8*time.Second, 3*time.Second) })
}

func removeServiceDuringCut(t *testing.T, setup nightSetup, after, absence time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, setup, quartet, false, 1)
		defer n.Stop()
		var cables []*nightFault
		for _, h := range n.Hosts {
			cables = append(cables, n.inject(cableLoss, h))
		}
		active, file := n.Hosts[0], *n.Hosts[0].File()
		reload := func(edit func(*config.Config)) {
			active.Edit(edit)
			if err := active.Reload(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(after)
		reload(func(c *config.Config) { c.Aliases, c.HealthChecks, c.Duties = nil, nil, nil })
		time.Sleep(absence)
		reload(func(c *config.Config) { *c = file })
		time.Sleep(21 * time.Second)
		for _, cable := range cables {
			n.repair(cable)
		}
		time.Sleep(20 * time.Second)
		n.wantHistory("1 outage", "was down for", "the network link of eth0 is down", "!unknown")
	})
}

// The host that has taken over loses its power, too, and the journal of the third one is missing.
func TestSuccessorCrashesSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, plainSetup, trio, false, 1)
		defer n.Stop()
		n.awaitSignOfLife(0)
		time.Sleep(time.Second)
		first := n.inject(powerLoss, n.Hosts[0])
		time.Sleep(6 * time.Second)
		second := n.inject(powerLoss, n.Hosts[1])
		time.Sleep(20 * time.Second)
		n.repair(first)
		n.repair(second)
		time.Sleep(10 * time.Second)
		n.inject(daemonStop, n.Hosts[2])
		time.Sleep(15 * time.Second)
		n.wantHistory("the daemon on server-01 hung or was killed", "!lost their power")
	})
}
