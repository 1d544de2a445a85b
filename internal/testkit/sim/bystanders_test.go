package sim_test

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// Both candidates lose their power, and other hosts run on. These notice that late or never, so they date nothing.
func TestPowerFailureBesideBystanders(t *testing.T) {
	for i, away := range []time.Duration{4 * time.Second, 8 * time.Second, 15 * time.Second, 30 * time.Second} {
		for seed := range sweep[uint64](5) {
			t.Run(fmt.Sprint(away, "/", seed), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					c := sim.NewSeededCluster(t, 4, seed+10*uint64(i))
					defer c.Stop()
					c.OneActive()
					c.Hosts[2].Edit(withoutService)
					c.Hosts[3].Edit(withoutService)
					c.Start()
					c.Within(20*time.Second, "the master is active", func() string { return c.Acts(c.Hosts[0]) })
					time.Sleep(20*time.Second + time.Duration(seed)*journal.AliveEvery/5)

					failed := time.Now()
					c.Hosts[0].Kill()
					c.Hosts[1].Kill()
					time.Sleep(away)
					c.Start()
					time.Sleep(20 * time.Second)

					past := historyOn(t, c.Hosts[2], sim.Service, failed.Add(-15*time.Second))
					wantWords(t, past.Text(), "1 outage", "lost power")
					for _, in := range past.Incidents {
						if early := failed.Sub(in.Begin); in.Out > 0 && (early < 0 || early > journal.AliveEvery) {
							t.Errorf("the outage begins %v before the power failure:\n%s", early, past.Text())
						}
					}
				})
			})
		}
	}
}
