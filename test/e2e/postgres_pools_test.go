package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// clientSettings returns the block that is marked with a word, in docs/databases/database-clients.md or docs/reference/pools.md.
func clientSettings(t *testing.T, word string) string {
	t.Helper()
	pages := contentOf(t, "../../docs/databases/database-clients.md") + contentOf(t, "../../docs/reference/pools.md")
	return strings.ReplaceAll(between(t, pages, "```"+word+"\n", "\n```"), "10.0.0.100", vip)
}

const productionGuide = "../../docs/start/production.md"

// poolSettings returns a pgbouncer.ini for the database postgres, with the first paragraph of the guide's settings.
// The caller adds where the pool listens, and who may log in.
func poolSettings(t *testing.T) string {
	t.Helper()
	const section = "[pgbouncer]\n"
	return "[databases]\npostgres = host=" + vip + "\n\n" + section + between(t, contentOf(t, productionGuide), section, "\n\n")
}

// poolKey returns the line by which the guide tells a daemon about its pool.
func poolKey(t *testing.T) string {
	t.Helper()
	return "pgbouncer: " + between(t, contentOf(t, productionGuide), "echo 'pgbouncer: ", "'")
}

// between returns what a page has between two texts.
func between(t *testing.T, page, begin, end string) string {
	t.Helper()
	_, rest, found := strings.Cut(page, begin)
	if !found {
		t.Fatalf("the manual lacks %q", begin)
	}
	text, _, _ := strings.Cut(rest, end)
	return text
}

// newPair returns two hosts with PostgreSQL and a witness, under writers.
func newPair(t *testing.T) *databases {
	d := newDatabases(t, 1, combination{roles: make([]role, 2), voters: []int{1, 2, 3}}, postgresServer, "")
	d.firstStart(t)
	d.writeRows(t)
	d.healthy(t)
	return d
}

// poolSocket returns the unix socket of the PgBouncer in a namespace.
func (l *lab) poolSocket(ns string) string { return filepath.Join(l.dir, ns+".run", ".s.PGSQL.6432") }

// startPool starts PgBouncer at port 6432 of a namespace.
func (l *lab) startPool(t *testing.T, ns, settings string) *process {
	t.Helper()
	file := filepath.Join(l.dir, ns+".ini")
	write(t, file+".users", `"postgres" ""`+"\n"+`"app" ""`+"\n", 0o644)
	sockets := filepath.Dir(l.poolSocket(ns))
	run(t, "install", "-d", "-o", "postgres", sockets)
	write(t, file, settings+"\nlisten_addr = *\nunix_socket_dir = "+sockets+"\nauth_type = trust\nauth_file = "+file+".users\n", 0o644)
	return start(t, l.life, "pgbouncer", file+".log", in(ns, "/usr/sbin/pgbouncer", "-u", "postgres", file))
}

