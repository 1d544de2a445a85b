package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestPostgresSettings: while a client writes, an operator changes one host only, and later lowers and raises a limit on all.
func TestPostgresSettings(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	l := newLab(t)
	hosts := newDataHosts(t, l)
	const folder = "/etc/postgresql/17/main/"
	for _, h := range hosts {
		write(t, h.Path("/etc/murakumo.yml"), fmt.Sprintf("auth-key: a key for this test\nhost: %s, %s\ninitial-nodes: 10.0.0.11, 10.0.0.12\narbiter: {voters: [10.0.0.11, 10.0.0.12, 10.0.0.13]}\n"+
			"alias: {name: db, vip: %s/24, postgres: {data: /var/lib/postgresql/17/main, key: auth-key}}\n", h.addr, h.Name, vip), 0o600)
		write(t, h.Path(folder+"conf.d/test.conf"), "listen_addresses = '*'\nwal_log_hints = on\nshared_buffers = 16MB\n", 0o644)
		write(t, h.Path(folder+"pg_hba.conf"), "local all all peer\nhost all all 10.0.0.0/24 trust\n", 0o644)
	}
	first := hosts[0]
	const locale = "localedef -i de_DE -f UTF-8 de_DE.UTF-8"
	first.sh(t, locale)
	for _, h := range hosts {
		h.sh(t, "systemctl enable --now postgresql murakumo")
	}
	first.wait(t, "the first host adopts its data", first.mrkmctl("--adopt", "db"))
	for _, h := range hosts[1:] {
		h.wait(t, "another host copies", h.mrkmctl("--rebuild", "db"))
	}
	settled(t, hosts)
	first.psql("CREATE TABLE numbers (n int)")
	w := l.writeRows(t, &cluster{}, nil)
	first.awaitDoctor(t)
	restart := func(hosts ...*dataHost) {
		t.Helper()
		for _, h := range hosts {
			const started = "SELECT 'at', pg_postmaster_start_time()"
			before := h.psql(started)
			h.try("systemctl stop postgresql@17-main")
			h.wait(t, "the daemon starts the server", func() string {
				now := h.psql(started)
				return want(fmt.Sprint(now != before && strings.HasPrefix(now, "at|")), "true")
			})
		}
	}

	t.Log("only the primary has a locale, a library and two settings")
	const library = "/usr/lib/postgresql/17/lib/pg_trgm.so"
	first.sh(t, `sudo -u postgres psql -c "CREATE DATABASE app TEMPLATE template0 ENCODING UTF8 LOCALE 'de_DE.UTF-8'" -c 'CREATE EXTENSION pg_trgm'
		printf "archive_command = 'true password'\njit = off\n" >`+folder+"conf.d/own.conf")
	for _, h := range hosts[1:] {
		h.sh(t, "mv "+library+" /root")
	}
	first.awaitDoctor(t, "pg-2 cannot serve all clients of db: it lacks the library pg_trgm, the locale de_DE.UTF-8", "archive_command is not set (primary: set); jit is not set (primary: off)")
	t.Log(first.try("mrkmctl doctor"))
	first.wait(t, "a move to a host that cannot serve is refused", func() string {
		if out := first.try("mrkmctl move db pg-2 --dry-run"); !strings.Contains(out, "the library pg_trgm") {
			return out
		}
		return ""
	})
	first.sh(t, "rm "+folder+"conf.d/own.conf")
	for _, h := range hosts[1:] {
		h.sh(t, "mv /root/pg_trgm.so "+library+"; "+locale)
		restart(h)
		settled(t, hosts)
	}
	first.awaitDoctor(t)

	limit := func(value string) {
		for _, h := range hosts {
			h.sh(t, "echo max_connections = "+value+" >"+folder+"conf.d/limit.conf; systemctl reload postgresql")
		}
	}
	expect := func(value string) {
		t.Helper()
		hosts = settled(t, hosts)
		for _, h := range hosts {
			if has := h.psql("SHOW max_connections"); has != value {
				t.Fatalf("%s has max_connections = %s, want %s", h.Name, has, value)
			}
		}
	}
	t.Log("a replica restarts with a lower limit before the primary does")
	limit("60")
	restart(hosts[1])
	hosts[1].sh(t, "systemctl restart murakumo")
	expect("100")
	first.awaitDoctor(t, "pg-2 ignores max_connections = 60", "has higher limits than its files")
	t.Log(first.try("mrkmctl doctor"))
	if out := first.try("mrkmctl restart db"); !strings.Contains(out, "max_connections = 60 is lower than on the primary pg-1") {
		t.Errorf("restarts that lower nothing: %s", out)
	}

	t.Log("the steps of the remedy")
	begin := time.Now()
	for _, h := range hosts[1:] {
		h.sh(t, "mrkmctl drain db")
	}
	first.sh(t, "systemctl restart murakumo")
	settled(t, hosts)
	restart(first)
	settled(t, hosts)
	for _, h := range hosts[1:] {
		h.sh(t, "mrkmctl undrain db")
	}
	first.wait(t, "the replicas restart", func() string {
		return contains(first.try("mrkmctl restart db")+hosts[1].psql("SHOW max_connections")+hosts[2].psql("SHOW max_connections"), "6060")
	})
	expect("60")
	w.goOn(t, "a lower limit", begin)
	first.awaitDoctor(t)

	t.Log("a higher limit")
	limit("200")
	first.sh(t, "mrkmctl restart db")
	expect("200")
	first.awaitDoctor(t)
	hosts[0].expectRows(t, w)
}
