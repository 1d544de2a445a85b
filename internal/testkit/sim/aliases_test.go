package sim_test

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// TestManyAliases counts the steps of duties and the packets. Idle aliases cost neither, and a move
// costs a few steps for each alias.
func TestManyAliases(t *testing.T) {
	aliases := needs.Size(200, 200, 1000)
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 2)
		defer c.Stop()
		first, second := c.Hosts[0], c.Hosts[1]
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				alias := cfg.Aliases[0]
				cfg.Aliases, cfg.HealthChecks, cfg.ActivityChecks = nil, nil, nil
				for i := range aliases {
					alias.Name = fmt.Sprint("s", i)
					cfg.Aliases = append(cfg.Aliases, alias)
					cfg.Duties = append(cfg.Duties, config.Duty{
						Name: alias.Name, TakeoverAfter: 3 * time.Second, ActivateTimeout: 8 * time.Second, IgnoreNeighbours: true,
					})
				}
			})
		}
		has := func(h *sim.Host, want int) func() string {
			return func() string {
				n := 0
				for r := range h.View().Own().Records() {
					if r.Duty == catalog.DutyActive {
						n++
					}
				}
				if n != want {
					return fmt.Sprintf("%v is active for %d aliases", h.Addr, n)
				}
				return ""
			}
		}
		costs := func(what string, steps, packets int, f func()) {
			t.Helper()
			count := func() (int, int) {
				a, b := c.Net.Sent(first.Addr), c.Net.Sent(second.Addr)
				return first.Steps() + second.Steps(), int(a.Packets + b.Packets + a.Streams + b.Streams)
			}
			stepped, sent := count()
			f()
			s, p := count()
			t.Logf("%s: %d steps, %d packets and connections", what, s-stepped, p-sent)
			if s-stepped > steps || p-sent > packets {
				t.Errorf("%s: want at most %d steps and %d packets", what, steps, packets)
			}
		}

		costs("the start", 60*aliases, 10*aliases, func() {
			first.Start()
			second.Start()
			c.Within(5*time.Second, "the master has all", has(first, aliases))
			time.Sleep(15 * time.Second)
		})
		costs("an idle minute", 700, 750, func() { time.Sleep(time.Minute) })
		costs("a planned stop", 30*aliases, 5*aliases, func() {
			go first.Shutdown()
			c.Within(300*time.Millisecond, "the standby has all", has(second, aliases))
		})
		time.Sleep(5 * time.Second)
		first.Start()
		time.Sleep(20 * time.Second)
		second.Kill()
		c.Within(3400*time.Millisecond, "the standby has all after a death", has(first, aliases))
	})
}