// TestDatabaseClients: real clients with the settings of the manual write through a move and a loss of power, and read from a replica.
func TestDatabaseClients(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := newPair(t)
	defer d.keepFailed(t)
	one, two, app := d.data[0], d.data[1], d.plug(t, "app", "10.0.0.51")
	d.servers[0].query(t, "CREATE TABLE writes (client text, at timestamptz DEFAULT clock_timestamp())")
	insert := func(client string) string { return "INSERT INTO writes VALUES ('" + client + "')" }
	psql := func(client, conninfo string) {
		start(t, t, client, filepath.Join(d.dir, client+".log"), in(app, "sh", "-c", `while sleep 0.05; do printf '%s \\watch 0.05\n' "$2" | "$0" -XqU postgres "$1"; done`,
			"/usr/lib/postgresql/"+d.servers[0].(*cluster).version+"/bin/psql", conninfo, insert(client)))
	}
	psql("libpq", clientSettings(t, "libpq"))
	d.startPool(t, app, poolSettings(t))
	psql("PgBouncer", "host=127.0.0.1 port=6432")
	compileJava(t, "testdata/clients/Write.java", d.dir)
	start(t, t, "JDBC", filepath.Join(d.dir, "JDBC.log"), in(app, "java", "-XX:TieredStopAtLevel=1", "-cp", d.dir+":/usr/share/java/postgresql.jar", "Write", clientSettings(t, "jdbc"), insert("JDBC")))

	// during returns when all clients write again after a fault, and checks their longest pauses.
	during := func(what string, most time.Duration, fault func() (next *host)) {
		t.Helper()
		from := time.Now()
		server, over := d.serverOf(fault()), time.Now()
		for _, client := range []string{"libpq", "PgBouncer", "JDBC"} {
			of := func(since time.Time) string {
				return fmt.Sprintf("FROM writes WHERE client = '%s' AND at > to_timestamp(%d / 1000.0)", client, since.UnixMilli())
			}
			until(t, client+" writes after "+what, time.Minute, func() string { return want(server.query(t, "SELECT count(*) > 20 "+of(over)), "t") })
			text := server.query(t, "SELECT extract(epoch FROM max(gap)) FROM (SELECT at - lag(at) OVER (ORDER BY at) AS gap "+of(from.Add(-time.Second))+") AS gaps")
			pause, err := strconv.ParseFloat(text, 64)
			if t.Logf("%s: %s wrote nothing for %.1f s", what, client, pause); err != nil || pause > limit(most).Seconds() {
				t.Errorf("that is more than %v: %s", most, text)
			}
		}
	}
	during("its start", time.Minute, func() *host { return one })
	during("a move", 10*time.Second, func() *host { // less than the default of server_login_retry
		one.says(t, two.name, "move", "db", two.name)
		return two
	})
	d.healthy(t)

	must(t, os.MkdirAll("/etc/netns/"+two.ns, 0o755))
	t.Cleanup(func() { os.RemoveAll("/etc/netns/" + two.ns) })
	write(t, "/etc/netns/"+two.ns+"/resolv.conf", "nameserver 127.0.0.1\n", 0o644)
	wait(t, "a client of read reaches the replica", settle, func() string {
		out, _ := in(two.ns, "psql", "-XAtU", "postgres", clientSettings(t, "read"), "-c", "SELECT inet_server_addr(), pg_is_in_recovery()").CombinedOutput()
		return want(string(out), one.addr+"|t\n")
	})
	d.awaitCopies(t, 1)
	during("a loss of power", 45*time.Second, func() *host {
		d.powerOff(t, two)
		return d.primary(t)
	})
}

