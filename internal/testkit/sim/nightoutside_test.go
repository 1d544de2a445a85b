package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// This file asks the hosts that run, and have lost the others. An operator does not know that when logging in.

// judgeCutOffHosts judges those that a fault of the night keeps away.
func (n *night) judgeCutOffHosts() {
	for _, h := range n.Hosts {
		if h.Running() && n.has(h, absences...) {
			n.judgeAlarm(h)
			n.judgeAgreement(h)
		}
	}
}

// judgeAlarm lets no host that has lost several others at once call a service down while those serve it.
func (n *night) judgeAlarm(h *sim.Host) {
	isDown := standingOn(n.t, h).State == availability.Down
	isAlone := len(n.present(n.Hosts)) > 1 && !n.has(h, uplinkLoss)
	if isDown && isAlone && n.servedAlways(time.Now().Add(-faultShows), time.Now()) {
		n.wrong("%s is cut off, and calls the service down", nameOf(h))
	}
}

// The active host is cut off, and asked before gossip finds the voter dead of which it has no heartbeats.
func TestCutOffHostMissesVoter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNight(t, exclusiveSetup, pairAndThird, false, 1)
		defer n.Stop()
		n.inject(switchFault, n.Hosts[0])
		time.Sleep(7 * time.Second)
		if state := standingOn(t, n.Hosts[0]).State; state != availability.Unknown || n.outcome() != clientServed {
			n.wrong("it says %v, and the client %s", state, n.outcome())
		}
	})
}

// judgeAgreement requires one answer of a host: while its status does not know the state, no other report has a lasting outage.
func (n *night) judgeAgreement(h *sim.Host) {
	if standingOn(n.t, h).State != availability.Unknown {
		return
	}
	past := historyOn(n.t, h, sim.Service, n.begin)
	now, err := h.Core().Past.Why(n.t.Context(), sim.Service)
	if err != nil {
		n.t.Fatal(err)
	}
	if standingOn(n.t, h).State != availability.Unknown {
		return
	}
	if slices.ContainsFunc(past.Periods, func(p availability.Period) bool { return p.State == availability.Down && p.To.IsZero() }) {
		n.wrong("%s does not know the state, and its history says:\n%s", nameOf(h), past.Text())
	}
	summary := strings.Join(now.Summary, " ")
	for _, claim := range []string{"active on no host", "No host serves", "counted as down"} {
		if strings.Contains(summary, claim) {
			n.wrong("%s does not know the state, and says: %s", nameOf(h), summary)
		}
	}
}

// Two hosts are stopped, and come back with a new key. The third one has heard only their goodbyes.
func TestHostIsLeftWithOldKey(t *testing.T) {
	for _, setup := range []nightSetup{plainSetup, exclusiveSetup} {
		for _, size := range []layout{trio, pairAndThird} {
			t.Run(fmt.Sprint(setup.name, size), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					n := newNight(t, setup, size, false, 1)
					defer n.Stop()
					changed, left := n.Hosts[:2], n.Hosts[2]
					for _, h := range changed {
						h.Shutdown()
						h.Edit(func(cfg *config.Config) { cfg.AuthKeys = []string{newKey} })
					}
					for _, h := range changed {
						h.Start()
					}
					time.Sleep(30 * time.Second)
					n.Within(time.Second, "the others serve", findsState(t, changed[0], availability.Up))
					n.Within(time.Second, "it cannot know that", findsState(t, left, availability.Unknown))
					n.judgeAgreement(left)
					isUnknown := func(e journal.Entry) bool {
						return e.Event == journal.State && e.Status == availability.Unknown.String() && e.Time.After(n.begin)
					}
					if size == trio && !slices.ContainsFunc(left.Journal(), isUnknown) {
						n.wrong("its journal lacks that state")
					}
				})
			})
		}
	}
}

// A host is cut off in the middle of an outage. It has seen the beginning, and its history keeps that.
func TestOutageBeforeIsolationStays(t *testing.T) {
	needs.OnlySoak(t)
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, trio, false, 1)
		defer n.Stop()
		n.deploy(serviceCrash)
		time.Sleep(2 * time.Minute)
		standby := n.inject(switchFault, n.Hosts[1]).host
		for _, pause := range []time.Duration{3 * time.Second, time.Minute} {
			time.Sleep(pause)
			n.judgeAgreement(standby)
			past := historyOn(t, standby, sim.Service, n.begin)
			if count, sum := availability.Total(past.Periods, availability.Down, time.Now()); count != 1 || sum < 100*time.Second || sum > 122*time.Second {
				n.wrong("its history:\n%s", past.Text())
			}
		}
	})
}

// Long after the loss of the active host, one missed reply of a third host is no sign of isolation.
func TestMissedReplyKeepsOutage(t *testing.T) {
	needs.OnlySoak(t)
	bubble(t, func(t *testing.T) {
		n := newNight(t, plainSetup, pairAndThird, false, 1)
		defer n.Stop()
		n.inject(serviceCrash, n.Hosts[1])
		n.inject(powerLoss, n.Hosts[0])
		time.Sleep(time.Minute)
		time.AfterFunc(1500*time.Millisecond, n.inject(switchFault, n.Hosts[2]).undo)
		n.Holds(10*time.Second, "down", findsState(t, n.Hosts[1], availability.Down))
	})
}

// A host without the service restarts while it is cut off. It must not deny that the cluster has such a service.
func TestNameOfUnmetHosts(t *testing.T) {
	nightOfName(t, pairAndThird, func(n *night) {
		third := n.Hosts[2]
		n.inject(switchFault, third)
		n.repair(n.inject(daemonStop, third))
		for range 4 {
			if _, err := third.Core().Past.Why(n.t.Context(), sim.Service); !strings.HasPrefix(fmt.Sprint(err), "this host knows no service") {
				n.wrong("it says: %v", err)
			}
			time.Sleep(10 * time.Second)
		}
	})
}
