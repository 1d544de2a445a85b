package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// newDataHosts returns pg-1 to pg-3, with systemd, the packages of PostgreSQL, and Murakumo without a configuration.
func newDataHosts(t *testing.T, l *lab, shared ...container.Folder) (all []*dataHost) {
	for i := range 3 {
		h := &dataHost{&systemd{container.Start(t, fmt.Sprint("pg-", i+1), shared...)}, l, fmt.Sprint("10.0.0.1", i+1)}
		h.plug(t)
		for _, program := range []string{"murakumo", "mrkmctl"} {
			container.Copy(t, filepath.Join(binaries(t), program), h.Path("/usr/bin/"+program))
		}
		h.sh(t, "ln -s murakumo /usr/bin/murakumo-install-init-script; murakumo-install-init-script")
		all = append(all, h)
	}
	t.Cleanup(func() {
		if t.Failed() || *dump {
			for _, h := range all {
				t.Logf("%s:\n%s", h.Name, h.try("mrkmctl why db; journalctl --no-pager -o cat -n 40 -u murakumo -u patroni -u vip-manager; tail -n 25 /var/log/postgresql/*"))
			}
		}
	})
	return all
}

// asWritten lets a shell of root run the commands of the manual.
const asWritten = `cd /; sudo() { if [ "$1" = -u ]; then user=$2; shift 2; runuser -u "$user" -- "$@"; else "$@"; fi; }; `

// sh runs commands that have to succeed.
func (h *dataHost) sh(t *testing.T, commands string) string {
	t.Helper()
	return h.run(t, "sh", "-ec", asWritten+commands)
}

// try returns what commands print, also if they fail.
func (h *dataHost) try(commands string) string {
	out, _ := h.Command("sh", "-c", asWritten+commands).CombinedOutput()
	return string(out)
}

// psql returns the result of a query, or its error.
func (h *dataHost) psql(query string) string {
	return strings.TrimSpace(h.try(`sudo -u postgres psql -Atc "` + query + `"`))
}

// settled waits until one host is the primary and the others follow it. It returns them in that order.
func settled(t *testing.T, hosts []*dataHost) (ordered []*dataHost) {
	t.Helper()
	hosts[0].wait(t, "one host is the primary, and the others follow", func() string {
		for i, h := range hosts {
			ordered = slices.Concat(hosts[i:], hosts[:i])
			if h.is("primary") == "" {
				return ordered[1].is("replica") + ordered[2].is("replica") + want(h.psql("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"), "2")
			}
		}
		return "no primary"
	})
	return ordered
}

// goOn waits until clients write, and logs their longest pause since a time.
func (w *writers) goOn(t *testing.T, what string, since time.Time) {
	t.Helper()
	begin := len(w.rows())
	wait(t, "clients write", time.Minute, func() string { return want(fmt.Sprint(len(w.rows()) >= begin+20), "true") })
	pause, _ := w.pause(since)
	t.Logf("%s: no write was confirmed for %v", what, pause)
}

// expectRows stops the clients, and expects all rows that were confirmed.
func (h *dataHost) expectRows(t *testing.T, w *writers) {
	t.Helper()
	w.stop()
	has := map[string]bool{}
	for _, n := range strings.Fields(h.psql("SELECT n FROM numbers")) {
		has[n] = true
	}
	if lost := slices.DeleteFunc(w.rows(), func(r row) bool { return has[fmt.Sprint(r.n)] }); len(lost) > 0 {
		t.Errorf("%d of %d confirmed rows are lost", len(lost), len(w.rows()))
	} else {
		t.Logf("all %d confirmed rows are there", len(w.rows()))
	}
}

// patroniFile has synchronous replication. Its arguments are the name and the address of the host, and the two parts
// of a patroniLayout.
const patroniFile = `scope: 17-main
name: %s
etcd: {hosts: ["10.0.0.11:2379"]}
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
bootstrap:
  %[3]s
  dcs:
    loop_wait: 2
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
      parameters: {shared_buffers: 16MB}
      pg_hba: [local all all peer, host all all 127.0.0.1/32 trust, host all all 10.0.0.0/24 trust, host replication all 10.0.0.0/24 md5, host replication all 127.0.0.1/32 md5]
postgresql:
  connect_address: "%[2]s:5432"
  bin_dir: /usr/lib/postgresql/17/bin
  pgpass: /var/lib/postgresql/17-main.pgpass
  authentication: {replication: {username: replicator, password: of-this-test}, superuser: {username: postgres, password: of-this-test}}
  %[4]s
`

// patroniLayout is where Patroni has the files of its server.
type patroniLayout struct {
	bootstrap, server string // lines of these blocks in Patroni's file; ADDRESS is that of the host
	prepare           string // commands before the first start
	data, unit        string
}