// TestPoolBesideDatabase: the death of a pool moves the primary, and no check leaves the database without one.
func TestPoolBesideDatabase(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := newPair(t)
	defer d.keepFailed(t)
	one, two := d.data[0], d.data[1]
	isPrimary := func(h *host) func() string {
		return func() string {
			if d.observer.holder() != h {
				return h.mrkmctl(t, "why", "db")
			}
			return ""
		}
	}
	reload := func(old, next string) {
		for _, h := range d.data {
			h.edit(t, old, next)
			kill([]int{h.daemon.cmd.Process.Pid}, syscall.SIGHUP)
		}
	}
	succeeds := func(h *host, hosts int) {
		wait(t, "the check succeeds", settle, func() string {
			return want(strconv.Itoa(strings.Count(strings.Join(strings.Fields(h.mrkmctl(t, "list", "db", "--json")), ""), `"check":"good"`)), strconv.Itoa(hosts))
		})
	}
	pool := func(h *host) *process { // the servers of this test let nobody in at 127.0.0.1
		return d.startPool(t, h.ns, strings.ReplaceAll(poolSettings(t), vip, h.addr))
	}
	first, second, check := pool(one), pool(two), clientSettings(t, "check")
	reload("name: db,", "name: db, "+check+",")
	succeeds(one, 2)
	two.restartDaemon(t)
	succeeds(one, 2)

	t.Log("the pool of the primary dies during a freeze")
	one.mrkmctl(t, "freeze", "db")
	first.kill()
	t.Log(one.says(t, "the check beside the primary of db fails on "+one.name+" … the primary stays: it is frozen", "doctor"))
	one.mrkmctl(t, "unfreeze", "db")
	wait(t, "the primary moves", settle, isPrimary(two))
	run(t, "ip", "netns", "exec", one.ns, "psql", "-XU", "postgres", "-h", vip, "-p", "6432", "-c", "CREATE TABLE pooled ()")
	d.healthy(t)
	t.Log(one.says(t, "the check of db", "why", "db"))

	t.Log("a check that needs a primary, and then fails on both hosts")
	script := filepath.Join(d.dir, "needs-primary")
	write(t, script, "#!/bin/sh\nexec psql -XqU postgres 'host=127.0.0.1 port=6432 target_session_attrs=read-write' -c 'SELECT 1'\n", 0o755)
	reload(check, "check: "+script)
	one.says(t, "the check beside the replica of db fails on "+one.name+" … needs-primary", "doctor")
	hold(t, "the primary stays", 3*time.Second, isPrimary(two))
	succeeds(two, 1)
	second.kill()
	wait(t, "the primary moves once", time.Minute, isPrimary(one))
	d.healthy(t)
	hold(t, "the last primary stays", 25*time.Second, isPrimary(one))

	t.Log("a takeover does not wait for the check")
	d.awaitCopies(t, 0)
	d.powerOff(t, one)
	wait(t, "the other host takes over", settle, isPrimary(two))
	d.missing(t, two, time.Time{})
}

// TestFullForClients: the client check of the manual finds a full pool, and one at the server a role without
// a free connection. The health checks pass, and nothing moves.
func TestFullForClients(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := newPair(t)
	defer d.keepFailed(t)
	one, two := d.data[0], d.data[1]
	d.servers[0].query(t, "CREATE ROLE app LOGIN")
	reload := func(old, next string) {
		for _, h := range d.data {
			h.edit(t, old, next)
			kill([]int{h.daemon.cmd.Process.Pid}, syscall.SIGHUP)
		}
	}
	proven := func(other string) (fingerprint string) {
		until(t, "the client check succeeds", settle, func() string {
			state, _ := os.ReadFile(filepath.Join(two.dir, "lib", "murakumo", "state.json"))
			_, rest, _ := strings.Cut(string(state), "proven_checks")
			if fingerprint, _, _ = strings.Cut(rest, "}"); fingerprint == other {
				return string(state)
			}
			return ""
		})
		return fingerprint
	}
	for _, h := range d.data {
		d.startPool(t, h.ns, "[databases]\n* = host="+h.addr+"\n[pgbouncer]\npool_mode = transaction\nmax_client_conn = 3")
	}
	key, check, _ := strings.Cut(clientSettings(t, "client-check"), ": ")
	reload("name: db,", fmt.Sprintf("name: db, %s, %s: %q,", clientSettings(t, "check"), key, check))
	first := proven("")

	var idle []*process
	for i := range 3 {
		idle = append(idle, start(t, t, "idle", filepath.Join(d.dir, fmt.Sprint("idle", i, ".log")), in(two.ns, "sh", "-c",
			`until psql -XqU app -h "$0" -p 6432 postgres -c 'SELECT pg_sleep(600)'; do sleep 0.1; done`, vip)))
	}
	t.Log(one.says(t, "db is DOWN … SQLSTATE 08P01", "status"))
	for _, p := range idle {
		p.kill()
	}

	reload(", 6432", "")
	proven(first)
	d.servers[0].query(t, "ALTER ROLE app CONNECTION LIMIT 0")
	t.Log(one.says(t, "db is DOWN … SQLSTATE 53300: too many connections", "status"))
	one.says(t, "db is down, since … SQLSTATE 08P01 … too many connections", "why", "db", "--since", "1h", "--story")
	if d.observer.holder() != one {
		t.Error("the primary has moved")
	}
}
