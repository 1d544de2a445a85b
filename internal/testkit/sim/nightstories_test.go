package sim_test

import (
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// These stories have overlaps that TestRandomNight meets only rarely. Its client judges them, too.

// tellNight runs a story about a service with a client check. It begins just after a sign of life in the first host's journal.
func tellNight(t *testing.T, setup nightSetup, story func(n *night, active *sim.Host)) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, setup, trio, true, 1)
		defer n.Stop()
		started := n.Hosts[0].Journal()[0].Time
		time.Sleep(journal.AliveEvery - time.Since(started)%journal.AliveEvery)
		story(n, n.Hosts[0])
	})
}

func (n *night) wantHistory(words ...string) {
	n.t.Helper()
	wantWords(n.t, n.judgeHistory().Text(), words...)
}

func (n *night) wantHeadline(h *sim.Host, words ...string) {
	n.t.Helper()
	wantWords(n.t, h.Core().Survey.Assess(n.t.Context()).Verdict().Headline(time.Now()), words...)
}

// The host that looks has only facts from before the outage.
func TestOutdatedFactsOfLostHost(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.wantHeadline(n.Hosts[1], "works")
		n.inject(portRefuses, active)
		time.Sleep(5 * time.Second)
		n.inject(powerLoss, active)
		time.Sleep(time.Second)
		n.wantHeadline(n.Hosts[1], "is DOWN for")
	})
}

// Nobody takes over, and the host is back before gossip misses it.
func TestRebootDuringFreeze(t *testing.T) {
	tellNight(t, exclusiveSetup, func(n *night, active *sim.Host) {
		n.inject(serviceFreeze, n.Hosts[1])
		n.repair(n.inject(powerLoss, active))
		n.watch(20 * time.Second)
		n.wantHistory("1 outage", "lost power", "frozen")
	})
}

// A host that was cut off has missed the time in which another one served.
func TestReturningHostProlongsNoOutage(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(portDrops, active)
		n.watch(8 * time.Second)
		cut := n.inject(cableLoss, active)
		time.Sleep(10500 * time.Millisecond) // it does not know yet that it is isolated
		n.inject(badRelease, n.Hosts[1])
		time.Sleep(2500 * time.Millisecond)
		n.repair(cut)
		n.watch(8 * time.Second)
		n.wantHeadline(n.Hosts[2], "is DOWN for at least")
	})
}

// The only tester that is left finds the fault on the next host, too.
func TestFirewallAfterTakeover(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(portDrops, n.Hosts[1])
		n.inject(powerLoss, active)
		n.watch(20 * time.Second)
		n.wantHeadline(n.Hosts[2], "is DOWN for", "!at least")
	})
}

// The host that looks has last asked during a fault that is long over. That report does not stand for a host that falls silent.
func TestOldReportIsNoNews(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		fault := n.inject(badRelease, active)
		time.Sleep(5 * time.Second)
		n.wantHeadline(n.Hosts[2], "is DOWN")
		n.repair(fault)
		time.Sleep(10 * time.Second)
		n.inject(switchFault, active)
		n.wantHeadline(n.Hosts[2], "!DOWN", "not known")
	})
}

// A maintenance file moves the service. The check has found it working until then.
func TestMoveByFile(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		active.TakeOut()
		n.Within(10*time.Second, "the next host takes over", func() string { return n.Acts(n.Hosts[1]) })
		time.Sleep(time.Minute)
		wantWords(n.t, historyOn(n.t, n.Hosts[2], sim.Service, n.begin).Text(), "no outage", "a file takes the host out", "Uptime: 100 %")
		wantWords(n.t, whyText(n.t, n.Hosts[2]), "Remove that file", "!Repair the service")
	})
}

// The service has died, and on-activate does not start it. Only verify says why.
func TestOutageHasFailedVerify(t *testing.T) {
	withVerify := plainSetup
	withVerify.write = func(_ *testing.T, c *sim.Cluster) {
		c.OneActive()
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				d := &cfg.Duties[0]
				cfg.HealthChecks, d.OnActivate, d.OnInactivate, d.Verify = nil, config.Command{"start"}, config.Command{"stop"}, config.Command{"is-active"}
			})
		}
	}
	tellNight(t, withVerify, func(n *night, active *sim.Host) {
		crash := n.inject(serviceCrash, active)
		time.Sleep(time.Minute)
		n.repair(crash)
		time.Sleep(20 * time.Second)
		wantWords(n.t, historyOn(n.t, n.Hosts[2], sim.Service, n.begin).Text(), "1 outage", "keeps failing on server-01: exit status 3")
		if noted := slices.DeleteFunc(active.Journal(), func(e journal.Entry) bool { return e.Event != journal.VerifyFailed }); len(noted) != 1 {
			n.t.Errorf("the journal has %d entries of one series of failures", len(noted))
		}
	})
}

// The active host has just lost its power. Its last heartbeat is recent, and proves nothing.
func TestDeadHostIsNotHeard(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, pair, false, 1)
		defer n.Stop()
		n.inject(powerLoss, n.Hosts[0])
		time.Sleep(500 * time.Millisecond)
		wantWords(t, whyText(t, n.Hosts[1]), "server-01 does not respond", "!it is heard")
	})
}

// The check fails for as long as the freeze lasts. The line of the outage has both.
func TestShortHistoryNamesForgottenFreeze(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		freeze := n.inject(serviceFreeze, active)
		n.inject(serviceCrash, active)
		time.Sleep(20 * time.Second)
		n.repair(freeze)
		time.Sleep(10 * time.Second)
		wantWords(n.t, n.judgeHistory().Short(), "for most of the time, no failover to server-0", "it was frozen")
	})
}
