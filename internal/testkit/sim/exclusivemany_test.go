package sim_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// phase is a part of the story of TestExclusiveTraffic.
type phase struct {
	name string
	// perAlias is how many packets all hosts together may send in a second for each further alias. With a message for each
	// lease, an idle cluster sends 17.
	perAlias float64
	play     func(c *leased)
}

// written is perAlias while the voters write each lease every 0.6 s. A write for each lease takes six packets, so ten in a second.
// Batches take 0.1 to 0.8: how many leases share one depends on the order in which their goroutines run.
const written = 2.5

var phases = []phase{
	{"idle", 0.02, func(c *leased) { c.stay(c.Hosts[0], 3*time.Second) }},
	{"takeover", written, func(c *leased) {
		c.Hosts[0].Kill()
		c.move(c.Hosts[1], 4*time.Second)
	}},
	{"renewals by the arbiter", written, func(c *leased) { c.stay(c.Hosts[1], 3*time.Second) }},
	{"slow voters", written, func(c *leased) {
		c.Net.SetDelay(60*time.Millisecond, 60*time.Millisecond)
		c.stay(c.Hosts[1], 3*time.Second)
		c.Net.SetDelay(200*time.Microsecond, 500*time.Microsecond)
	}},
	{"the voters fall silent", written, func(c *leased) {
		c.Hosts[2].Kill()
		time.Sleep(5 * time.Second)
	}},
	{"silent voters", 0.05, func(c *leased) { c.stay(nil, 3*time.Second) }},
	{"they return", 2 * written, func(c *leased) {
		c.Hosts[2].Start()
		c.Within(10*time.Second, "all aliases are active", func() string {
			if n := c.active(c.Hosts[1]) + c.active(c.Hosts[2]); n != len(c.names) {
				return fmt.Sprint(n, " are")
			}
			return ""
		})
	}},
}

// TestExclusiveTraffic counts the packets of three hosts with few and with many exclusive aliases. An idle cluster sends as many for
// both, and so does one whose voters are silent. What has to be written shares packets, and slow voters do not get more.
func TestExclusiveTraffic(t *testing.T) {
	needs.OnlySoak(t)
	const few, many = 5, 500
	base, rates := traffic(t, few), traffic(t, many)
	for i, p := range phases[:min(len(base), len(rates))] {
		t.Logf("%s: %.0f packets a second with %d aliases, %.0f with %d", p.name, base[i], few, rates[i], many)
		if each := (rates[i] - base[i]) / float64(many-few); each > p.perAlias {
			t.Errorf("%s: each alias costs %.2f packets a second, more than %v", p.name, each, p.perAlias)
		}
	}
}

// traffic returns the packets in a second of each phase.
func traffic(t *testing.T, aliases int) (rates []float64) {
	bubble(t, func(t *testing.T) {
		c := newLeased(t, aliases)
		defer c.Stop()
		c.move(c.Hosts[0], 10*time.Second)
		time.Sleep(3 * time.Second)
		for _, p := range phases {
			before, start := c.packets(), time.Now()
			p.play(c)
			rates = append(rates, float64(c.packets()-before)/time.Since(start).Seconds())
		}
	})
	return rates
}

// leased is a running cluster with many exclusive aliases.
type leased struct {
	*sim.Cluster
	t     *testing.T
	names []string
}

func newLeased(t *testing.T, aliases int) *leased {
	c := &leased{Cluster: sim.NewCluster(t, 3), t: t}
	for i := range aliases {
		c.names = append(c.names, fmt.Sprint("service-", i))
	}
	c.OneActive()
	c.Exclusive()
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) {
			cfg.Duties[0].IgnoreNeighbours = true // the simulated ones know a single alias
			for _, name := range c.names {
				alias, duty := cfg.Aliases[0], cfg.Duties[0]
				alias.Name, duty.Name, duty.VIPs = name, name, nil
				cfg.Aliases, cfg.Duties = append(cfg.Aliases, alias), append(cfg.Duties, duty)
			}
		})
		h.Start()
	}
	return c
}

func (c *leased) packets() (n int64) {
	for _, h := range c.Hosts {
		n += c.Net.Sent(h.Addr).Packets
	}
	return n
}

// active returns for how many aliases a host is active. The test fails if another one is, too.
func (c *leased) active(h *sim.Host) (n int) {
	acts := func(h *sim.Host, name string) bool {
		if !h.Running() || h.View().Name(name) == nil {
			return false
		}
		for _, e := range h.View().Name(name).Entries() {
			if e.Owner == h.Addr && e.Duty == catalog.DutyActive {
				return true
			}
		}
		return false
	}
	synctest.Wait()
	for _, name := range c.names {
		if !acts(h, name) {
			continue
		}
		n++
		for _, other := range c.Hosts {
			if other != h && acts(other, name) {
				c.t.Fatalf("%s is active on %s and %s", name, h.Addr, other.Addr)
			}
		}
	}
	return n
}

// holds returns what is wrong unless a host is active for all aliases; nil: no host is active for any.
func (c *leased) holds(want *sim.Host) string {
	for _, h := range c.Hosts {
		if n := c.active(h); h == want && n < len(c.names) || h != want && n > 0 {
			return fmt.Sprintf("%s is active for %d", h.Addr, n)
		}
	}
	return ""
}

func (c *leased) move(to *sim.Host, limit time.Duration) {
	c.Within(limit, "all aliases move", func() string { return c.holds(to) })
}

func (c *leased) stay(on *sim.Host, d time.Duration) {
	c.Holds(d, "no alias moves", func() string { return c.holds(on) })
}
