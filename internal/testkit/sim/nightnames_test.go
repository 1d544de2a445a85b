package sim_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/why"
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
	hasSpare := slices.ContainsFunc(n.present(n.candidates), func(h *sim.Host) bool { return works(h) && !n.has(h, hostDrain) })
	mayBeServed, mayFail := hasSpare, false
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

// isUnseenByGossip reports whether a time is in a silence that gossip may not have found yet: the hosts of a name have
// no heartbeats. If it has gone on, the history has to have a doubt about it.
func (n *night) isUnseenByGossip(at time.Time, past why.History) bool {
	return n.isOfName && slices.ContainsFunc(n.faults, func(f *nightFault) bool {
		isHit := func(h *sim.Host) bool { return n.hits(f, h) }
		end := cmp.Or(f.to, past.Until)
		doubts := func(in why.Incident) bool {
			return in.Unsure && in.Begin.Before(end) && cmp.Or(in.End, past.Until).After(f.from)
		}
		isSilence := slices.Contains(silences, f.trouble) && slices.ContainsFunc(n.candidates, isHit)
		isEarly := !at.Before(f.from) && at.Before(end) && at.Sub(f.from) < gossipMisses
		return isSilence && isEarly && (end.Sub(f.from) < gossipMisses || slices.ContainsFunc(past.Incidents, doubts))
	})
}

// gossipMisses is how long gossip needs at most to find a host dead: its turn for a probe, and gossip-node-lifetime.
const gossipMisses = 15 * time.Second

// silences take a host away from clients, too, and without a goodbye.
var silences = []trouble{powerLoss, cableLoss, switchFault, uplinkLoss}

// nightOfName runs a story of such a name.
func nightOfName(t *testing.T, size layout, story func(n *night)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, nameSetup, size, false, 1)
		defer n.Stop()
		story(n)
	})
}

// The last working host is cut off. Its journal has no fault, and takes nothing from the outage.
func TestLastHostOfNameIsCutOff(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		n.inject(serviceCrash, n.Hosts[1])
		n.watch(10 * time.Second)
		cut := n.inject(switchFault, n.Hosts[0])
		n.watch(30 * time.Second)
		n.repair(cut)
		n.watch(20 * time.Second)
		n.wantHistory("was down for at least", "DNS still had the address of server-01")
	})
}

// One host dies, and the other one fails before gossip has noticed that. The outage is not older than the second fault.
func TestNameFailsSoonAfterLoss(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		n.inject(powerLoss, n.Hosts[1])
		n.watch(8 * time.Second)
		n.inject(serviceCrash, n.Hosts[0])
		n.watch(20 * time.Second)
		n.wantHistory("is down")
	})
}

// The hosts stop in turn, and only the first one is back. It does not know for how long the other one has served.
func TestOnlyStoppedHostOfNameKnows(t *testing.T) {
	nightOfName(t, pair, func(n *night) {
		first := n.inject(daemonStop, n.Hosts[1])
		time.Sleep(25 * time.Second)
		n.inject(daemonStop, n.Hosts[0])
		time.Sleep(20 * time.Second)
		n.repair(first)
		n.watch(15 * time.Second)
		n.wantHistory("was down for up to", "whether server-01 served")
	})
}

// A host is repaired, and cut off before its check has passed twice. It records a recovery, but clients still fail.
func TestHostOfNameRecoversBehindCut(t *testing.T) {
	for outage := 4 * time.Second; outage < 8*time.Second; outage += 300 * time.Millisecond { // gossip probes in turn
		nightOfName(t, trio, func(n *night) {
			n.deploy(serviceCrash)
			n.watch(outage)
			n.repair(n.lasting()[0])
			time.Sleep(time.Second)
			n.inject(switchFault, n.Hosts[0])
			for _, fault := range n.lasting() {
				n.watch(7 * time.Second)
				n.repair(fault)
			}
			n.watch(20 * time.Second)
			n.judgeHistory()
		})
	}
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
		said := strings.Join(n.Hosts[1].Core().Assess(n.t.Context()).Verdict().Explanation(), "\n")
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

// TestRandomNightOfName is [TestRandomNight] for such a name.
func TestRandomNightOfName(t *testing.T) {
	needs.Long(t)
	randomStories(t, needs.Size(3, 3, 60), func(t *testing.T, seed uint64) {
		n := newNight(t, nameSetup, anyLayout[seed%uint64(len(anyLayout))], false, seed)
		defer n.Stop()
		n.pass()
	})
}
