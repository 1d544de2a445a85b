package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// dataHost is a host whose systemd starts PostgreSQL by the unit of the distribution.
type dataHost struct {
	*systemd
	lab  *lab
	addr string
}

// TestPostgresSystemd: two hosts with the packages of the distribution, and a witness. Whatever administrators do with the
// server, each start is one as a replica, and no confirmed row is missing.
func TestPostgresSystemd(t *testing.T) {
	parallel(t)
	l := newLab(t)
	const file = `auth-key: a key for this test
host: %s, %s
initial-nodes: 10.0.0.11, 10.0.0.12
arbiter: {voters: [10.0.0.11, 10.0.0.12, 10.0.0.13], lease: 2}
`
	witness := l.addHost(t, "server-03", "10.0.0.13", "master", binaries(t))
	write(t, filepath.Join(witness.dir, "murakumo.yml"), fmt.Sprintf(file, witness.addr, witness.name)+
		fmt.Sprintf("socket: %s\nworking-dir: %s\nlog-path: %s\n", witness.socket(), witness.dir, witness.logPath()), 0o600)
	witness.startDaemon(t)
	var all []*dataHost
	for i := range 2 {
		h := &dataHost{&systemd{container.Start(t, fmt.Sprintf("server-%02d", i+1))}, l, fmt.Sprintf("10.0.0.1%d", i+1)}
		h.plug(t)
		for _, program := range []string{"murakumo", "mrkmctl"} {
			container.Copy(t, filepath.Join(binaries(t), program), h.Path("/usr/bin/"+program))
		}
		write(t, h.Path("/etc/murakumo.yml"), fmt.Sprintf(file, h.addr, h.Name)+
			"log-path: /var/log/murakumo.log\nalias: {name: db, vip: "+vip+"/24, postgres: {data: /var/lib/postgresql/17/main, key: auth-key}}\n", 0o600)
		write(t, h.Path("/etc/postgresql/17/main/conf.d/test.conf"), "listen_addresses = '*'\nwal_log_hints = on\nshared_buffers = 16MB\nfsync = off\n", 0o644)
		write(t, h.Path("/etc/postgresql/17/main/pg_hba.conf"), "local all all peer\nhost all all 10.0.0.0/24 trust\n", 0o644)
		h.run(t, "sh", "-ec", "ln -s murakumo /usr/bin/murakumo-install-init-script; murakumo-install-init-script; systemctl enable --now postgresql murakumo")
		all = append(all, h)
	}
	one, two := all[0], all[1]
	t.Cleanup(func() {
		if t.Failed() || *dump {
			for _, h := range all {
				out, _ := h.Command("sh", "-c", "mrkmctl list; mrkmctl why db; systemctl status --no-pager postgresql@17-main; cat /var/log/murakumo.log; tail -n 100 /var/log/postgresql/*").CombinedOutput()
				t.Logf("%s:\n%s", h.Name, out)
			}
		}
	})
	one.wait(t, "the first host adopts its data", one.mrkmctl("--adopt", "db"))
	one.wait(t, "the first host is the primary", func() string { return one.is("primary") })
	fast := l.slowDown(t, two.Name, "2mbit")
	two.wait(t, "the second host copies", two.mrkmctl("--rebuild", "db"))
	if needs.Soak() {
		two.restartDuringCopy(t)
	}
	fast()
	two.wait(t, "the second host follows", func() string { return two.is("replica") })
	one.run(t, "su", "postgres", "-c", "psql -c 'CREATE TABLE numbers (n int)'")
	w := l.writeRows(t, &cluster{}, nil)

	primary := func() (h, other *dataHost) {
		t.Helper()
		wait(t, "one host is the primary, and the other one follows", 30*time.Second, func() string {
			for i, x := range all {
				if x.is("primary") == "" && all[1-i].is("replica") == "" {
					h, other = x, all[1-i]
					return ""
				}
			}
			return "not yet"
		})
		begin := len(w.rows())
		wait(t, "clients write", 20*time.Second, func() string {
			if n := len(w.rows()) - begin; n < 20 {
				return fmt.Sprintf("%d rows", n)
			}
			return ""
		})
		return h, other
	}

	_, replica := primary()
	replica.run(t, "systemctl", "stop", "postgresql") // the daemon starts the server again at once
	replica.wait(t, "settings can be reloaded after the server was stopped", func() string {
		out, _ := replica.Command("systemctl", "reload", "postgresql").CombinedOutput()
		return string(out)
	})
	replica.upgrade(t)
	replica.wait(t, "the new program runs", replica.program)
	h, _ := primary()
	if h == replica {
		t.Error("the upgrade of the replica has moved the primary")
	}

	// failOver harms the server of the primary, and returns that host once the other one has taken over. On a busy machine, a
	// check of the replica can fail just then. The primary is right to go on in that case, so only make soak has no second try.
	failOver := func(what string, harm func(*dataHost)) *dataHost {
		t.Helper()
		for try := 1; ; try++ {
			h, other := primary()
			h.wait(t, "the other host could take over", h.says(other.Name+" would take over", "why", "db"))
			begin, timeline := time.Now(), h.timeline()
			harm(h)
			h.wait(t, "a server is promoted", func() string {
				if max(h.timeline(), other.timeline()) > timeline {
					return ""
				}
				return "none is beyond timeline " + timeline
			})
			if after, _ := primary(); after == other {
				pause, _ := w.pause(begin)
				t.Logf("%s: no write was confirmed for %v", what, pause)
				return h
			}
			if t.Logf("%s, and no other host took over", what); try == 3 || needs.Soak() {
				t.FailNow()
			}
		}
	}
	h = failOver("the server of the primary was upgraded", func(h *dataHost) { h.upgrade(t) })
	h.wait(t, "the new program runs", h.program)
	failOver("a process of the primary crashed", func(h *dataHost) {
		h.run(t, "su", "postgres", "-c", `cd / && kill -KILL "$(psql -Atc "SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'")"`)
	})

	after, other := primary()
	after.wait(t, "the other host could take over", after.says(other.Name+" would take over", "why", "db"))
	begin := time.Now()
	after.run(t, "systemctl", "disable", "murakumo")
	after.Reboot(t)
	after.wait(t, "without the daemon, the server starts as a replica", func() string {
		out, _ := after.Command("su", "postgres", "-c", "psql -Atc 'SELECT pg_is_in_recovery(), current_setting($$synchronous_standby_names$$)'").CombinedOutput()
		return want(string(out), "t|this_server_is_a_replica\n")
	})
	after.plug(t)
	after.run(t, "systemctl", "start", "murakumo")
	h, _ = primary()
	pause, _ := w.pause(begin)
	t.Logf("the primary lost its power: no write was confirmed for %v", pause)

	w.stop()
	var confirmed []string
	for _, r := range w.rows() {
		confirmed = append(confirmed, fmt.Sprint(r.n))
	}
	got := h.run(t, "su", "postgres", "-c", "psql -Atc 'SELECT count(*) FROM numbers WHERE n IN ("+strings.Join(confirmed, ",")+")'")
	if got != fmt.Sprintln(len(confirmed)) {
		t.Errorf("%d rows were confirmed, and %s of them are there", len(confirmed), got)
	}
}

