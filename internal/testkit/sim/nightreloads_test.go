package sim_test

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// In these stories, an operator changes the files during an outage.

func (n *night) reload(h *sim.Host) {
	if err := h.Reload(); err != nil {
		n.t.Fatal(err)
	}
}

func (n *night) restart(h *sim.Host) { n.repair(n.inject(daemonRestart, h)) }

// The service is repaired while its failing check is gone, so that check never passes. The outage stays in
// the history, and the former standby serves after a later failover.
func TestFailingCheckIsRemoved(t *testing.T) {
	edits := map[string]func(*config.Config){
		"check":   func(cfg *config.Config) { cfg.HealthChecks = nil },
		"service": withoutService,
	}
	for _, setup := range []nightSetup{plainSetup, nameSetup} {
		for removed, edit := range edits {
			for how, apply := range map[string]func(*night, *sim.Host){"reload": (*night).reload, "restart": (*night).restart} {
				t.Run(fmt.Sprintf("%s/%s/%s", setup.name, removed, how), func(t *testing.T) {
					bubble(t, func(t *testing.T) {
						n := newNight(t, setup, pair, false, 1)
						defer n.Stop()
						n.deploy(serviceCrash)
						n.watch(20 * time.Second)
						for i, fault := range n.lasting() {
							h := n.Hosts[i]
							before := *h.File()
							h.Edit(edit)
							apply(n, h)
							n.repair(fault)
							time.Sleep(time.Second)
							h.Edit(func(cfg *config.Config) { *cfg = before })
							n.reload(h)
						}
						time.Sleep(20 * time.Second)
						n.inject(hostDrain, n.Hosts[0])
						n.watch(20 * time.Second)
						n.wantHistory("1 outage", "was down for", "!Not resolved", "!Resolved at")
					})
				})
			}
		}
	}
}

// A check comes back, and fails from its first run on. Before its removal, it has failed, or recovered.
func TestRestoredCheckFails(t *testing.T) {
	for _, setup := range []nightSetup{plainSetup, nameSetup} {
		for _, recovers := range []bool{false, true} {
			t.Run(fmt.Sprint(setup.name, recovers), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					n := newNight(t, setup, pair, false, 1)
					defer n.Stop()
					h, checks := n.Hosts[0], n.Hosts[0].File().HealthChecks
					n.deploy(serviceCrash)
					n.watch(10 * time.Second)
					if recovers {
						h.Mend()
						n.watch(10 * time.Second)
					}
					h.Edit(func(cfg *config.Config) { cfg.HealthChecks = nil })
					n.reload(h)
					time.Sleep(2 * time.Second)
					h.Break()
					h.Edit(func(cfg *config.Config) { cfg.HealthChecks = checks })
					n.reload(h)
					time.Sleep(2 * time.Minute)
					wantWords(t, historyOn(t, h, sim.Service, n.begin).Text(), "Not resolved", "!the cause is not known")
				})
			})
		}
	}
}
