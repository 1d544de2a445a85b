package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// In these stories, each site has its own virtual IP. The first host is the master, and all others are backups.

func inSites(t *testing.T, sites []string, edit func(*config.Config), story func(t *testing.T, c *sim.Cluster)) {
	t.Helper()
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, len(sites)).WithSites(30*time.Millisecond, sites...)
		if len(sites) > 4 {
			c.ManyCandidates()
		}
		c.OneActive()
		c.VIPForEachSite()
		c.Hosts[1].Edit(func(cfg *config.Config) { cfg.Aliases = c.Hosts[2].File().Aliases })
		for _, h := range c.Hosts {
			h.SetClientCheck(goodCheck)
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].MoveWhenUnreached = true })
			h.Edit(edit)
		}
		c.Start()
		defer c.Stop()
		time.Sleep(30 * time.Second)
		story(t, c)
	})
}

func asItIs(*config.Config) {}

// held returns "" if only these hosts have a virtual IP, each that of its site, and each DNS leads to the nearest of them.
func held(c *sim.Cluster, holders ...*sim.Host) func() string {
	return func() string {
		all := map[netip.Addr]bool{}
		for _, h := range holders {
			all[c.SiteVIP(h.File().Site)] = true
		}
		for _, h := range c.Hosts {
			site := h.File().Site
			vip := c.SiteVIP(site)
			if has := slices.Contains(c.World.HoldersOf(vip), h.Addr); has != slices.Contains(holders, h) {
				return fmt.Sprintf("%v has %v: %t", h.Addr, vip, has)
			}
			want := all
			if all[vip] {
				want = map[netip.Addr]bool{vip: true}
			}
			if h.Running() && fmt.Sprint(nearestAnswer(h)) != fmt.Sprint(want) {
				return fmt.Sprintf("DNS on %v leads to %v", h.Addr, nearestAnswer(h))
			}
		}
		return ""
	}
}

// nearestAnswer returns the addresses of the best priority that DNS on a host answers.
func nearestAnswer(h *sim.Host) map[netip.Addr]bool {
	byPriority := map[int]map[netip.Addr]bool{1: {}, 2: {}, 3: {}}
	for _, e := range balance.Nearest(h.File().Site, h.View().Name(sim.Service).Answers()) {
		if e.Active {
			byPriority[int(e.Priority)][e.Addr] = true
		}
	}
	for priority := 1; priority < 3; priority++ {
		if len(byPriority[priority]) > 0 {
			return byPriority[priority]
		}
	}
	return byPriority[3]
}

// obeys gives an order, which must not fail.
func obeys(t *testing.T, h *sim.Host, o control.Order) {
	t.Helper()
	steps, err := h.Core().Orders.Order(t.Context(), o)
	if err != nil || slices.ContainsFunc(steps, func(s control.Step) bool { return s.Failed }) {
		t.Fatalf("%+v on %s: %+v, %v", o, h.Addr, steps, err)
	}
}

// TestAddressOfEachSite: the name follows the service to another site, and standbys test the address that it has there.
func TestAddressOfEachSite(t *testing.T) {
	inSites(t, []string{"fra", "ams", "ams"}, asItIs, func(t *testing.T, c *sim.Cluster) {
		fra, ams := c.Hosts[0], c.Hosts[1]
		c.Holds(10*time.Second, "fra has its address", held(c, fra))
		c.Holds(10*time.Second, "nothing is wrong", hasState(t, ams, availability.Up))
		wantWords(t, statusText(t, ams), "10.0.0.200 +1 server-01 to server-02")

		obeys(t, fra, control.Order{Action: control.Drain})
		c.Within(time.Second, "ams has its address", held(c, ams))
		obeys(t, fra, control.Order{Action: control.Undrain})
		time.Sleep(10 * time.Second)
		c.Holds(10*time.Second, "nothing is wrong", hasState(t, fra, availability.Up))
		wantWords(t, statusText(t, fra), "10.1.0.200 +1 server-02 to server-03")

		obeys(t, ams, control.Order{Action: control.Move, Alias: sim.Service, To: "server-01"})
		time.Sleep(10 * time.Second)
		blockAt(c, fra, sim.Dropped)
		c.Within(time.Minute, "only far standbys see that clients fail, and one takes over", held(c, ams))
	})
}

