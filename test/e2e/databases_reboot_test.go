package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// The hosts of the random faults have no systemd, and what a reboot does depends on the order of
// units. So reboots have a cluster of their own: data hosts with systemd and Debian's packages.

const rebootKind = "systemd reboots"

// slowStop delays the stop of the daemon, as a late replica does. A server that waits for the daemon
// serves meanwhile. Without the delay, chance decides whether a server that does not wait ends first.
const slowStop = `cd /etc/systemd/system; mkdir -p murakumo.service.d
	printf '[Service]\nExecStop=/bin/sleep 2\n' >murakumo.service.d/slow.conf; systemctl daemon-reload`

// debianServer is a server as Debian packages it. Its commands are for the shell of a host.
type debianServer struct {
	client dataServer // only connects
	block  string     // of the configuration
	unit   string
	// needsReplica: clients get no confirmation without a replica. So the third host has data, too, and is no witness.
	needsReplica bool
	programs     string // the package of conda-forge that takes the place of Debian's, or ""
	configure    string
	create       string // the table and the user of the clients
	rows         string // prints their numbers
}

var debianPostgres = &debianServer{
	client: &cluster{},
	block:  "postgres: {data: /var/lib/postgresql/17/main, key: auth-key}",
	unit:   "postgresql@17-main",
	configure: `cd /etc/postgresql/17/main; echo 'host all all 10.0.0.0/24 trust' >>pg_hba.conf
		printf "listen_addresses = '*'\nwal_log_hints = on\nshared_buffers = 16MB\n" >conf.d/test.conf`,
	create: `runuser -u postgres -- psql -c 'CREATE TABLE numbers (n int PRIMARY KEY)'`,
	rows:   `runuser -u postgres -- psql -Atc 'SELECT n FROM numbers'`,
}

var debianMariaDB = &debianServer{
	client: &mysqlServer{},
	block:  "mysql: {data: /var/lib/mysql, key: auth-key}",
	unit:   "mariadb",
	configure: `printf '[mysqld]\nlog_bin = log\nlog_slave_updates = 1\nbind_address = *\nskip_name_resolve\ninnodb_log_file_size = 16M\n' \
		>/etc/mysql/mariadb.conf.d/60-test.cnf`,
	create: `mariadb -e 'CREATE DATABASE test; CREATE TABLE test.numbers (n int PRIMARY KEY); CREATE USER client; GRANT ALL ON test.* TO client'`,
	rows:   `mariadb -NBe 'SELECT n FROM test.numbers'`,
}

// Debian has no MySQL. Its unit here has a name that no distribution uses.
var debianMySQL = &debianServer{
	client:   &mysqlServer{},
	block:    "mysql: {data: /var/lib/mysql, unit: orders@main, key: auth-key}",
	unit:     "orders@main",
	programs: "mysql-server-8.4",
	configure: `rm -r /usr/sbin/mariadbd /var/lib/mysql/* /etc/mysql/my.cnf; ln -sf /opt/server/bin/mysqld /usr/sbin/mysqld
		printf '%s\n' '[mysqld]' basedir=/opt/server datadir=/var/lib/mysql socket=/run/mysqld/mysqld.sock log_bin=log mysqlx=0 \
			gtid_mode=ON enforce_gtid_consistency=ON skip_name_resolve innodb_buffer_pool_size=16M innodb_redo_log_capacity=8M \
			innodb_use_native_aio=0 '!includedir /etc/mysql/conf.d/' >/etc/mysql/my.cnf
		printf '%s\n' '[Unit]' After=network.target '[Service]' User=mysql ExecStart=/usr/sbin/mysqld Restart=on-failure \
			RestartPreventExitStatus=1 RestartForceExitStatus=16 Environment=MYSQLD_PARENT_PID=1 \
			'[Install]' WantedBy=multi-user.target >/etc/systemd/system/orders@.service
		mysqld --initialize-insecure --user=mysql`,
	create: `mariadb -S /run/mysqld/mysqld.sock -e 'CREATE DATABASE test; CREATE TABLE test.numbers (n int PRIMARY KEY);
		CREATE USER client; GRANT ALL ON test.* TO client'`,
	rows: `mariadb -S /run/mysqld/mysqld.sock -NBe 'SELECT n FROM test.numbers'`,
}

