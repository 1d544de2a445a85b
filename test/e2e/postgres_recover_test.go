package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestPostgresRecoveredArbiter: a host was left alone and confirmed rows. Then all hosts lose their power, and most voters their disks.
// The other data host starts first, and an operator recovers the arbiter on it. That arbiter knows nothing of the rows, so this host must
// not become the primary before the one with the rows is back.
func TestPostgresRecoveredArbiter(t *testing.T) {
	needs.OnlySoak(t) // make test has this in the model of databases, and the recovery in the simulation
	parallel(t)
	var disk *smallDisk
	d := newDatabases(t, 1, combination{roles: make([]role, 2), voters: []int{2, 3, 4}}, func(t *testing.T, l *lab, number int) dataServer {
		c := newCluster(t, l, number)
		if number == 2 {
			disk = newSmallDisk(t, c)
		}
		return c
	}, "http-address: 0.0.0.0:9153\ngossip-node-lifetime: 3")
	defer d.keepFailed(t)
	one, two, lost := d.hosts[0], d.hosts[1], d.hosts[2:]
	d.firstStart(t)
	d.writeRows(t)
	d.healthy(t)
	d.pause(t)
	d.night(t, two, disk)

	d.powerOff(t, two)
	off := time.Now()
	wait(t, one.name+" confirms rows alone", 30*time.Second, func() string {
		if pause, lasts := d.writers.pause(off); lasts || len(d.writers.since(off.Add(time.Second))) < 20 {
			return "no commit for " + pause.String()
		}
		return ""
	})
	for _, h := range d.hosts {
		d.powerOff(t, h)
	}
	for _, h := range lost {
		clearFolder(t, filepath.Join(h.dir, "lib"))
	}
	for _, h := range d.hosts[1:] {
		d.boot(t, h)
	}
	d.recoverArbiter(t, lost)
	hold(t, two.name+" does not become the primary", 15*time.Second, func() string {
		if h := d.observer.holder(); h != nil {
			return h.name + " has the virtual IP"
		}
		return ""
	})
	d.boot(t, one)
	d.healthy(t)
	d.writers.stop()
	d.complete(t)
	d.loseSite(t, two)
}

// loseSite makes a host the second site: it never takes over, and no commit waits for it. Then all others are lost, an operator promotes it,
// and they return.
func (d *databases) loseSite(t *testing.T, far *host) {
	t.Helper()
	one := d.data[0]
	far.edit(t, "postgres: {", "postgres: {takes-over: false, confirms: false, ")
	far.restartDaemon(t)
	wait(t, one.name+" is the primary", settle, func() string { // the far host stays one until it is moved, which can be too early
		if d.primary(t) == one {
			return ""
		}
		return one.mrkmctl(t, "--move", "db", one.name)
	})
	server, own := d.serverOf(far), d.serverOf(one)
	wait(t, "no commit waits for the far host, which follows", 30*time.Second, func() string {
		if text := one.mrkmctl(t, "-L", "db"); !strings.Contains(text, "(replica, 0.0 s, confirms nothing) (never takes over)") || own.query(t, "SHOW synchronous_standby_names") != "" {
			return text
		}
		return ""
	})
	own.query(t, "INSERT INTO numbers VALUES (-1)")
	wait(t, "it has the last row", 10*time.Second, func() string {
		return contains(server.query(t, "SELECT count(*) FROM numbers WHERE n = -1"), "1")
	})

	var site []*host
	for _, h := range d.hosts {
		if h != far {
			d.powerOff(t, h)
			site = append(site, h)
		}
	}
	far.promoteAlone(t, "db", site)
	server.query(t, "INSERT INTO numbers VALUES (-2)")

	d.powerOff(t, far)
	d.boot(t, far)
	if h := d.observer.wait(t, "it is the primary again after a power failure", 40*time.Second); h != far {
		t.Fatalf("%s is the primary", h.name)
	}
	for _, h := range site {
		d.boot(t, h)
	}
	wait(t, "the first site follows", time.Minute, func() string {
		if h := d.observer.holder(); h != nil && h != far {
			t.Fatalf("%s has taken over by itself", h.name)
		}
		return contains(one.mrkmctl(t, "-L", "db"), "(replica, 0.0 s)")
	})
	wait(t, "the duty returns", 30*time.Second, func() string {
		return contains(far.mrkmctl(t, "--move", "db"), one.name+" is active")
	})
	if has := own.query(t, "SELECT count(*) FROM numbers WHERE n < 0"); has != "2" {
		t.Errorf("%s of 2 rows are left", has)
	}
}

// promoteAlone lets an operator promote a host when all others are lost. The first command names them, and what to run.
func (h *host) promoteAlone(t *testing.T, alias string, lost []*host) {
	t.Helper()
	var command []string
	wait(t, "--promote names what is lost, and the command", 30*time.Second, func() string {
		out := h.mrkmctl(t, "--promote", alias)
		loss, advice, found := strings.Cut(out, "Then run: mrkmctl ")
		if command = strings.Fields(advice); !found || strings.Count(out, "server-") != len(lost) || !strings.Contains(loss, " data of this host ") && !strings.Contains(loss, "The newest transaction of this host is from ") {
			return out
		}
		return ""
	})
	wait(t, h.name+" is promoted", 40*time.Second, func() string {
		return contains(h.mrkmctl(t, command...), h.name+" is the primary")
	})
}