// betterInAms makes the hosts of ams secondaries.
func betterInAms(cfg *config.Config) {
	if cfg.Site == "ams" {
		cfg.Aliases = slices.Clone(cfg.Aliases)
		cfg.Aliases[0].Priority = catalog.Secondary
	}
}

// TestTakeoverStaysInTheSite: a backup beside the active host goes before a far secondary, but not before an operator's choice.
func TestTakeoverStaysInTheSite(t *testing.T) {
	inSites(t, []string{"fra", "ams", "ams", "fra"}, betterInAms, func(t *testing.T, c *sim.Cluster) {
		master, ams, amsToo, fra := c.Hosts[0], c.Hosts[1], c.Hosts[2], c.Hosts[3]
		wantWords(t, statusText(t, ams), "server-01 to server-04")
		master.Kill()
		c.Within(5*time.Second, "the address stays in fra", held(c, fra))
		master.Start()
		time.Sleep(20 * time.Second)

		obeys(t, fra, control.Order{Action: control.Move, Alias: sim.Service, To: "server-03"})
		time.Sleep(time.Second)
		c.Holds(time.Minute, "the service is where the operator wants it", held(c, amsToo))
		obeys(t, amsToo, control.Order{Action: control.Drain})
		c.Within(time.Second, "now it stays in ams, although the master is ready", held(c, ams))
		ams.Kill()
		c.Within(5*time.Second, "it leaves a site in which no host can take over", held(c, master))
	})
}

// TestPreemptGoesBeforeTheSite: the service moves once, to the host that would get it anyway.
func TestPreemptGoesBeforeTheSite(t *testing.T) {
	edit := func(cfg *config.Config) {
		betterInAms(cfg)
		cfg.Duties[0].Preempt = 10 * time.Second
	}
	inSites(t, []string{"fra", "ams", "ams", "fra"}, edit, func(t *testing.T, c *sim.Cluster) {
		c.Hosts[0].Kill()
		c.Within(5*time.Second, "the secondary takes over", held(c, c.Hosts[1]))
		c.Holds(time.Minute, "it stays", held(c, c.Hosts[1]))
		c.Hosts[0].Start()
		c.Within(30*time.Second, "the master gets it back", held(c, c.Hosts[0]))
	})
}

// answersOnly returns "" if DNS on a host answers only this address.
func answersOnly(h *sim.Host, want netip.Addr) func() string {
	return func() string {
		if got := nearestAnswer(h); len(got) != 1 || !got[want] {
			return fmt.Sprintf("DNS on %v leads to %v", h.Addr, got)
		}
		return ""
	}
}

// TestNameStaysInTheSiteDuringAMove: between two active hosts of fra, no client gets an address that nobody will hold.
func TestNameStaysInTheSiteDuringAMove(t *testing.T) {
	equalsWithHook := func(cfg *config.Config) {
		cfg.Aliases = slices.Clone(cfg.Aliases)
		cfg.Aliases[0].Priority, cfg.Duties[0].OnActivate = catalog.Backup, config.Command{"attach"}
	}
	inSites(t, []string{"fra", "ams", "ams", "fra"}, equalsWithHook, func(t *testing.T, c *sim.Cluster) {
		from, ams, to := c.Hosts[0], c.Hosts[1], c.Hosts[3]
		to.HangHooks()
		from.Break()
		c.Holds(8*time.Second, "DNS in ams answers the address of fra", answersOnly(ams, c.SiteVIP("fra")))
		to.MendHooks()
	})
}