var debianRedis = &debianServer{
	client:       &redisData{},
	block:        "redis: {config: /etc/redis/redis.conf, key: auth-key}",
	unit:         "redis-server",
	needsReplica: true,
	configure: `printf '%s\n' 'bind 0.0.0.0' 'requirepass ` + redisPassword + `' 'appendonly yes' 'repl-diskless-sync-delay 0' \
		>>/etc/redis/redis.conf`,
	create: `REDISCLI_AUTH=` + redisPassword + ` redis-cli -e SADD rows 0`,
	rows:   `REDISCLI_AUTH=` + redisPassword + ` redis-cli -e SMEMBERS rows`,
}

// takeReboots takes the share of the reboots from the faults that are left: as much as another kind
// has, and at least two.
func (s *series) takeReboots() int {
	kinds := 1
	for _, f := range s.kinds {
		if strings.Contains(f.name, *only) {
			kinds++
		}
	}
	share := s.left / kinds
	s.left -= share
	return max(share, 2)
}

// playReboots reboots the host of the primary and that of a replica, in turns. The daemon has to move
// the primary before its server ends, no row may be lost, and the host has to follow again without a
// command. How long clients wait is a figure of the tally.
func (s *series) playReboots(t *testing.T, server *debianServer) {
	var c tally
	defer func() { s.sum.add(c) }() // no other cluster runs yet
	l := newLab(t)
	cluster := server.found(t, l)
	primary := cluster.hosts[0]
	w := l.writeRows(t, server.client, nil)
	for turn := range s.takeReboots() {
		rebooted, kind := primary, rebootKind+" the primary"
		if turn%2 == 1 {
			isReplica := func(h *dataHost) bool { return h != primary }
			rebooted, kind = cluster.hosts[slices.IndexFunc(cluster.hosts, isReplica)], rebootKind+" a replica"
		}
		w.awaitCommit(t)
		c.begin(kind)
		from := time.Now()
		log := rebooted.shutDown(t)
		ended := time.Now()
		rebooted.plug(t)
		rebooted.run(t, "systemctl", "enable", "--now", "murakumo")
		back := time.Now()
		primary = cluster.awaitWhole(t)
		toHealth := time.Since(back)
		w.awaitCommit(t)

		pause, _ := w.pause(from)
		toCommit, _ := w.pause(ended)
		lost := server.missing(t, primary, w)
		s.over(kind, pause)
		c.countReturn(toCommit, toHealth)
		c.countLost(lost)
		c.note(t, "%s was rebooted: no commit for %v", rebooted.Name, pause)
		var wrong []string
		if lost > 0 {
			wrong = append(wrong, fmt.Sprintf("LOST: %d rows", lost))
		}
		if primary == rebooted || strings.Contains(log, "the server has ended") {
			wrong = append(wrong, "UNPLANNED: the server ended before the daemon had moved the primary")
		}
		if len(wrong) > 0 {
			c.outcome().failed++
			t.Errorf("%s. The daemon logged:\n%s", strings.Join(wrong, "; "), log)
		}
	}
	c.rows = len(w.rows())
}

// systemdCluster is a cluster whose data hosts have systemd.
type systemdCluster struct {
	*debianServer
	hosts []*dataHost
}

