package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// plannedServer is a server on which a test does planned work.
type plannedServer interface {
	// holdReplay keeps a replica from applying what it receives, as a slow disk does.
	holdReplay(t *testing.T) (release func())
	// configure writes a line into a file of the operator, in place of the last one.
	configure(t *testing.T, line string)
}

// TestPlannedWorkOnPostgres: moves and restarts while clients write.
func TestPlannedWorkOnPostgres(t *testing.T) {
	parallel(t)
	d := plannedCluster(t, postgresServer)
	d.lateReplicas(t)
	d.slowCheckpoint(t)
	d.restartAll(t, "shared_buffers = 17MB", "SHOW shared_buffers", "17MB")
	d.serverOf(d.primary(t)).(plannedServer).configure(t, "shared_preload_libraries = 'missing'")
	d.order(t, "^error: no server of db was restarted: .*would not come back", "restart", "db")
	d.writers.stop()
	d.complete(t)
}

func TestPlannedWorkOnMySQL(t *testing.T) {
	needs.OnlySoak(t)
	for name, server := range map[string]func(*testing.T, *lab, int) dataServer{"MariaDB": newMariaDB, "MySQL": newMySQL} {
		t.Run(name, func(t *testing.T) {
			needs.Root(t)
			d := plannedCluster(t, server)
			d.lateReplicas(t)
			d.restartAll(t, "back_log = 77", "SELECT @@back_log", "77")
			d.ready(t) // until the last server confirms commits again, another restart is refused
			d.wrongSetting(t)
			d.writers.stop()
			d.complete(t)
		})
	}
}

// plannedCluster returns three healthy hosts with clients.
func plannedCluster(t *testing.T, server func(*testing.T, *lab, int) dataServer) *databases {
	d := newDatabases(t, 1, combination{roles: make([]role, 3), voters: []int{1, 2, 3}}, server, "")
	clearFolder(t, d.servers[2].folder())
	d.firstStart(t)
	d.writeRows(t)
	d.ready(t)
	return d
}

// ready waits until each replica could take over.
func (d *databases) ready(t *testing.T) {
	t.Helper()
	d.healthy(t)
	d.awaitStandbys(t)
}

func (d *databases) awaitStandbys(t *testing.T) {
	t.Helper()
	until(t, "all replicas are ready", settle, func() string {
		if text := d.primary(t).mrkmctl(t, "list", "db"); strings.Count(text, "Standby") < len(d.data)-1 {
			return text
		}
		return ""
	})
}

// replicas returns the hosts besides the primary, in the order in which they take over.
func (d *databases) replicas(t *testing.T) []*host {
	primary := d.primary(t)
	return slices.DeleteFunc(slices.Clone(d.data), func(h *host) bool { return h == primary })
}

// order runs mrkmctl on the primary, expects a regular expression in what it prints, and logs how long clients waited.
func (d *databases) order(t *testing.T, pattern string, args ...string) {
	t.Helper()
	d.writers.calm.Store(false)
	defer d.writers.calm.Store(true)
	primary, begin := d.primary(t), time.Now()
	out := primary.mrkmctl(t, args...)
	if !regexp.MustCompile("(?s)" + pattern).MatchString(out) {
		t.Fatalf("mrkmctl %s does not print %q:\n%s", strings.Join(args, " "), pattern, out)
	}
	d.writers.resume(t)
	pause, _ := d.writers.pause(begin)
	t.Logf("mrkmctl %s\n%sclients waited for %v at most", strings.Join(args, " "), out, pause)
}

// resume waits until a client of the virtual IP gets a row confirmed.
func (w *writers) resume(t *testing.T) {
	t.Helper()
	begin := time.Now()
	until(t, "clients write", time.Minute, func() string {
		if slices.ContainsFunc(w.since(begin), func(r row) bool { return r.to == vip }) {
			return ""
		}
		return "no row was confirmed"
	})
}

// lateReplicas: a move refuses while all replicas are late, and passes over the one that would go first.
func (d *databases) lateReplicas(t *testing.T) {
	primary, replicas := d.primary(t), d.replicas(t)
	first, second := replicas[0], replicas[1]
	releaseFirst := d.serverOf(first).(plannedServer).holdReplay(t)
	releaseSecond := d.serverOf(second).(plannedServer).holdReplay(t)
	pid := d.serverOf(primary).postmaster()
	d.writers.resume(t)
	primary.says(t, "but first waits for … to apply the transactions of the primary", "move", "db", "--dry-run")
	d.order(t, "error: db stays on "+primary.name+".*Nothing was changed", "move", "db", "--for", "2s")
	if d.primary(t) != primary || d.serverOf(primary).postmaster() != pid {
		t.Fatal("the primary has noticed a move that was refused")
	}
	releaseSecond()
	t.Log(primary.says(t, "the replica of db on "+first.name+" is late", "why", "db"))
	primary.says(t, "the replica of db on "+first.name+" is late", "doctor")
	d.order(t, second.name+" is active", "move", "db")
	releaseFirst()
	d.ready(t)

	t.Log("a drain chooses in the same way, also a moment after a replica has begun to be late")
	primary, replicas = d.primary(t), d.replicas(t)
	release := d.serverOf(replicas[0]).(plannedServer).holdReplay(t)
	d.writers.resume(t)
	d.order(t, replicas[1].name+" is active", "drain", "db")
	release()
	primary.mrkmctl(t, "undrain", "db")
	d.ready(t)
}

