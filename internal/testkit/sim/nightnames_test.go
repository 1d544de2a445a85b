package sim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/roster"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// This file has the nights of a name without an active host: DNS leads its clients to the best healthy one.

var nameSetup = nightSetup{"name", withoutActiveHost, []trouble{serviceCrash, serviceCrash, serviceCrash}, anyLayout}

func withoutActiveHost(_ *testing.T, c *sim.Cluster) {
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) { cfg.ActivityChecks = nil })
	}
}

// outcomeOfName is what a client gets that can ask the DNS of any host which is present. It is in
// doubt while those disagree, or still lead to a host that has failed although another one works.
func (n *night) outcomeOfName() outcome {
	works := func(h *sim.Host) bool { return h.Works() && !n.has(h, silences...) }
	isSpare := func(h *sim.Host) bool { return works(h) && (!n.has(h, hostDrain) || staysInName(h)) }
	mayBeServed, mayFail := slices.ContainsFunc(n.present(n.candidates), isSpare), false
	for _, resolver := range n.present(n.Hosts) {
		if !resolver.Running() {
			continue
		}
		answer := resolver.Points()
		mayFail = mayFail || answer == nil
		for _, h := range n.candidates {
			if slices.Contains(answer, h.Addr) {
				mayBeServed, mayFail = mayBeServed || works(h), mayFail || !works(h)
			}
		}
	}
	switch {
	case mayBeServed == mayFail:
		return clientInDoubt
	case mayFail:
		return clientFails
	}
	return clientServed
}

// staysInName reports whether a host offers the name, as it does after the drain of the last host.
func staysInName(h *sim.Host) bool {
	if !h.Running() {
		return false
	}
	own, _ := roster.ServiceOf(h.Core().View(), sim.Service, nil).Candidate(h.Addr)
	return own.Serves()
}

// silences take a host away from clients, too, and without a goodbye.
var silences = []trouble{powerLoss, cableLoss, switchFault, uplinkLoss}

// nightOfName runs a story of such a name.
func nightOfName(t *testing.T, size layout, story func(n *night)) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, nameSetup, size, false, 1)
		defer n.Stop()
		story(n)
	})
}

// The service of one host does not start at its boot, and later the other host fails. The history has both.
func TestNameLacksHostSinceBoot(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		off := n.inject(powerLoss, n.Hosts[0])
		n.inject(serviceCrash, n.Hosts[0])
		time.Sleep(30 * time.Second)
		n.repair(off)
		time.Sleep(30 * time.Second)
		crash := n.inject(serviceCrash, n.Hosts[1])
		n.watch(25 * time.Second)
		n.repair(crash)
		n.watch(5 * time.Second)
		n.wantHistory("Cause: the health check on server-02 failed", "no failover to server-01")
	})
}

// A drain leaves the last host in the name. So it is no reason of the outage that follows, and undrain would not end that.
func TestDrainOfLastHostIsNoReason(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		n.inject(serviceCrash, n.Hosts[1])
		n.watch(10 * time.Second)
		n.inject(hostDrain, n.Hosts[0])
		crash := n.inject(serviceCrash, n.Hosts[0])
		n.watch(10 * time.Second)
		said := strings.Join(n.Hosts[1].Core().Survey.Assess(n.t.Context()).Verdict().Explanation(), "\n")
		if strings.Contains(said, "drain") || !strings.Contains(said, "Cause: the check") {
			n.wrong("the status says:\n%s", said)
		}
		n.repair(crash)
		n.watch(10 * time.Second)
		if n.outcome() != clientServed {
			n.wrong("the drain keeps clients away")
		}
	})
}

// A stop takes the last working host out of the name at once, however soon it is back. A restart does not.
func TestShortStopOfLastHost(t *testing.T) {
	for absence, want := range map[trouble]string{daemonStop: "was down for 3", daemonRestart: "!was down"} {
		nightOfName(t, pair, func(n *night) {
			n.inject(serviceCrash, n.Hosts[1])
			n.watch(20 * time.Second)
			away := n.inject(absence, n.Hosts[0])
			time.Sleep(3 * time.Second)
			n.repair(away)
			n.watch(15 * time.Second)
			n.wantHistory(want)
		})
	}
}

// The drained host is no spare: without it, the failure of the other one is an outage, even if the drained host has recorded nothing.
func TestFailureBesideDrainedHostOfName(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		drain := n.inject(hostDrain, n.Hosts[1])
		n.watch(10 * time.Second)
		n.inject(daemonRestart, n.Hosts[1])
		crash := n.inject(serviceCrash, n.Hosts[0])
		time.Sleep(4 * time.Second)
		n.repair(crash)
		time.Sleep(time.Second)
		n.repair(n.lasting()[1])
		n.repair(drain)
		n.watch(15 * time.Second)
		n.wantHistory("1 outage", "the health check on server-01 failed", "drained")
	})
}

// A daemon that starts does not know for how long the one before it has served after the loss of the other host.
func TestNewDaemonDatesNoOutage(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		n.inject(powerLoss, n.Hosts[1])
		n.watch(15 * time.Second)
		n.inject(serviceCrash, n.Hosts[0])
		n.repair(n.inject(powerLoss, n.Hosts[0]))
		n.watch(10 * time.Second)
		n.wantHeadline(n.Hosts[2], "is DOWN for at least")
	})
}

// A host is cut off in an outage, just before another one recovers. It cannot know that the name is still down.
func TestCutOffHostOfNameMissesRecovery(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		n.deploy(serviceCrash)
		time.Sleep(20 * time.Second)
		n.inject(switchFault, n.Hosts[0])
		n.repair(n.lasting()[1])
		time.Sleep(9 * time.Second)
		n.judgeAlarm(n.Hosts[0])
	})
}

// One host dies, and the other one serves until its check fails. That check has begun the outage.
func TestNameFailsLongAfterLoss(t *testing.T) {
	needs.OnlySoak(t)
	nightOfName(t, pairAndThird, func(n *night) {
		off := n.inject(powerLoss, n.Hosts[0])
		n.watch(25 * time.Second)
		crash := n.inject(serviceCrash, n.Hosts[1])
		n.watch(12 * time.Second)
		for _, h := range n.Hosts[1:] {
			wantWords(n.t, diagnosis(n.t, h).Text(), "is DOWN: the check of", "stays down: server-01 is dead")
		}
		n.repair(crash)
		n.repair(off)
		n.watch(15 * time.Second)
		n.wantHistory("Cause: the health check on server-02 failed", "no failover to server-01", "lost power")
	})
}
