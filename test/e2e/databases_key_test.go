package e2e

import (
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/testkit/needs"
)

// TestDatabaseKey: a database gets its own key while clients write, and later another one. The fourth
// host is a voter with only the auth-key. It tries each way to the data, and gets nothing.
func TestDatabaseKey(t *testing.T) {
	needs.OnlySoak(t)
	for name, server := range map[string]func(*testing.T, *lab, int) dataServer{"PostgreSQL": postgresServer, "MariaDB": newMariaDB, "Redis": newRedisData} {
		t.Run(name, func(t *testing.T) {
			needs.Root(t)
			d := newDatabases(t, 1, combination{roles: make([]role, 3), voters: []int{1, 2, 4}}, server, "")
			clearFolder(t, d.servers[2].folder())
			d.firstStart(t)
			d.writeRows(t)
			d.ready(t)
			web := d.hosts[3]
			const ofCluster = "a key for this test"
			first, second := d.keyFile(t, "first"), d.keyFile(t, "second")
			d.expectLogins(t, ofCluster)

			d.changeKey(t, "auth-key", first.path)
			d.expectLogins(t, first.derived, ofCluster)
			d.expectRefusals(t, web)
			ofWeb := server(t, d.lab, 4)
			d.addDataHostWithoutKey(t, web, ofWeb)
			d.expectRefusals(t, web)

			d.changeKey(t, first.path, second.path)
			d.expectLogins(t, second.derived, first.derived, ofCluster)
			d.endStreams(t)
			if n := d.copies; n > 0 {
				t.Errorf("the data were copied %d times", n)
			}

			// A host can still copy, and a move finds hosts at different steps.
			replica := d.replicas(t)[0]
			before := replica.mark()
			replica.says(t, "copies the data of", "rebuild", "db")
			replica.waitLog(t, before, "database: copying", settle)
			d.ready(t)
			for _, h := range d.data {
				h.setKey(t, "["+second.path+", "+first.path+"]")
			}
			replica.setKey(t, "["+first.path+", "+second.path+"]")
			d.order(t, replica.name+" is active", "move", "db", replica.name)
			d.ready(t)
			d.writers.stop()
			d.complete(t)
			if d.volatile() && ofWeb.query(t, ofWeb.sum()) != "0 rows" || !d.volatile() && !isEmpty(ofWeb.folder()) {
				t.Errorf("%s has data: %s", web.name, ofWeb.query(t, ofWeb.sum()))
			}
		})
	}
}

// databaseKey is a file with a secret, and what the passwords of the alias db follow from.
type databaseKey struct{ path, derived string }

func (d *databases) keyFile(t *testing.T, name string) databaseKey {
	secret, path := "the "+name+" key of the database", filepath.Join(d.dir, name+".key")
	write(t, path, secret+"\n", 0o600)
	return databaseKey{path, hex.EncodeToString(derive(secret, "database db"))}
}

func derive(key, purpose string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte(purpose))
	return h.Sum(nil)
}

// blockStart matches the beginning of a database in a file, with its key.
var blockStart = regexp.MustCompile(`((?:postgres|mysql|redis): \{)(key: \[.*?\], )?`)

// editFile changes the configuration, and reloads the daemon.
func (h *host) editFile(t *testing.T, edit func(string) string) {
	t.Helper()
	path, m := filepath.Join(h.dir, "murakumo.yml"), h.mark()
	text, err := os.ReadFile(path)
	must(t, err)
	write(t, path, edit(string(text)), 0o600)
	must(t, h.daemon.cmd.Process.Signal(syscall.SIGHUP))
	wait(t, h.name+" reloads", settle, func() string { return contains(strings.Join(h.lines(m.log), ""), "msg=reloaded") })
}

func (h *host) setKey(t *testing.T, list string) {
	t.Helper()
	h.editFile(t, func(text string) string { return blockStart.ReplaceAllString(text, "${1}key: "+list+", ") })
}

// changeKey takes the steps of the manual. No server restarts, and the primary stays.
func (d *databases) changeKey(t *testing.T, old, next string) {
	t.Helper()
	processes := func() (all []int) {
		for _, s := range d.servers {
			all = append(all, s.postmaster())
		}
		return all
	}
	primary, before, begin := d.primary(t), processes(), time.Now()
	for _, keys := range []string{old + ", " + next, next + ", " + old, next} {
		for _, h := range d.data {
			h.setKey(t, "["+keys+"]")
			d.writers.resume(t)
		}
		d.ready(t)
	}
	if d.primary(t) != primary || !slices.Equal(processes(), before) {
		t.Fatalf("the primary was on %s, and is on %s; the servers were %v, and are %v", primary.name, d.primary(t).name, before, processes())
	}
	pause, _ := d.writers.pause(begin)
	t.Logf("from %s to %s: clients waited for %v at most", filepath.Base(old), filepath.Base(next), pause)
}

// expectLogins waits until the current key opens each server for another data host, and no old key does.
func (d *databases) expectLogins(t *testing.T, current string, old ...string) {
	t.Helper()
	for i, h := range d.data {
		from := d.data[(i+1)%len(d.data)]
		for what, open := range d.doors(t, h) {
			until(t, fmt.Sprintf("only the current key opens %s on %s", what, h.name), settle, func() string {
				if err := open(from, current); err != nil {
					return err.Error()
				}
				if slices.ContainsFunc(old, func(key string) bool { return open(from, key) == nil || open(d.hosts[3], key) == nil }) {
					return "an old key opens it"
				}
				return ""
			})
		}
	}
}