// debianLayout is Debian's template.
var debianLayout = patroniLayout{
	bootstrap: `method: pg_createcluster
  pg_createcluster: {command: /usr/share/patroni/pg_createcluster_patroni}`,
	server: `create_replica_method: [pg_clonecluster]
  pg_clonecluster: {command: /usr/share/patroni/pg_clonecluster_patroni}
  listen: "*:5432"
  use_unix_socket: true
  data_dir: /var/lib/postgresql/17/main
  config_dir: /etc/postgresql/17/main
  parameters: {unix_socket_directories: /var/run/postgresql/, logging_collector: "on", log_directory: /var/log/postgresql, log_filename: postgresql-17-main.log}`,
	prepare: "pg_dropcluster 17 main",
	data:    "/var/lib/postgresql/17/main",
	unit:    "postgresql@17-main",
}

// commonLayout is what most published files have: a data directory that no unit knows, with the configuration and the
// socket in it, and one address. The empty database of the package is still there. The link is for the test's own psql.
var commonLayout = patroniLayout{
	bootstrap: "initdb: [no-sync]",
	server: `listen: "ADDRESS:5432"
  data_dir: /data/patroni
  parameters: {unix_socket_directories: "."}`,
	prepare: "install -d -o postgres -g postgres -m 700 /data/patroni; ln -s /data/patroni/.s.PGSQL.5432 /run/postgresql/",
	data:    "/data/patroni",
	unit:    "postgresql-db",
}

const patronictl = "patronictl -c /etc/patroni/config.yml "

// startPatroni makes the hosts a cluster of Patroni with vip-manager. The first one is the leader, and runs etcd.
func startPatroni(t *testing.T, hosts []*dataHost) { debianLayout.start(t, hosts) }

func (p patroniLayout) start(t *testing.T, hosts []*dataHost) {
	needs.Program(t, "patroni", "patroni")
	write(t, hosts[0].Path("/etc/default/etcd"), "ETCD_ENABLE_V2=true\nETCD_LISTEN_CLIENT_URLS=http://10.0.0.11:2379\nETCD_ADVERTISE_CLIENT_URLS=http://10.0.0.11:2379\n", 0o644)
	hosts[0].sh(t, "systemctl start etcd")
	for i, h := range hosts {
		server := strings.ReplaceAll(p.server, "ADDRESS", h.addr)
		write(t, h.Path("/etc/patroni/config.yml"), fmt.Sprintf(patroniFile, h.Name, h.addr, p.bootstrap, server), 0o644)
		write(t, h.Path("/etc/default/vip-manager"), fmt.Sprintf("VIP_IP=%s\nVIP_MASK=24\nVIP_IFACE=eth0\nVIP_KEY=/service/17-main/leader\nVIP_HOST=%s\n"+
			"VIP_TYPE=etcd\nVIP_ENDPOINT=http://10.0.0.11:2379\n", vip, h.Name), 0o644)
		h.sh(t, p.prepare+"; systemctl enable --now patroni vip-manager")
		if i == 0 {
			h.wait(t, "Patroni has a leader", func() string { return want(h.psql("SELECT count(*) FROM pg_roles WHERE rolname = 'replicator'"), "1") })
		}
	}
	hosts[0].awaitPatroni(t)
}

// listenEverywhere does what the page says about one address in listen, after the dry run has named it.
func listenEverywhere(t *testing.T, hosts []*dataHost) {
	for _, h := range hosts {
		h.wait(t, "the dry run refuses the one address", func() string {
			out := h.try("mrkmctl adopt db --dry-run; echo status $?")
			return contains(out, "listen_addresses = '*' (in the tool") + contains(out, "status 1")
		})
		h.sh(t, `sed -i 's/^  listen: .*/  listen: "*:5432"/' /etc/patroni/config.yml; systemctl reload patroni`)
		h.wait(t, "Patroni has read its file", func() string {
			return want(h.psql("SELECT setting FROM pg_file_settings WHERE name = 'listen_addresses' ORDER BY seqno DESC LIMIT 1"), "*")
		})
	}
	hosts[0].sh(t, patronictl+"restart --force 17-main")
	hosts[0].awaitPatroni(t)
}

// awaitPatroni waits until both replicas follow this host under the names that Patroni gives them, one of them synchronously.
func (h *dataHost) awaitPatroni(t *testing.T) {
	t.Helper()
	h.wait(t, "Patroni's replicas follow", func() string {
		return want(h.psql("SELECT string_agg(sync_state, ' ' ORDER BY sync_state) FROM pg_stat_replication WHERE application_name LIKE 'pg-_' AND state = 'streaming'"), "async sync")
	})
}

// TestPatroni follows docs/start/patroni.md while a client writes. No data are copied, and no confirmed row is lost.
func TestPatroni(t *testing.T) {
	needs.OnlySoak(t)
	t.Run("debian", debianLayout.followPage)
	t.Run("common", commonLayout.followPage)
}

