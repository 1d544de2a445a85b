package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// These stories have overlaps that TestRandomNight meets only rarely. Its client judges them, too.

// tellNight runs a story about a service with a client check. It begins just after a sign of life in the first host's journal.
func tellNight(t *testing.T, setup nightSetup, story func(n *night, active *sim.Host)) {
	synctest.Test(t, func(t *testing.T) {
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
	wantWords(n.t, h.Core().Assess(n.t.Context()).Verdict().Headline(time.Now()), words...)
}

// A change of the error is the last that the host has written.
func TestOutageIsLastEntry(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(portRefuses, active)
		time.Sleep(journal.AliveEvery)
		n.inject(portDrops, active)
		time.Sleep(journal.AliveEvery - time.Second)
		n.repair(n.inject(powerLoss, active))
		n.watch(10 * time.Second)
		n.wantHistory("1 outage", "connection refused", "lost power")
	})
}

// The next host takes over while the history waits for the journal of the dead one.
func TestHistoryDuringTakeover(t *testing.T) {
	for _, delay := range []time.Duration{time.Millisecond, 140 * time.Millisecond} {
		tellNight(t, plainSetup, func(n *night, active *sim.Host) {
			n.Net.SetDelay(delay, delay)
			refusal := n.inject(portRefuses, active)
			n.watch(15 * time.Second)
			n.repair(refusal)
			n.watch(10 * time.Second)
			n.inject(powerLoss, active)
			time.Sleep(2 * time.Second)
			n.wantHistory("was down for at least 1", "connection refused", "!no outage", "!is down")
		})
	}
}

// Gossip has not found the active host dead yet, and no other one has replaced it.
func TestOutageLastsBeforeHostCountsAsDead(t *testing.T) {
	for name, prevent := range map[string]func(*night){
		"frozen":     func(n *night) { n.inject(serviceFreeze, n.Hosts[1]) },
		"hooks fail": func(n *night) { n.deploy(hookFailure) },
	} {
		t.Run(name, func(t *testing.T) {
			tellNight(t, hooksSetup, func(n *night, active *sim.Host) {
				prevent(n)
				n.inject(portRefuses, active)
				n.watch(15 * time.Second)
				n.inject(powerLoss, active)
				n.watch(6 * time.Second)
				n.wantHistory("mysql-server is down", "connection refused", "!was down")
			})
		})
	}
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

// The host has recorded that the service is up, and not yet that the problem is over.
func TestNextOutageInheritsNoError(t *testing.T) {
	for _, loss := range []trouble{powerLoss, cableLoss} {
		tellNight(t, plainSetup, func(n *night, active *sim.Host) {
			release := n.inject(badRelease, active)
			n.watch(15 * time.Second)
			n.repair(release)
			time.Sleep(4 * time.Second)
			lost := n.inject(loss, active)
			n.watch(10 * time.Second)
			n.repair(lost)
			n.watch(10 * time.Second)
			n.wantHistory("2 outages", "!meanwhile")
		})
	}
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

// The check of the next host fails while its hook runs, so it never serves. Then its journal is lost.
func TestTakeoverOfUnhealthyHost(t *testing.T) {
	tellNight(t, hooksSetup, func(n *night, _ *sim.Host) {
		next := n.Hosts[1]
		time.Sleep(700 * time.Millisecond) // the next check is that of the active host
		n.deploy(serviceCrash)
		n.watch(15 * time.Second)
		if n.holder() != next {
			n.t.Fatal("the story needs a takeover")
		}
		n.inject(powerLoss, next)
		n.watch(15 * time.Second)
		n.wantHistory("1 outage")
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
func TestDegradedAfterTakeover(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(portDrops, n.Hosts[1])
		n.inject(powerLoss, active)
		n.watch(20 * time.Second)
		n.wantHeadline(n.Hosts[2], "is degraded for at least")
	})
}

// A tester returns while another one fails. The history blames it for no time in which it did not test.
func TestReturningTesterIsNotBlamed(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		away := n.inject(daemonStop, n.Hosts[2])
		n.inject(portRefuses, active)
		n.watch(10 * time.Second)
		n.repair(away)
		n.watch(10 * time.Second)
		if state := stateOn(n.t, active); state != availability.Down {
			n.t.Fatalf("with two testers, the service is %v", state)
		}
		n.inject(powerLoss, active)
		n.watch(15 * time.Second)
		n.wantHistory("server-02 cannot reach", "!server-03 cannot reach", "was down for at least")
	})
}

// Takeovers have failed during a short cut, long before the host dies.
func TestOldSilenceStaysShort(t *testing.T) {
	tellNight(t, hooksSetup, func(n *night, active *sim.Host) {
		n.deploy(hookFailure)
		cut := n.inject(switchFault, active)
		time.Sleep(6 * time.Second)
		n.repair(cut)
		time.Sleep(2 * time.Minute)
		n.inject(powerLoss, active)
		time.Sleep(6 * time.Second)
		n.wantHistory("2 outages")
	})
}

// The active host has recovered while no other daemon ran. Later, its journal does not arrive.
func TestRecoveryThatNobodySaw(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		n.inject(daemonStop, n.Hosts[2])
		n.inject(serviceCrash, n.Hosts[1])
		time.Sleep(10 * time.Second)
		crash := n.inject(serviceCrash, active)
		time.Sleep(10 * time.Second)
		away := n.inject(daemonStop, n.Hosts[1])
		n.repair(crash)
		time.Sleep(10 * time.Second)
		n.repair(away)
		time.Sleep(2 * time.Minute)
		defer n.Net.Cut(func(from, to netip.Addr) bool { return to == active.Addr && from != to })()
		wantWords(n.t, historyOn(n.t, n.Hosts[1], sim.Service, n.begin).Text(), "was down for at least 8.", "!is down")
	})
}