// doors returns the ways into the server of a host whose secrets follow from a key. Redis has none.
func (d *databases) doors(t *testing.T, to *host) map[string]func(from *host, key string) error {
	all := map[string]func(*host, string) error{}
	switch d.serverOf(to).(type) {
	case *cluster:
		all["the role murakumo"] = func(from *host, key string) error {
			cfg, err := pgconn.ParseConfig("host=" + to.addr + " user=murakumo replication=true sslmode=disable connect_timeout=5")
			must(t, err)
			cfg.Password, cfg.DialFunc = hex.EncodeToString(derive(key, "postgres replication")[:16]), dialIn(from.ns)
			conn, err := pgconn.ConnectConfig(t.Context(), cfg)
			if err == nil {
				conn.Close(t.Context())
			}
			return err
		}
	case *mysqlServer:
		all["the account murakumo"] = func(from *host, key string) error {
			cfg := mysql.NewConfig()
			cfg.Net, cfg.Addr, cfg.User, cfg.DialFunc = "tcp", to.addr+":3306", "murakumo", dialIn(from.ns)
			cfg.Passwd = "Mk-" + hex.EncodeToString(derive(key, "mysql replication")[:12])
			connector, err := mysql.NewConnector(cfg)
			must(t, err)
			conn, err := connector.Connect(t.Context())
			if err == nil {
				conn.Close()
			}
			return err
		}
		if to == d.primary(t) {
			all["the port for copies"] = func(from *host, key string) error { return probeCopy(t, from, to, key) }
		}
	}
	return all
}

// probeCopy returns nil if the primary of MariaDB would send a copy to a host with this key.
func probeCopy(t *testing.T, from, to *host, key string) error {
	private := ed25519.NewKeyFromSeed(derive(key, "mysql copy"))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	raw, err := dialIn(from.ns)(ctx, "tcp", to.addr+":4444")
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { raw.Close() })
	_, err = io.ReadAll(tls.Client(raw, &tls.Config{
		InsecureSkipVerify: true, NextProtos: []string{"murakumo-probe"},
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: private}},
	}))
	return err
}

// expectRefusals gives each command about the database on a host without its key. That host still votes,
// resolves the name, and looks.
func (d *databases) expectRefusals(t *testing.T, web *host) {
	t.Helper()
	const where = "server-01, server-02, server-03"
	for _, command := range []string{
		"move db", "move db server-02", "restart db", "freeze db", "unfreeze db", "freeze all", "unfreeze all", "pause db", "resume db",
		"adopt db", "rebuild db", "accept-loss db", "promote db", "release-lease db", "delete-node server-02",
	} {
		if out := web.mrkmctl(t, strings.Fields(command)...); lacks(out, "this host lacks the key of db … "+where) != "" {
			t.Errorf("mrkmctl %s: %s", command, out)
		}
	}
	web.says(t, d.primary(t).name, "why", "db")
	d.ready(t) // all voters answer
	a, err := dig(web.ns, "127.0.0.1", "db")
	must(t, err)
	if wrong := a.want("NOERROR", "db. A "+vip); wrong != "" {
		t.Error(wrong)
	}
}

// addDataHostWithoutKey gives a host an empty server and the alias. Without a key, it would copy the data.
func (d *databases) addDataHostWithoutKey(t *testing.T, web *host, s dataServer) {
	t.Helper()
	s.on(web)
	clearFolder(t, s.folder())
	if d.volatile() {
		s.startAsUnit(t, d.life)
	}
	web.editFile(t, func(text string) string {
		return text + fmt.Sprintf("alias: {name: db, vip: %s/24, %s}\n", vip, s.block())
	})
	d.primary(t).says(t, web.name+" lacks the key of db", "doctor")
	d.primary(t).says(t, "no key in common with "+web.name, "doctor")
	switch primary := d.serverOf(d.primary(t)).(type) {
	case *cluster:
		if n := primary.query(t, "SELECT count(*) FROM pg_hba_file_rules WHERE address = '"+web.addr+"'"); n != "0" {
			t.Errorf("lines for %s in pg_hba.conf: %s", web.name, n)
		}
	case *mysqlServer:
		if n := primary.query(t, "SELECT count(*) FROM mysql.user WHERE user LIKE 'murakumo-%'"); n != "2" {
			t.Errorf("accounts of replicas: %s", n)
		}
	}
}

// endStreams cuts the connections of the replicas, which were opened with an earlier password.
func (d *databases) endStreams(t *testing.T) {
	begin := time.Now()
	switch primary := d.serverOf(d.primary(t)).(type) {
	case *cluster:
		primary.query(t, "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication")
	case *mysqlServer:
		ids := primary.query(t, "SELECT group_concat(id) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'")
		for id := range strings.SplitSeq(ids, ",") {
			primary.query(t, "KILL "+id)
		}
	}
	d.writers.resume(t)
	d.ready(t)
	pause, _ := d.writers.pause(begin)
	t.Logf("the replicas connect again: clients waited for %v at most", pause)
}