func (p patroniLayout) followPage(t *testing.T) {
	parallel(t)
	page, err := os.ReadFile("../../docs/start/patroni.md")
	if err != nil {
		t.Fatal(err)
	}
	own := strings.NewReplacer("10.0.0.1,10.0.0.2,10.0.0.3", "10.0.0.11,10.0.0.12,10.0.0.13", debianLayout.data, p.data, debianLayout.unit, p.unit)
	commands := regexp.MustCompile(`(?m)^ +sudo .*`).FindAllString(own.Replace(string(page)), -1)
	// next runs the next commands of the page on some hosts.
	next := func(count int, hosts ...*dataHost) (out string) {
		t.Helper()
		for _, h := range hosts {
			for _, command := range commands[:count] {
				out = h.sh(t, command+" || exit 1")
				t.Logf("%s: %s\n%s", h.Name, strings.TrimSpace(command), out)
			}
		}
		commands = commands[count:]
		return out
	}
	l := newLab(t)
	hosts := newDataHosts(t, l)
	p.start(t, hosts)
	leader, replicas := hosts[0], hosts[1:]
	leader.psql("CREATE TABLE numbers (n int)")
	for _, h := range hosts { // a copy would have other files
		h.sh(t, "ln "+p.data+"/PG_VERSION /var/lib/postgresql/first")
	}

	join := regexp.MustCompile(`murakumo init --join .*`).FindString(next(1, leader))
	keys := strings.Join(strings.Fields(leader.sh(t, "cat /etc/murakumo.key /etc/murakumo-db.key")), " ")
	for _, h := range replicas {
		h.sh(t, `printf "%s\n" `+keys+" | "+join)
	}
	if p == commonLayout {
		listenEverywhere(t, hosts)
	}
	w := l.writeRows(t, &cluster{}, nil)
	w.goOn(t, "with Patroni", time.Now())
	next(1, hosts...)

	begin := time.Now()
	next(2, leader)
	next(1, replicas...)
	next(1, leader)
	settled(t, hosts)
	w.goOn(t, "from Patroni to Murakumo", begin)
	next(1, hosts...)
	begin, stop := time.Now(), commands
	for _, h := range replicas {
		commands = stop
		next(1, h)
		h.wait(t, "systemd runs the server", func() string { return want(h.try("systemctl is-active "+p.unit), "active\n") })
		settled(t, hosts)
	}
	next(1, leader)
	hosts = settled(t, hosts)
	w.goOn(t, "the restarts and the move", begin)
	if p == commonLayout { // a repair and a start by the new unit give the same server
		begin = time.Now()
		hosts[0].sh(t, "kill -KILL $(head -n 1 "+p.data+"/postmaster.pid)")
		w.goOn(t, "a crash of the primary", begin)
		hosts = settled(t, hosts)
	}
	leader.awaitDoctor(t)
	next(1, leader)

	begin = time.Now()
	next(2, hosts[0])
	next(1, hosts...)
	leader.wait(t, "Patroni has the primary as its leader", func() string {
		return want(leader.try(patronictl+"list | awk '/Leader/ {print $2}'"), hosts[0].Name+"\n")
	})
	next(2, hosts...)
	w.goOn(t, "vip-manager has the address", begin)
	begin = time.Now()
	next(1, hosts...)
	next(2, leader)
	hosts[0].awaitPatroni(t)
	w.goOn(t, "back to Patroni", begin)

	begin = time.Now()
	leader.wait(t, "Patroni moves its leader", func() string {
		out := leader.try(patronictl + "switchover --force --leader " + hosts[0].Name)
		if strings.Contains(out, "Successfully") {
			return ""
		}
		return out
	})
	hosts[0].wait(t, "the last leader follows", func() string { return want(hosts[0].psql("SELECT status FROM pg_stat_wal_receiver"), "streaming") })
	w.goOn(t, "a switchover by Patroni", begin)
	leader.wait(t, "a server says that it is the primary", func() (answers string) {
		for _, leader = range hosts {
			answer := leader.psql("SELECT pg_is_in_recovery()")
			if answer == "f" {
				return ""
			}
			answers += leader.Name + ": " + answer + "\n"
		}
		return answers
	})
	leader.expectRows(t, w)
	for _, h := range hosts {
		h.sh(t, "test "+p.data+"/PG_VERSION -ef /var/lib/postgresql/first")
	}
	if len(commands) > 0 {
		t.Errorf("not tried: %q", commands)
	}
}

// awaitDoctor waits until the doctor names these things, or nothing about a database if there are none.
func (h *dataHost) awaitDoctor(t *testing.T, things ...string) {
	t.Helper()
	h.wait(t, fmt.Sprintf("the doctor names %q", things), func() string {
		out := strings.Join(strings.Fields(h.try("mrkmctl doctor")), " ")
		if slices.ContainsFunc(things, func(x string) bool { return !strings.Contains(out, x) }) || things == nil && regexp.MustCompile(`\bdb\b`).MatchString(out) {
			return out
		}
		return ""
	})
}