// The host that has ended an outage gets a fault of its own. Its next look for problems comes within 5 s.
func TestLaterFaultOfNextHostIsNoCause(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		freeze := n.inject(serviceFreeze, active)
		n.inject(daemonStop, active)
		time.Sleep(6 * time.Second)
		n.repair(freeze)
		time.Sleep(3 * time.Second)
		cut := n.inject(cableLoss, n.Hosts[1])
		time.Sleep(15 * time.Second)
		n.repair(cut)
		time.Sleep(15 * time.Second)
		n.wantHistory("2 outages", "!afterwards")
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

// The takeovers of two hosts wait for data, until the primary is back. The history also says why the drained host did not try.
func TestDrainBesideFailedTakeovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t, databaseSetup, quartet, true, 1)
		defer n.Stop()
		drain := n.inject(hostDrain, n.Hosts[0])
		time.Sleep(15 * time.Second)
		cut := n.inject(cableLoss, n.Hosts[1])
		time.Sleep(2 * time.Second)
		n.inject(serverHang, n.Hosts[2])
		time.Sleep(13 * time.Second)
		n.repair(drain)
		time.Sleep(4 * time.Second)
		n.repair(cut)
		time.Sleep(20 * time.Second)
		n.wantHistory("no failover to server-01 for", "it was drained")
	})
}

// All hosts fail, and the one that recovers is lost later with the record of its wait. The third one still has its reason.
func TestLongOutageNamesEachHost(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, _ *sim.Host) {
		crash := n.inject(serviceCrash, n.Hosts[1])
		n.inject(serviceCrash, n.Hosts[2])
		time.Sleep(5 * time.Second)
		n.inject(serviceCrash, n.Hosts[0])
		time.Sleep(20 * time.Second)
		n.repair(crash)
		time.Sleep(15 * time.Second)
		n.inject(serviceFreeze, n.Hosts[0])
		n.inject(daemonStop, n.Hosts[1])
		n.wantHistory("no failover to server-03 for")
	})
}

// A maintenance file moves the service. The check has found it working until then.
func TestMoveByFile(t *testing.T) {
	tellNight(t, plainSetup, func(n *night, active *sim.Host) {
		active.TakeOut()
		n.Within(10*time.Second, "the next host takes over", func() string { return n.Acts(n.Hosts[1]) })
		time.Sleep(time.Minute)
		wantWords(n.t, historyOn(n.t, n.Hosts[2], sim.Service, n.begin).Text(), "no outage", "server-02 took over", "Uptime: 100 %")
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
		wantWords(n.t, historyOn(n.t, n.Hosts[2], sim.Service, n.begin).Text(), "1 outage", "meanwhile: verify failed on server-01: exit status 3")
		wantWords(n.t, whyText(n.t, n.Hosts[2]), "; verify failed on server-01: exit status 3. All outages")
		if noted := slices.DeleteFunc(active.Journal(), func(e journal.Entry) bool { return e.Event != journal.VerifyFailed }); len(noted) != 1 {
			n.t.Errorf("the journal has %d entries of one series of failures", len(noted))
		}
	})
}

// The active host has just lost its power. Its last heartbeat is recent, and proves nothing.
func TestDeadHostIsNotHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
		wantWords(n.t, n.judgeHistory().Short(), "for most of the time, no failover to server-02", "it was frozen")
	})
}
