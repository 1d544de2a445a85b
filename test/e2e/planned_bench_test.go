package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// contender is a tool that looks after three servers of PostgreSQL and their virtual IP.
type contender struct {
	servers []*cluster
	// ready waits until the primary can move, and returns it with the replica that the tool would choose.
	ready func(t *testing.T) (primary, next *cluster)
	move  func(t *testing.T, primary *cluster)
}

// TestMoveBesidePatroni measures how long clients wait during a planned move under pgbench. Both
// tools get the same servers and clients, with one synchronous replica. docs/performance.md has the figures.
func TestMoveBesidePatroni(t *testing.T) {
	needs.OnlySoak(t)
	needs.Root(t)
	var table strings.Builder
	for _, tool := range []struct {
		name  string
		start func(*testing.T) (*lab, contender)
	}{{"Murakumo", murakumoContender}, {"Patroni", patroniContender}} {
		t.Run(tool.name, func(t *testing.T) {
			l, c := tool.start(t)
			w := l.writeRows(t, c.servers[0], nil)
			w.resume(t)
			l.pgbench(t)
			plain := []time.Duration{c.measure(t, w, false), c.measure(t, w, false), c.measure(t, w, false)}
			late := c.measure(t, w, true)
			w.stop()
			primary, _ := c.ready(t)
			lost := w.missing(t, primary, time.Time{})
			if len(lost) > 0 {
				t.Errorf("%d confirmed rows are lost", len(lost))
			}
			fmt.Fprintf(&table, "\n%-8s  moves: %v  with a late replica: %v  rows: %d, lost: %d", tool.name, plain, late, len(w.rows()), len(lost))
		})
	}
	t.Log("the longest time without a confirmed commit", table.String())
}

// lateFor is how long before the command the late replica stops its replay, and how long after it.
const lateFor = 7 * time.Second

// measure moves the primary, and returns the longest time without a confirmed row.
func (c contender) measure(t *testing.T, w *writers, late bool) time.Duration {
	primary, next := c.ready(t)
	lead := time.Second // for pgbench to connect again
	if late {
		lead = lateFor
		time.AfterFunc(2*lateFor, next.holdReplay(t))
	}
	time.Sleep(lead)
	begin := time.Now()
	c.move(t, primary)
	until(t, "another server accepts writes", time.Minute, func() string {
		if slices.ContainsFunc(c.servers, func(s *cluster) bool { return s != primary && s.isPrimary(t) }) {
			return ""
		}
		return "none does"
	})
	w.resume(t)
	c.ready(t) // commits can wait again while the replicas change
	pause, _ := w.pause(begin)
	t.Logf("late: %v; clients waited for %v", late, pause)
	return pause
}

func (c *cluster) isPrimary(t *testing.T) bool {
	return c.query(t, "SELECT pg_is_in_recovery()") == "f"
}

// pgbench keeps the primary busy until the test ends. It gives up with its connections, so it is started again.
func (l *lab) pgbench(t *testing.T) {
	ns := l.plug(t, "pgbench", "10.0.0.51")
	must(t, succeeds(in(ns, "pgbench", "-h", vip, "-U", "postgres", "-i", "-s", "2", "postgres")))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			_ = in(ns, "timeout", "5", "pgbench", "-h", vip, "-U", "postgres", "-n", "-c", "4", "-R", "500", "-T", "4", "postgres").Run()
			time.Sleep(poll)
		}
	})
	t.Cleanup(func() { cancel(); running.Wait() })
}

// benchSettings let a replica be late for a while under pgbench.
const benchSettings = "shared_buffers = 128MB\nmax_wal_size = 256MB\nwal_keep_size = 256MB"

func murakumoContender(t *testing.T) (*lab, contender) {
	var c contender
	d := newDatabases(t, 1, combination{roles: make([]role, 3), voters: []int{1, 2, 3}}, func(t *testing.T, l *lab, number int) dataServer {
		s := newCluster(t, l, number)
		s.configure(t, benchSettings)
		c.servers = append(c.servers, s)
		return s
	}, "")
	clearFolder(t, d.servers[2].folder())
	d.firstStart(t)
	c.ready = func(t *testing.T) (primary, next *cluster) {
		d.awaitStandbys(t)
		return d.serverOf(d.primary(t)).(*cluster), d.serverOf(d.replicas(t)[0]).(*cluster)
	}
	c.move = func(t *testing.T, primary *cluster) { t.Log(primary.host.mrkmctl(t, "move", "db")) }
	c.ready(t)
	return d.lab, c
}

