package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// In these stories, the service is active once in each site: server-01 and server-04 are in fra, the other two in ams.

func inEachSite(t *testing.T, story func(t *testing.T, c *sim.Cluster, fra, fraToo, ams, amsToo *sim.Host)) {
	t.Helper()
	perSite := func(cfg *config.Config) { cfg.Duties[0].PerSite = true }
	inSites(t, []string{"fra", "ams", "ams", "fra"}, perSite, func(t *testing.T, c *sim.Cluster) {
		c.Holds(10*time.Second, "each site has an active host", held(c, c.Hosts[0], c.Hosts[1]))
		story(t, c, c.Hosts[0], c.Hosts[3], c.Hosts[1], c.Hosts[2])
	})
}

func setPerSite(t *testing.T, h *sim.Host, perSite bool) {
	t.Helper()
	h.Edit(func(cfg *config.Config) { cfg.Duties[0].PerSite = perSite })
	if err := h.Reload(); err != nil {
		t.Fatal(err)
	}
}

// TestEachSiteFailsOverAlone: a failure moves only the address of its site. Without a healthy host there, the name leads elsewhere.
func TestEachSiteFailsOverAlone(t *testing.T) {
	inEachSite(t, func(t *testing.T, c *sim.Cluster, fra, fraToo, ams, amsToo *sim.Host) {
		for _, h := range c.Hosts {
			c.Holds(time.Second, "nothing is wrong", hasState(t, h, availability.Up))
		}
		wantWords(t, statusText(t, amsToo), "server-01, server-02 ams: to server-03, fra: to server-04")
		wantWords(t, whyText(t, fra), "Site ams: ", "If server-02 died now, server-03 would", "Site fra: ", "If server-01 died now, server-04 would", "!same time",
			"server-03  backup  healthy, ready to take over")

		ams.Kill()
		c.Within(5*time.Second, "the standby in ams takes over", held(c, fra, amsToo))
		time.Sleep(20 * time.Second)
		wantWords(t, statusText(t, fra), "no standby", "ams: no host, fra: to server-04")

		amsToo.Break()
		c.Within(5*time.Second, "the name avoids the last host of ams", answersOnly(amsToo, c.SiteVIP("fra")))
		amsToo.Mend()
		c.Within(5*time.Second, "the name returns", held(c, fra, amsToo))

		amsToo.Shutdown()
		c.Within(time.Second, "fra takes no address of ams", held(c, fra))
		time.Sleep(20 * time.Second)
		wantWords(t, whyText(t, fra), "Site ams: No host that responds is active")
		if got := fra.Core().Survey.Assess(t.Context()).Standing(availability.OfService(sim.Service)).State; got != availability.Up {
			t.Errorf("the service is %v", got)
		}
		ams.Start()
		fra.Kill()
		c.Within(15*time.Second, "both sites are served again", held(c, fraToo, ams))
	})
}

// TestOrdersStayInTheirSite: a move, a drain and a failed client check leave the other site alone. A freeze is for all sites.
func TestOrdersStayInTheirSite(t *testing.T) {
	inEachSite(t, func(t *testing.T, c *sim.Cluster, fra, fraToo, ams, amsToo *sim.Host) {
		obeys(t, fra, control.Order{Action: control.Move, Alias: sim.Service, To: "server-03"})
		c.Holds(10*time.Second, "a host of fra has moved it within ams", held(c, fra, amsToo))
		obeys(t, fra, control.Order{Action: control.Move, Alias: sim.Service})
		c.Holds(10*time.Second, "without a name, it moves in the own site", held(c, fraToo, amsToo))
		obeys(t, amsToo, control.Order{Action: control.Drain})
		c.Holds(10*time.Second, "a drain has waited for the successor in its site", held(c, fraToo, ams))
		obeys(t, amsToo, control.Order{Action: control.Undrain})
		c.Within(10*time.Second, "nothing is wrong", hasState(t, fra, availability.Up))

		blockAt(c, ams, sim.Dropped)
		c.Within(time.Minute, "the standby of ams finds that its clients fail", hasState(t, fra, availability.Degraded, "server-02"))
		blockAt(c, ams, sim.Open)

		obeys(t, amsToo, control.Order{Action: control.Freeze, Alias: sim.Service})
		fraToo.Break()
		time.Sleep(20 * time.Second)
		if got := c.World.HoldersOf(c.SiteVIP("fra")); len(got) != 1 || got[0] != fraToo.Addr {
			t.Errorf("%v has the address of fra during a freeze", got)
		}
	})
}

