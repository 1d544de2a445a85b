package sim_test

import (
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// An outage of just over 2 s is in the history, wherever it falls between the tests, and even if a tester is lost as it begins.
func TestShortestOutageIsRecorded(t *testing.T) {
	needs.OnlySoak(t)
	for name, losesTester := range map[string]bool{"with all testers": false, "beside a lost tester": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				n := newNight(t, plainSetup, trio, true, 1)
				defer n.Stop()
				for range 30 {
					time.Sleep(12*time.Second + time.Duration(n.random.Int64N(int64(time.Second))))
					began := time.Now()
					if losesTester {
						n.inject(cableLoss, n.Hosts[2])
					}
					n.inject(portRefuses, n.Hosts[0])
					time.Sleep(2050 * time.Millisecond)
					for _, fault := range n.lasting() {
						n.repair(fault)
					}
					time.Sleep(repairShows)
					past := historyOn(t, n.Hosts[0], sim.Service, began)
					if !slices.ContainsFunc(past.Periods, func(p availability.Period) bool { return p.State.IsHarm() && p.To.After(began) }) {
						n.wrong("the history lacks that outage:\n%s", past.Text())
					}
				}
			})
		})
	}
}