// found starts a cluster, and returns when all replicas follow its first host.
func (s *debianServer) found(t *testing.T, l *lab) *systemdCluster {
	t.Helper()
	const file = `auth-key: a key for this test
host: %s, %s
initial-nodes: 10.0.0.11, 10.0.0.12
arbiter: {voters: [10.0.0.11, 10.0.0.12, 10.0.0.13], lease: 2}
`
	install := func(name, addr string) *dataHost {
		h := &dataHost{&systemd{container.Start(t, name)}, l, addr}
		h.plug(t)
		for _, program := range []string{"murakumo", "mrkmctl"} {
			container.Copy(t, filepath.Join(binaries(t), program), h.Path("/usr/bin/"+program))
		}
		write(t, h.Path("/etc/murakumo.yml"), fmt.Sprintf(file, addr, name)+
			fmt.Sprintf("log-path: /var/log/murakumo/log\nalias: {name: db, vip: %s/24, %s}\n", vip, s.block), 0o600)
		if s.programs != "" {
			run(t, "cp", "-a", filepath.Dir(needs.Conda(t, s.programs)), h.Path("/opt/server"))
		}
		h.shell(t, s.configure)
		h.shell(t, "mkdir -p /var/log/murakumo; ln -s murakumo /usr/bin/murakumo-install-init-script; murakumo-install-init-script")
		h.shell(t, slowStop)
		h.run(t, "systemctl", "enable", "--now", s.unit, "murakumo")
		return h
	}
	c := &systemdCluster{debianServer: s, hosts: []*dataHost{install("server-01", "10.0.0.11"), install("server-02", "10.0.0.12")}}
	if s.needsReplica {
		c.hosts = append(c.hosts, install("server-03", "10.0.0.13"))
	} else {
		witness := l.addHost(t, "server-03", "10.0.0.13", "master", binaries(t))
		write(t, filepath.Join(witness.dir, "murakumo.yml"), fmt.Sprintf(file, witness.addr, witness.name)+
			fmt.Sprintf("socket: %s\nworking-dir: %s\nlog-path: %s\n", witness.socket(), witness.dir, witness.logPath()), 0o600)
		witness.startDaemon(t)
	}
	primary := c.hosts[0]
	primary.wait(t, "the server has the table", func() string {
		out, err := primary.Command("sh", "-ec", "cd /; "+s.create).CombinedOutput()
		return either(err != nil, fmt.Sprintf("%v: %s", err, out))
	})
	primary.wait(t, "the first host adopts its data", primary.mrkmctl("--adopt", "db"))
	primary.wait(t, "the first host is the primary", func() string { return primary.is("primary") })
	for _, replica := range c.hosts[1:] {
		replica.wait(t, replica.Name+" copies", replica.mrkmctl("--rebuild", "db"))
	}
	c.awaitWhole(t)
	return c
}

// missing returns how many confirmed rows a host lacks.
func (s *debianServer) missing(t *testing.T, h *dataHost, w *writers) (lost int) {
	t.Helper()
	confirmed, has := w.rows(), map[string]bool{}
	for n := range strings.FieldsSeq(h.shell(t, s.rows)) {
		has[n] = true
	}
	for _, r := range confirmed {
		if !has[strconv.Itoa(r.n)] {
			lost++
		}
	}
	return lost
}

// awaitWhole waits until all other hosts follow a primary and one of them can take over. It returns the primary.
func (c *systemdCluster) awaitWhole(t *testing.T) (primary *dataHost) {
	t.Helper()
	until(t, "all replicas follow", 2*time.Minute, func() string {
		i := slices.IndexFunc(c.hosts, func(h *dataHost) bool { return h.is("primary") == "" })
		if i < 0 {
			return "no host is the primary"
		}
		primary = c.hosts[i]
		for _, h := range c.hosts {
			if wrong := h.is("replica"); h != primary && wrong != "" {
				return wrong
			}
		}
		why, _ := primary.Command("mrkmctl", "--why", "db").CombinedOutput() // after an error, it lacks the sentence
		return contains(string(why), "Synchronous standby: ")
	})
	return primary
}

// shutDown lets systemd stop all units, and boots the host again. It returns what the daemon logged
// meanwhile. The host boots without its network, so its daemon is left disabled.
func (h *dataHost) shutDown(t *testing.T) (log string) {
	t.Helper()
	before := h.log()
	h.run(t, "systemctl", "disable", "murakumo")
	_ = h.Command("systemctl", "--no-block", "exit").Run() // the shutdown can end this command, too
	until(t, h.Name+" shuts down", 3*time.Minute, func() string {
		_, err := os.Stat(h.Path("/"))
		return either(err == nil, "its systemd still runs")
	})
	_ = in(h.lab.bridge, "ip", "link", "delete", "to-"+h.Name).Run() // the kernel may have removed it with the host
	h.Reboot(t)
	return strings.TrimPrefix(h.log(), before)
}

func (h *dataHost) shell(t *testing.T, script string) string {
	t.Helper()
	return h.run(t, "sh", "-ec", "cd /; "+script)
}

// awaitCommit waits until a further row is confirmed.
func (w *writers) awaitCommit(t *testing.T) {
	t.Helper()
	from := time.Now()
	until(t, "clients write", settle, func() string { return either(len(w.since(from)) == 0, "no row is confirmed") })
}