// TestSitesApartAndTogether: a cut between the sites moves nothing, nor does its end.
func TestSitesApartAndTogether(t *testing.T) {
	inEachSite(t, func(t *testing.T, c *sim.Cluster, fra, _, ams, _ *sim.Host) {
		heal := c.CutSite("ams")
		c.Holds(2*time.Minute, "each site serves its clients", held(c, fra, ams))
		heal()
		c.Holds(2*time.Minute, "nobody yields", held(c, fra, ams))
		c.Within(time.Minute, "nothing is wrong", hasRecovered(t, fra))
		if text := whyText(t, fra); strings.Contains(text, "active, too") {
			t.Error(text)
		}
	})
}

// TestHostsDisagreeOnActivePer: a standby without the key moves nothing, and is reported. The key comes and goes host by host.
func TestHostsDisagreeOnActivePer(t *testing.T) {
	inEachSite(t, func(t *testing.T, c *sim.Cluster, fra, fraToo, ams, amsToo *sim.Host) {
		setPerSite(t, amsToo, false)
		c.Within(10*time.Second, "the difference is reported", hasState(t, fra, availability.Up, "active-per", "cluster on server-03"))
		c.Holds(time.Minute, "both sites are served", answersOnly(ams, c.SiteVIP("ams")))

		for _, h := range []*sim.Host{fraToo, ams, fra} {
			setPerSite(t, h, false)
			time.Sleep(5 * time.Second)
		}
		active := fra
		if held(c, fra)() != "" {
			active = ams
		}
		c.Holds(time.Minute, "one host is left", held(c, active))
		for _, h := range []*sim.Host{fraToo, amsToo, ams, fra} {
			setPerSite(t, h, true)
			time.Sleep(5 * time.Second)
		}
		c.Within(time.Minute, "nothing is wrong", hasRecovered(t, fra))
		for _, site := range []string{"fra", "ams"} {
			if got := c.World.HoldersOf(c.SiteVIP(site)); len(got) != 1 {
				t.Errorf("%v have the address of %s", got, site)
			}
		}
	})
}

// TestHostWithoutActivePerIsNoSuccessor: it would wait for the active host of ams, so fra does not count on it.
func TestHostWithoutActivePerIsNoSuccessor(t *testing.T) {
	inEachSite(t, func(t *testing.T, c *sim.Cluster, fra, fraToo, ams, amsToo *sim.Host) {
		fraToo.Shutdown()
		setPerSite(t, amsToo, false)
		time.Sleep(20 * time.Second)
		wantWords(t, statusText(t, fra), "fra: no host")
		fra.Break()
		c.Holds(time.Minute, "the last host of fra keeps its address", func() string {
			if got := c.World.HoldersOf(c.SiteVIP("fra")); !slices.Equal(got, []netip.Addr{fra.Addr}) {
				return fmt.Sprint(got, " have it")
			}
			return ""
		})
	})
}

// TestSitesWithOneAddress: files that give two sites the same virtual IP do not put it on two hosts.
func TestSitesWithOneAddress(t *testing.T) {
	oneAddress := func(cfg *config.Config) {
		cfg.Duties[0].PerSite, cfg.Duties[0].IgnoreNeighbours, cfg.Duties[0].VIPs = true, true, []config.VIP{{Prefix: sim.VIP}}
	}
	inSites(t, []string{"fra", "ams", "ams", "fra"}, oneAddress, func(t *testing.T, c *sim.Cluster) {
		c.Holds(time.Minute, "one host has the address", func() string {
			if got := c.World.HoldersOf(sim.VIP.Addr()); len(got) != 1 {
				return fmt.Sprint(got, " have it")
			}
			return ""
		})
		wantWords(t, statusText(t, c.Hosts[0]), "is in use for the service "+sim.Service+" in ")
	})
}