// upgrade does what the package of the server does: it stops the server, replaces the programs, and starts the server unless
// it runs. Meanwhile the daemon has started the old one.
func (h *dataHost) upgrade(t *testing.T) {
	t.Helper()
	h.run(t, "systemctl", "stop", "postgresql@17-*")
	h.wait(t, "the daemon starts the server again", h.program)
	h.run(t, "sh", "-ec", "cd /usr/lib/postgresql/17/bin; cp postgres next; mv next postgres; systemctl start postgresql")
}

// timeline returns the timeline of a server that accepts writes, in eight hexadecimal digits, or "".
func (h *dataHost) timeline() string {
	out, _ := h.Command("su", "postgres", "-c", "psql -Atc 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)'").Output()
	return strings.TrimSpace(string(out))
}

// program reports that the server does not run with the present program.
func (h *dataHost) program() string {
	out, err := h.Command("sh", "-ec", "readlink /proc/$(head -n 1 /var/lib/postgresql/17/main/postmaster.pid)/exe").CombinedOutput()
	if err != nil {
		return string(out)
	}
	return want(string(out), "/usr/lib/postgresql/17/bin/postgres\n")
}

// plug connects the host with the lab.
func (h *dataHost) plug(t *testing.T) {
	t.Helper()
	port := "to-" + h.Name
	run(t, "ip", "link", "add", "name", "eth0", "netns", h.PID(), "type", "veth", "peer", "name", port, "netns", h.lab.bridge)
	run(t, "ip", "-n", h.lab.bridge, "link", "set", port, "master", "br0", "up")
	for _, args := range []string{"addr add " + h.addr + "/24 dev eth0", "link set eth0 up"} {
		if out, err := h.InNetwork(append([]string{"ip"}, strings.Fields(args)...)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v\n%s", args, err, out)
		}
	}
}

// mrkmctl returns a condition that holds when the command succeeds.
func (h *dataHost) mrkmctl(args ...string) func() string {
	return func() string {
		out, err := h.Command(append([]string{"mrkmctl"}, args...)...).CombinedOutput()
		if err != nil {
			return string(out)
		}
		return ""
	}
}

// says returns a condition that holds when the output of mrkmctl has a text.
func (h *dataHost) says(text string, args ...string) func() string {
	return func() string {
		out, _ := h.Command(append([]string{"mrkmctl"}, args...)...).CombinedOutput()
		if strings.Contains(string(out), text) {
			return ""
		}
		return "no " + text + " in: " + string(out)
	}
}

// is reports that mrkmctl list does not show this state for the database of this host.
func (h *dataHost) is(state string) string {
	out, _ := h.Command("mrkmctl", "-L", "db").CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, h.addr+" ") && strings.Contains(line, "("+state) {
			return ""
		}
	}
	return string(out)
}
