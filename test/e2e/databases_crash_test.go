package e2e

import (
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestServerEndings: the history says why a primary has ended, by its log or by systemd.
func TestServerEndings(t *testing.T) {
	needs.OnlySoak(t)
	const (
		kill     = "kill -KILL $MAIN"
		segfault = "kill -SEGV $MAIN"
		stop     = "systemctl stop $UNIT; systemctl start $UNIT"
		// The WAL moves to a small disk, which then fills.
		fillWAL = `wal=$(echo /var/lib/postgresql/*/main/pg_wal); mkdir /run/small; mount -t tmpfs -o size=200m tmpfs /run/small
			cp -a $wal/. /run/small; mount --bind /run/small $wal; cat /dev/zero >/run/small/filler || true
			runuser -u postgres -- psql -c 'CREATE TABLE big AS SELECT generate_series(1, 9000000)' || true; rm /run/small/filler`
	)
	type ending struct{ script, cause string }
	killed := ending{kill, "crashed on HOST: signal 9 (SIGKILL)"}
	faulted := ending{segfault, "crashed on HOST: signal 11 (SIGSEGV)"}
	stopped := ending{stop, "was shut down on HOST"}
	for name, c := range map[string]struct {
		server  *debianServer
		endings []ending
	}{
		"PostgreSQL": {debianPostgres, []ending{
			{"kill -KILL $(pgrep -P $MAIN -f checkpointer)", "crashed on HOST: one of its processes got signal 9 (SIGKILL)"},
			killed, stopped, {fillWAL, "crashed on HOST: no space left on device"},
		}},
		"MariaDB": {debianMariaDB, []ending{killed, faulted, stopped}},
		"MySQL":   {debianMySQL, []ending{killed, faulted, stopped}},
		"Redis":   {debianRedis, []ending{killed, faulted, stopped}},
	} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			cluster := c.server.found(t, newLab(t))
			for _, h := range cluster.hosts {
				// As on a real host. systemd opens the journal with the next change of a unit.
				h.shell(t, "systemctl log-target journal; systemd-run --wait true")
			}
			for _, e := range c.endings {
				primary := cluster.awaitWhole(t)
				hold(t, "the primary works for long enough to end the last outage", 2*time.Second, func() string {
					return contains(cluster.awaitWhole(t).Name, primary.Name)
				})
				primary.shell(t, "cd /; UNIT="+cluster.unit+"; MAIN=$(systemctl show --value -p MainPID $UNIT); "+e.script)
				cause := name + " " + strings.Replace(e.cause, "HOST", primary.Name, 1)
				// Only causes end with a full stop.
				var past []byte
				primary.wait(t, "the history has: "+cause, func() string {
					past, _ = cluster.hosts[0].Command("mrkmctl", "why", "db", "--since", "1h", "--story").CombinedOutput() // after an error, it lacks the cause
					return contains(string(past), cause+".\n")
				})
				t.Logf("%s", past[strings.LastIndex(string(past), "\n\n")+1:])
			}
		})
	}
}
