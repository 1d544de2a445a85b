package sim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/roster"
	"murakumo/internal/testkit/sim"
)

// The site of a host is known while it is dead, and after a restart during which no table has its records.
func TestSitesAreRemembered(t *testing.T) {
	bubble(t, func(t *testing.T) {
		sites := []string{"fra", "ams", ""}
		c := sim.NewCluster(t, 3).WithSites(30*time.Millisecond, sites...)
		defer c.Stop()
		first := c.Hosts[0]
		expect := func(when string) {
			t.Helper()
			for i, h := range c.Hosts {
				if got := first.Core().View().SiteOf(h.Addr); got != sites[i] {
					t.Errorf("%s: %s is in site %q, expected %q", when, h.Addr, got, sites[i])
				}
			}
		}
		c.Start()
		time.Sleep(time.Minute)
		expect("at first")

		c.Hosts[1].Kill()
		c.Hosts[2].Kill()
		time.Sleep(time.Minute)
		expect("after their death")

		first.Kill()
		first.Start()
		expect("after a restart")
	})
}

// whySite returns what a host says about a site.
func whySite(t *testing.T, h *sim.Host, site string) string {
	t.Helper()
	answer, err := h.Core().Past.Why(t.Context(), site)
	if err != nil {
		t.Fatal(err)
	}
	return answer.Text(time.Now())
}

// TestIfSiteGoes: what mrkmctl why SITE predicts for a database is what happens after a loss of its power.
func TestIfSiteGoes(t *testing.T) {
	for _, tt := range []struct {
		name     string
		sites    []string
		outlook  string
		status   string
		survives bool
	}{
		{"three sites", []string{"fra", "ams", "par"}, "If it were lost now, mysql-server would fail over to server-02.", "fra 1 of 1 alive - ", true},
		{"two sites", []string{"fra", "fra", "ams"}, "without it, mysql-server would have no quorum.", "fra 2 of 2 alive mysql-server (no quorum) ", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newDatabaseStory(t, sim.NewCluster(t, 3).WithSites(30*time.Millisecond, tt.sites...))
				defer c.end()
				c.setUp()
				time.Sleep(time.Minute)
				far := c.Hosts[2]
				wantWords(t, whySite(t, far, "fra"), "The site fra has ", tt.outlook)
				wantWords(t, whySite(t, far, tt.sites[2]), "server-03 alive", "no service would need a failover")
				wantWords(t, statusText(t, far), tt.status, "HOST STATE SITE ADDRESS", "server-01 alive fra 10.0.0.1")
				if warns := strings.Contains(diagnosis(t, far).Text(), "the other sites cannot keep mysql-server without fra"); warns == tt.survives {
					t.Errorf("the doctor says:\n%s", diagnosis(t, far).Text())
				}

				for _, h := range c.Site("fra") {
					h.Kill()
				}
				time.Sleep(time.Minute)
				service, _ := far.Core().Survey.Assess(t.Context()).Service(sim.Service)
				if serves := slices.ContainsFunc(service.Candidates, roster.Candidate.Serves); serves != tt.survives {
					t.Errorf("a host serves: %t\n%s", serves, whyText(t, far))
				}
				wantWords(t, whySite(t, far, "fra"), " dead.", "!If it were lost", "!without it")
			})
		})
	}
}