// TestPlannedStopAndTakeover: a daemon that stops waits for the next host, and a takeover passes over a late one.
func TestPlannedStopAndTakeover(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := plannedCluster(t, postgresServer)
	primary, replicas := d.primary(t), d.replicas(t)
	release := d.serverOf(replicas[0]).(plannedServer).holdReplay(t)
	primary.says(t, replicas[0].name+" is late", "why", "db")
	must(t, replicas[0].daemon.cmd.Process.Signal(syscall.SIGHUP))
	d.serverOf(primary).(*cluster).end()
	until(t, "the replica that keeps up takes over", settle, func() string {
		if d.observer.holder() != replicas[1] {
			return primary.mrkmctl(t, "why", "db")
		}
		return ""
	})
	release()
	d.ready(t)

	primary = d.primary(t)
	before := primary.mark()
	release = stopProcess(t, d.serverOf(primary), "checkpointer")
	must(t, primary.daemon.cmd.Process.Signal(syscall.SIGTERM))
	primary.waitLog(t, before, "stopping: the primary serves while it waits", settle)
	d.writers.resume(t)
	if d.primary(t) != primary {
		t.Error("the primary has moved before its checkpoint")
	}
	release()
	until(t, "the daemon ends", settle, func() string { return contains(fmt.Sprint(primary.daemon.alive()), "false") })
	d.writers.resume(t)
	d.missing(t, d.primary(t), time.Time{})
}

// TestPlannedWorkOnRedis: a move needs no further call, and the daemon restarts no such server.
func TestPlannedWorkOnRedis(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := plannedCluster(t, newRedisData)
	d.order(t, " is active", "move", "db")
	d.ready(t)
	d.order(t, "^error: no server of db was restarted: the daemon does not start", "restart", "db")
}

// slowCheckpoint: clients write until the checkpoint has ended.
func (d *databases) slowCheckpoint(t *testing.T) {
	primary := d.primary(t)
	release := stopProcess(t, d.serverOf(primary), "checkpointer")
	d.order(t, "waits for the checkpoint on "+primary.name+".*error: db stays on "+primary.name, "move", "db", "--for", "5s")
	release()
	d.order(t, " is active", "move", "db")
	d.ready(t)
}

// restartAll changes a setting that needs a restart on all hosts, and restarts them with one command.
func (d *databases) restartAll(t *testing.T, line, query, want string) {
	primary, replicas := d.primary(t), d.replicas(t)
	primary.says(t, "no server waits for a restart", "restart", "db")
	for _, s := range d.servers {
		s.(plannedServer).configure(t, line)
	}
	t.Log(primary.says(t, "(primary, restart due) … s, restart due)", "list", "db"))
	// A host that was the primary a moment ago follows before it confirms commits. Until then, a restart is refused.
	primary.says(t, " any 1 of "+replicas[0].name+", "+replicas[1].name+".", "why", "db")
	primary.says(t, "moves from "+primary.name, "restart", "db", "--dry-run")
	d.order(t, fmt.Sprintf("%s restarts .*%s restarts .*moves from %s .*%[3]s restarts", replicas[0].name, replicas[1].name, primary.name), "restart", "db", "--dry-run")
	d.order(t, fmt.Sprintf("%s has restarted .*%s has restarted .*is active.*%s has restarted", replicas[0].name, replicas[1].name, primary.name), "restart", "db")
	for i, s := range d.servers {
		if got := s.query(t, query); got != want {
			t.Errorf("%s has %s", d.data[i].name, got)
		}
	}
	d.order(t, "no server waits for a restart", "restart", "db")
}

// wrongSetting: the first server that does not start is the last one that is stopped.
func (d *databases) wrongSetting(t *testing.T) {
	replicas := d.replicas(t)
	pid := d.serverOf(replicas[1]).postmaster()
	for _, s := range d.servers {
		s.(plannedServer).configure(t, "no_such_setting = 1")
	}
	d.order(t, "STOPPED.*"+replicas[0].name+" does not come back", "restart", "db")
	if d.serverOf(replicas[1]).postmaster() != pid {
		t.Error("the second replica was restarted, too")
	}
	for _, s := range d.servers {
		s.(plannedServer).configure(t, "")
	}
	d.ready(t)
}

// stopProcess lets a background process of PostgreSQL stand still.
func stopProcess(t *testing.T, s dataServer, backendType string) (release func()) {
	t.Helper()
	var pid int
	until(t, "the server names its "+backendType+" process", settle, func() string {
		var err error
		answer := s.query(t, "SELECT pid FROM pg_stat_activity WHERE backend_type = '"+backendType+"'")
		pid, err = strconv.Atoi(answer)
		return either(err != nil, "it answers: "+answer)
	})
	must(t, syscall.Kill(pid, syscall.SIGSTOP))
	release = sync.OnceFunc(func() { kill([]int{pid}, syscall.SIGCONT) })
	t.Cleanup(release)
	return release
}

func (c *cluster) holdReplay(t *testing.T) func() {
	return stopProcess(t, c, "startup")
}

func (c *cluster) configure(t *testing.T, line string) {
	write(t, filepath.Join("/etc/postgresql", c.version, c.name, "conf.d/work.conf"), line+"\n", 0o644)
}

func (m *mysqlServer) holdReplay(t *testing.T) func() {
	c, err := m.connect(t.Context(), m.host.ns, m.host.addr)
	must(t, err)
	_, err = c.(mysqlClient).conn.ExecContext(context.Background(), "LOCK TABLES numbers READ")
	must(t, err)
	return c.close
}

func (m *mysqlServer) configure(t *testing.T, line string) {
	file := filepath.Join("/etc/netns", m.host.ns, "mysql/conf.d/work.cnf")
	must(t, os.WriteFile(file, []byte("[mysqld]\n"+line+"\n"), 0o644))
}
