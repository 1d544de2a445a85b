package sim_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/failover"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

var fleetSize = flag.Int("nodes", 0, "how many hosts TestPowerReturns starts at once, if not as usual")

// sharedService is an alias with three candidates. The first one is its master.
type sharedService struct {
	name       string
	vip        netip.Addr
	candidates []*sim.Host
}

// fleet returns hosts of which some run services. Nothing runs yet.
func fleet(t *testing.T, hosts, services int) (*sim.Cluster, []sharedService) {
	c := sim.NewCluster(t, hosts)
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) { cfg.Aliases, cfg.HealthChecks, cfg.ActivityChecks = nil, nil, nil })
	}
	var all []sharedService
	for i := range services {
		s := sharedService{fmt.Sprintf("service-%02d", i+1), netip.AddrFrom4([4]byte{10, 0, 9, byte(i + 1)}), c.Hosts[3*i : 3*i+3]}
		for k, h := range s.candidates {
			h.Edit(func(cfg *config.Config) {
				cfg.Aliases = []config.Alias{{Name: s.name, TTL: 60, Weight: 100, Priority: []catalog.Priority{catalog.Master, catalog.Secondary, catalog.Backup}[k]}}
				cfg.HealthChecks = []config.HealthCheck{{Name: s.name, Command: config.Command{"check"},
					Rule: failover.HealthRule{Interval: time.Second, Timeout: time.Second, Rise: 2, Fall: 2, Confirm: 200 * time.Millisecond}}}
				cfg.Duties = []config.Duty{{Name: s.name, VIPs: []config.VIP{{Prefix: netip.PrefixFrom(s.vip, 16)}}, OnActivate: config.Command{"attach"}, OnInactivate: config.Command{"detach"},
					TakeoverAfter: 3 * time.Second, ActivateTimeout: 8 * time.Second, FollowDuty: true}}
			})
		}
		all = append(all, s)
	}
	return c, all
}

// isActiveOnce returns what is wrong, or "": one candidate must have the virtual IP, and all of them must see it as active.
func (s sharedService) isActiveOnce(c *sim.Cluster) string {
	holders := c.World.HoldersOf(s.vip)
	if len(holders) != 1 {
		return fmt.Sprintf("%s is at %v", s.name, holders)
	}
	for _, h := range s.candidates {
		if active, _ := h.View().Name(s.name).ActiveNode(); h.Running() && active != holders[0] {
			return fmt.Sprintf("%s is at %v, and %s sees %v as active", s.name, holders, h.Addr, active)
		}
	}
	return ""
}

// TestPowerReturns: a data centre gets its power back, and all hosts start together. Their CPUs are full: packets are
// late or get lost, and daemons stand still. Nobody acts alone, each service starts on one host only, and no log has a line
// that is not true.
func TestPowerReturns(t *testing.T) {
	size, services := cmp.Or(*fleetSize, needs.Size(20, 20, 36)), needs.Size(3, 3, 6)
	bubble(t, func(t *testing.T) {
		c, all := fleet(t, size, services)
		defer c.Stop()
		for _, s := range all {
			for _, h := range s.candidates {
				h.Start()
			}
		}
		allActive := func() string {
			for _, s := range all {
				if wrong := s.isActiveOnce(c); wrong != "" {
					return wrong
				}
			}
			return ""
		}
		c.Within(20*time.Second, "an earlier run", allActive)
		for i, s := range all { // different hosts were active before the power failed
			for _, h := range s.candidates[:i%3] {
				h.Break()
			}
		}
		time.Sleep(10 * time.Second)
		for _, s := range all {
			for _, h := range s.candidates {
				h.Kill()
				h.Mend()
			}
		}
		c.World.Reboot()
		time.Sleep(time.Minute)

		start := time.Now()
		c.Net.SetDelay(10*time.Millisecond, 400*time.Millisecond)
		c.Net.SetLoss(0.02)
		for _, h := range c.Hosts {
			h.Start()
		}
		rng := rand.New(rand.NewPCG(needs.Seed(t), 1))
		free := map[*sim.Host]time.Time{} // no host is silent for as long as takeover-after
		for range 3 * len(c.Hosts) {
			if h := c.Hosts[rng.IntN(len(c.Hosts))]; time.Now().After(free[h]) {
				pause := time.Second + time.Duration(rng.Int64N(int64(time.Second)))
				c.Net.Pause(h.Addr, pause)
				free[h] = time.Now().Add(pause + time.Second)
			}
			time.Sleep(200 * time.Millisecond)
		}
		c.Net.SetDelay(200*time.Microsecond, 500*time.Microsecond)
		c.Net.SetLoss(0)
		c.Within(10*time.Second, "each service is active on one host", allActive)
		c.Holds(20*time.Second, "and stays there", allActive)

		for _, s := range all {
			var hooks []string
			for _, m := range c.World.Moves() {
				if f := strings.Fields(m); f[2] == "active" && slices.ContainsFunc(s.candidates, func(h *sim.Host) bool { return h.Addr.String() == f[1] }) {
					hooks = append(hooks, m)
				}
			}
			none, several, moves := c.World.TimesOf(s.vip, start)
			t.Logf("%s had no active host for %v", s.name, none)
			if len(hooks) != 1 || several > 0 || moves != 1 {
				t.Errorf("%s: several hosts had the virtual IP for %v, it moved %d times, and on-activate ran %q", s.name, several, moves, hooks)
				for _, h := range s.candidates {
					t.Logf("%s:\n%s", h.Addr, h.Log(start))
				}
			}
		}
		for _, h := range c.Hosts {
			wantTrueLog(t, h.Addr.String(), h.Log(start))
		}
	})
}

// wantTrueLog checks the log of a host in a cluster in which all hosts live.
func wantTrueLog(t *testing.T, host, log string) {
	t.Helper()
	for line := range strings.Lines(log) {
		for _, untrue := range []string{"node lost", "acts alone", "acts without", "auth-key differs", "an initial node does not respond", "has not come back"} {
			if strings.Contains(line, untrue) {
				t.Errorf("%s: %s", host, line)
			}
		}
	}
}
