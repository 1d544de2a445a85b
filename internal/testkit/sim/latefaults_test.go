package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// This file tests that what comes later than an outage is not dated back to its beginning.

// TestHostGoesDuringOutage: its absence prolongs the outage, and has not begun it.
func TestHostGoesDuringOutage(t *testing.T) {
	const byCheck = "is DOWN: the check of mysql-server fails on server-02"
	for name, end := range map[string]func(*sim.Host){"shut down": (*sim.Host).Shutdown, "turned off": (*sim.Host).Kill} {
		for older, want := range map[time.Duration]string{0: byCheck, time.Second: byCheck, time.Minute: "!is DOWN: "} {
			t.Run(fmt.Sprint(name, ", standbys fail earlier by ", older), func(t *testing.T) {
				oneActiveWith(t, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
					begin := time.Now()
					c.Hosts[1].Break()
					c.Hosts[2].Break()
					time.Sleep(older)
					c.Hosts[0].Break()
					time.Sleep(8 * time.Second)
					end(c.Hosts[0])
					time.Sleep(20 * time.Second)
					var texts []string
					for _, f := range c.Hosts[1].Core().Assess(t.Context()).All() {
						texts = append(texts, f.Text)
					}
					wantWords(t, texts[0], want)
					wantWords(t, strings.Join(texts[1:], "\n"), "!is DOWN", "server-01")
					if older > 0 { // otherwise it has released the service at once
						wantWords(t, historySince(t, c.Hosts[1], begin), "server-01 reported that it could not serve")
					}
					c.Hosts[1].Mend()
					return c.Hosts[1]
				})
			})
		}
	}
}
