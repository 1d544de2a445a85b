package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestSiteLoss: the site fra is lost with all voters, and returns, once with the link and once without it. Clients in
// both sites write all the time, at the virtual IPs and at each server.
func TestSiteLoss(t *testing.T) {
	shapedCluster(t, "disaster-recovery", []string{"fra", "fra", "fra", "ams"}, func(t *testing.T, d *databases) {
		d.writers.calm.Store(true)
		d.loseAndRegainSite(t, false)
		d.loseAndRegainSite(t, true)
	})
}

func (d *databases) loseAndRegainSite(t *testing.T, withLink bool) {
	fra, home, far := d.site("fra"), d.data[0], d.data[3]
	heal, cutAt := fra.Cut(), time.Now()
	until(t, "fra confirms rows that ams never gets", time.Minute, func() string {
		return either(len(d.writers.since(cutAt.Add(time.Second))) < 5, "too few")
	})
	d.powerOffSite(t, "fra")
	if out := far.mrkmctl(t, "promote", "db", "fra"); !strings.Contains(out, "The newest transaction of this host is from") || !strings.Contains(out, "nothing was changed") {
		t.Fatalf("promote does not ask: %s", out)
	}
	promotedAt := time.Now()
	t.Log(far.mrkmctl(t, "promote", "db", "fra", "--yes"))
	d.awaitWrites(t, promotedAt)
	lost := d.writers.missing(t, d.serverOf(far), time.Time{})
	if len(lost) == 0 || lost[0].at.Before(cutAt.Add(-5*time.Second)) || lost[len(lost)-1].at.After(promotedAt) {
		t.Fatalf("the link was cut at %v, and these rows are lost: %v", cutAt, lost)
	}
	d.writers.forget(lost)

	onlyAms := func() string {
		rows := d.writers.since(promotedAt)
		if i := slices.IndexFunc(rows, func(r row) bool { return d.siteAt(r.to) == fra }); i >= 0 {
			return fmt.Sprintf("TWO PRIMARIES: %s has confirmed row %d", rows[i].to, rows[i].n)
		}
		return ""
	}
	if withLink {
		heal()
	}
	d.bootSite(t, "fra")
	if !withLink {
		until(t, "fra says what it waits for", time.Minute, func() string { return contains(home.mrkmctl(t, "status"), "mrkmctl promote db ams") })
		hold(t, "only ams confirms rows", 20*time.Second, onlyAms)
		heal()
	}
	d.healthy(t)
	if wrong := onlyAms(); wrong != "" {
		t.Fatal(wrong)
	}
	until(t, "fra names what only it had", time.Minute, func() string { return contains(home.mrkmctl(t, "doctor"), "were discarded") })
	t.Logf("%d rows were lost with fra, and its hosts follow again", len(lost))

	t.Log(far.mrkmctl(t, "move", "db", home.name))
	if got := d.primary(t); got != home {
		t.Fatalf("%s is the primary, and not %s", got.name, home.name)
	}
	until(t, "the configured voters vote again", time.Minute, func() string {
		text := home.mrkmctl(t, "arbiter")
		return either(strings.Count(text, " votes\n") != 2 || strings.Contains(text, far.addr+" "), text)
	})
	for _, h := range d.data {
		h.mrkmctl(t, "clear-loss", "db")
	}
	d.settleSites(t, home)
}
