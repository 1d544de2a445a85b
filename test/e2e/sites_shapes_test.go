package e2e

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/wan"
)

// This file has the two shapes of a database, in routed sites that are 30 ms apart.

// shapedCluster runs a story for PostgreSQL and for MariaDB. It begins with four data hosts, of which three vote, while clients write.
func shapedCluster(t *testing.T, shape string, sites []string, story func(t *testing.T, d *databases)) {
	needs.OnlySoak(t)
	needs.Root(t)
	for name, server := range map[string]func(*testing.T, *lab, int) dataServer{"PostgreSQL": postgresServer, "MariaDB": newMariaDB} {
		t.Run(name, func(t *testing.T) { // one at a time, because they measure
			d := newDatabases(t, 1, combination{roles: make([]role, 4), voters: []int{1, 2, 3}, sites: sites, shape: shape}, server, "")
			defer d.keepFailed(t)
			clearFolder(t, d.servers[3].folder())
			d.firstStart(t)
			d.writeRows(t)
			d.settleSites(t, d.data[0])
			d.writers.calm.Store(false)
			story(t, d)
			d.writers.stop()
			d.complete(t)
			t.Logf("%d rows were confirmed", len(d.writers.rows()))
		})
	}
}

// settleSites waits until a host is the primary, its server counts exactly the replicas of the shape, and another host could take over.
func (d *databases) settleSites(t *testing.T, primary *host) {
	t.Helper()
	d.healthy(t)
	s, want := d.serverOf(primary), strconv.Itoa(d.confirmers(slices.Index(d.data, primary)))
	until(t, "the replicas of the shape confirm the commits of "+primary.name, time.Minute, func() string {
		if got := s.query(t, s.confirming()); got != want {
			return got + " confirm, and not " + want
		}
		return contains(primary.mrkmctl(t, "why", "db"), "would take over")
	})
}

// TestZones: the site of the primary loses its power, with a replica beside it. Writes return without a person, and no row is lost.
func TestZones(t *testing.T) {
	shapedCluster(t, "zones", []string{"fra", "ams", "par", "fra"}, func(t *testing.T, d *databases) {
		// The replica in fra may have confirmed the first commits. It counts until the others are known to have them.
		wait(t, "the cluster can do without fra", time.Minute, func() string {
			return contains(d.data[1].mrkmctl(t, "why", "fra"), "If it were lost now, db would fail over to")
		})
		t.Log(d.data[0].mrkmctl(t, "why", "db"))
		lost := time.Now()
		d.powerOffSite(t, "fra")
		d.awaitWrites(t, time.Now())
		pause, _ := d.writers.pause(lost.Add(-time.Second))
		t.Logf("after the loss of fra, no write was confirmed for %v", pause)
		if within := limit(5 * time.Second); pause > within {
			t.Errorf("writes have to return within %v", within)
		}
		next := d.primary(t)
		d.missing(t, next, time.Time{})

		d.bootSite(t, "fra")
		d.settleSites(t, next)
	})
}

// TestRecoveryDrill: one move leads to the second site, and one leads back. No file changes, and no row is lost.
func TestRecoveryDrill(t *testing.T) {
	shapedCluster(t, "disaster-recovery", []string{"fra", "fra", "ams", "ams"}, func(t *testing.T, d *databases) {
		t.Log(d.data[0].mrkmctl(t, "why", "db"))
		for _, target := range []*host{d.data[2], d.data[0]} {
			begin := time.Now()
			t.Log(d.data[1].mrkmctl(t, "move", "db", target.name))
			if got := d.primary(t); got != target {
				t.Fatalf("%s is the primary, and not %s", got.name, target.name)
			}
			d.settleSites(t, target)
			pause, _ := d.writers.pause(begin)
			t.Logf("during the move to %s, no write was confirmed for %v", target.name, pause)
		}

		with := d.commitTime(t)
		heal := d.site("ams").Cut()
		without := d.commitTime(t)
		heal()
		t.Logf("a commit in fra takes %v with ams, and %v without it (medians)", with, without)
		if with >= wan.RoundTrip {
			t.Errorf("that is long enough to wait for ams, which is %v away", wan.RoundTrip)
		}
		d.settleSites(t, d.data[0])
	})
}

// awaitWrites waits until a row is confirmed at a virtual IP after a time.
func (d *databases) awaitWrites(t *testing.T, from time.Time) {
	t.Helper()
	until(t, "clients write again", time.Minute, func() string {
		return either(!slices.ContainsFunc(d.writers.since(from), func(r row) bool { return isVIP(r.to) }), "no row is confirmed")
	})
}

// commitTime returns the median time of a commit on the first host, for a client on the second one.
func (d *databases) commitTime(t *testing.T) time.Duration {
	t.Helper()
	c, err := d.servers[0].connect(t.Context(), d.data[1].ns, vip)
	must(t, err)
	defer c.close()
	var times []time.Duration
	for range 500 {
		n, begin := d.writers.next(), time.Now()
		must(t, c.insert(t.Context(), n))
		times = append(times, time.Since(begin))
	}
	slices.Sort(times)
	return times[len(times)/2].Round(10 * time.Microsecond)
}