// patroniBench has Patroni's defaults, apart from synchronous_mode and the settings of the server.
const patroniBench = `scope: bench
name: %[1]s
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
etcd: {hosts: "10.0.0.11:2379,10.0.0.12:2379,10.0.0.13:2379"}
bootstrap:
  dcs:
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
      parameters: {wal_keep_size: 256MB}
      pg_hba: [local all all trust, host all all all trust, host replication all all trust]
  initdb: [data-checksums, no-sync, {wal-segsize: "1"}]
postgresql:
  listen: "*:5432"
  connect_address: "%[2]s:5432"
  data_dir: %[3]s/data
  bin_dir: %[4]s
  pgpass: %[3]s/pgpass
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
  parameters: {unix_socket_directories: %[3]s, fsync: "off", shared_buffers: 128MB, max_wal_size: 256MB, dynamic_shared_memory_type: mmap}
`

// patroniContender starts Patroni, a member of etcd and vip-manager on each host.
func patroniContender(t *testing.T) (*lab, contender) {
	var c contender
	l := newLab(t)
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin") // the pattern is valid
	for i := 1; i <= 3; i++ {
		h := &host{name: fmt.Sprintf("server-%02d", i), addr: fmt.Sprintf("10.0.0.1%d", i)}
		h.ns, h.dir = l.plug(t, h.name, h.addr), l.memory(t, h.name, 0o777)
		s := &cluster{data: h.dir + "/data", host: h}
		t.Cleanup(s.end)
		c.servers = append(c.servers, s)
		write(t, h.dir+"/patroni.yml", fmt.Sprintf(patroniBench, h.name, h.addr, h.dir, programs[len(programs)-1]), 0o644)
		write(t, h.dir+"/vip.yml", fmt.Sprintf("{ip: %s, netmask: 24, interface: eth0, trigger-key: /service/bench/leader, trigger-value: %s, dcs-type: etcd, dcs-endpoints: [\"http://%s:2379\"]}", vip, h.name, h.addr), 0o644)
		peer, client := "http://"+h.addr+":2380", "http://"+h.addr+":2379"
		for _, argv := range [][]string{
			{"etcd", "--name", h.name, "--data-dir", h.dir + "/etcd", "--enable-v2=true", "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", client, "--advertise-client-urls", client,
				"--initial-cluster", "server-01=http://10.0.0.11:2380,server-02=http://10.0.0.12:2380,server-03=http://10.0.0.13:2380"},
			{"setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "env", "-C", h.dir, "patroni", "patroni.yml"},
			{"vip-manager", "--config", h.dir + "/vip.yml"},
		} {
			start(t, t, argv[0], filepath.Join(h.dir, "log"), in(h.ns, argv...))
		}
		t.Cleanup(func() {
			if log, _ := os.ReadFile(h.dir + "/log"); t.Failed() {
				t.Logf("%s", log[max(0, len(log)-4000):])
			}
		})
	}
	c.ready = func(t *testing.T) (primary, next *cluster) {
		until(t, "Patroni has a synchronous replica, and another one", 2*time.Minute, func() string {
			i := slices.IndexFunc(c.servers, func(s *cluster) bool { return s.isPrimary(t) })
			if i < 0 {
				return "there is no primary"
			}
			primary = c.servers[i]
			name := primary.query(t, "SELECT max(application_name) FILTER (WHERE sync_state = 'sync') FROM pg_stat_replication WHERE state = 'streaming' HAVING count(*) = 2")
			if i = slices.IndexFunc(c.servers, func(s *cluster) bool { return s.host.name == name }); i < 0 {
				return "the synchronous replica is " + name
			}
			next = c.servers[i]
			return contains(run(t, "ip", "netns", "exec", next.host.ns, "curl", "-s", "-o", os.DevNull, "-w", "%{http_code}", next.host.addr+":8008/sync"), "200")
		})
		return primary, next
	}
	c.move = func(t *testing.T, primary *cluster) {
		h := primary.host
		out, err := in(h.ns, "patronictl", "-c", h.dir+"/patroni.yml", "switchover", "bench", "--leader", h.name, "--force").CombinedOutput()
		t.Log(string(out), err)
	}
	primary, _ := c.ready(t)
	primary.query(t, "CREATE TABLE numbers (n int PRIMARY KEY)")
	return l, c
}
