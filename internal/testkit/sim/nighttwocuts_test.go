package sim_test

import (
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// In these stories, a second host goes while one is cut off. What a host has missed in its own cut proves nothing.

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

// Two of three voters lose their power. The last host cannot tell that from a cut, and says what follows in both cases.
func TestLastVoterSaysWhatToDo(t *testing.T) {
	tellNight(t, exclusiveSetup, func(n *night, active *sim.Host) {
		n.inject(powerLoss, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[2])
		time.Sleep(20 * time.Second)
		verdict := active.Core().Survey.Assess(n.t.Context()).Verdict()
		wantWords(n.t, verdict.Text, "is unknown", "no quorum on this side")
		wantWords(n.t, strings.Join(verdict.Explanation(), "\n"), "Cause: server-01 is isolated", "If they are off, boot them")
	})
}

// The second voter has just lost its power, and is not missed yet.
func TestLostQuorumIsNamedOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, exclusiveSetup, pairAndThird, false, 1)
		defer n.Stop()
		n.inject(serviceFreeze, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[0])
		time.Sleep(12 * time.Second)
		n.inject(powerLoss, n.Hosts[2])
		named := 0
		for range 12 {
			time.Sleep(time.Second)
			text := n.Hosts[1].Core().Survey.Assess(t.Context()).Verdict().Text
			named = max(named, strings.Count(text, "no quorum"))
		}
		if named != 1 {
			t.Errorf("a headline has the lost quorum %d times", named)
		}
	})
}
