package install

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"

	"murakumo/internal/testkit/compat"
	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// A product is a database server, as the manual of the last release sets it up. Its commands run on a host.
type product struct {
	name    string
	option  string // of murakumo init
	prepare string // configures and starts the server
	create  string // makes the table and the user
	rows    string // prints the rows
	// connect returns a function that writes a row at the virtual IP. It returns nil when the row is confirmed.
	connect func(*testing.T, *lan) func(ctx context.Context, row int) error
}

var products = []product{{
	name: "PostgreSQL", option: "--postgres",
	prepare: `printf "listen_addresses = '*'\nwal_log_hints = on\nshared_buffers = 16MB\n" >/etc/postgresql/17/main/conf.d/ha.conf &&
		echo 'host all app 10.0.0.0/24 trust' >>/etc/postgresql/17/main/pg_hba.conf && systemctl enable --now postgresql`,
	create:  `cd / && su postgres -c "psql -Xc 'create role app login; create table numbers (n bigint primary key); grant all on numbers to app'"`,
	rows:    `cd / && su postgres -c "psql -XAtc 'select * from numbers'"`,
	connect: connectPostgres,
}, {
	name: "MariaDB", option: "--mysql",
	prepare: `printf '[mysqld]\nlog_bin = log\nlog_slave_updates = 1\nbind_address = *\ninnodb_buffer_pool_size = 32M\ninnodb_log_file_size = 16M\nskip_name_resolve\n' \
		>/etc/mysql/mariadb.conf.d/60-ha.cnf && systemctl enable --now mariadb`,
	create:  `mariadb -e "create database shop; create table shop.numbers (n bigint primary key); create user app@'%'; grant all on shop.* to app@'%'"`,
	rows:    `mariadb -NBe 'select * from shop.numbers'`,
	connect: connectMariaDB,
}, {
	name: "Redis", option: "--program /usr/share/murakumo/murakumo-redis",
	prepare: `printf 'bind 0.0.0.0\nrequirepass secret\nappendonly yes\nrepl-diskless-sync-delay 0\n' >>/etc/redis/redis.conf && systemctl enable --now redis-server`,
	create:  `REDISCLI_AUTH=secret redis-cli SET a b`,
	rows:    `REDISCLI_AUTH=secret redis-cli SMEMBERS numbers`,
	connect: connectRedis,
}}

// unpacked is how long a package is unpacked and not configured, as in an apt upgrade with other packages. The daemon of one
// release then runs with the files of another, for longer than a takeover needs.
const unpacked = 15 * time.Second

// lastPackage returns the package of the last release. Its Makefile can name a version of nfpm that the cache lacks.
func lastPackage(t *testing.T) string {
	t.Helper()
	last := compat.Last()
	tools, _ := filepath.Glob(needs.Cache + "/tools/nfpm-v*[0-9]")
	if len(tools) == 0 {
		t.Fatal("the cache has no nfpm: run make deps")
	}
	dir := once(t, last.Name, func(dir string) { build(t, last.Source(t), "v"+last.Name, "deb", "amd64", dir, "NFPM="+tools[0]) })
	return one(t, dir+"/*.deb")
}

// TestRollingUpgrade: three hosts with a database get the present package in place of that of the last release, one after the other,
// and return. The primary stays where it is, and no confirmed row is lost. After each way, another host can take over.
func TestRollingUpgrade(t *testing.T) {
	needs.OnlySoak(t)
	debs := map[string]string{"last": lastPackage(t), "present": uncompressed(t)}
	for _, p := range products {
		t.Run(p.name, func(t *testing.T) {
			s := &site{t: t, start: time.Now()}
			l := s.cluster(p, debs)
			w := startWriter(t, p.connect(t, l))
			hosts := slices.Clone(l.hosts) // the primary is the first
			for _, release := range []string{"present", "last"} {
				s.complete(p, hosts, w)
				holders := l.watchVIP(t, hosts[0])
				for _, h := range []*container.Host{hosts[1], hosts[0], hosts[2]} { // so each release follows the other one
					s.sh(h, "dpkg --unpack /root/"+release+".deb")
					time.Sleep(unpacked)
					more(t, &w.count, "confirmed rows")
					s.sh(h, "dpkg --configure murakumo")
					s.wait(h, "the daemon is that of the package", "test /proc/$(systemctl show -P MainPID murakumo)/exe -ef /usr/bin/murakumo")
					if got := holders(); len(got) > 1 {
						t.Fatalf("%s package on %s: the hosts with the virtual IP were %q\n%s", release, h.Name, got, s.sh(h, "mrkmctl --why db; journalctl --no-pager -u murakumo"))
					}
					s.complete(p, hosts, w)
				}
				if got := holders(); len(got) > 1 {
					t.Fatalf("%s package: the hosts with the virtual IP were %q", release, got)
				}
				s.wait(hosts[0], "the primary has moved", "mrkmctl --move db "+hosts[1].Name)
				hosts = append(hosts[1:], hosts[0])
			}
			s.complete(p, hosts, w)
		})
	}
}

// cluster sets up three hosts with the last release. The first one has the primary.
func (s *site) cluster(p product, debs map[string]string) *lan {
	l := connectLAN(s.t, container.Start(s.t, "db-1"), container.Start(s.t, "db-2"), container.Start(s.t, "db-3"))
	first := l.hosts[0]
	for _, h := range l.hosts {
		for name, deb := range debs {
			container.Copy(s.t, deb, h.Path("/root/"+name+".deb"))
		}
		s.sh(h, p.prepare+" && dpkg -i /root/last.deb")
	}
	init := "murakumo init --service db --vip 10.0.0.100/24 --voters 10.0.0.1,10.0.0.2,10.0.0.3 " + p.option
	s.sh(first, init)
	keys := strings.Join(strings.Fields(s.sh(first, "cat /etc/murakumo.key /etc/murakumo-db.key")), " ")
	for _, h := range l.hosts[1:] {
		s.sh(h, `printf "%s\n" `+keys+" | "+init+" --join 10.0.0.1 --database-key")
	}
	s.wait(first, "the table is there", p.create)
	s.wait(first, "its data are chosen", "mrkmctl --adopt db | grep 'is the primary'")
	for _, h := range l.hosts[1:] {
		s.wait(h, "it copies the data", "mrkmctl -L db | grep '^\\*.*(replica' || mrkmctl --rebuild db | grep 'copies the data'")
	}
	return l
}

// complete waits until the first host has the primary, the others follow, and clients write. The primary has each confirmed row.
func (s *site) complete(p product, hosts []*container.Host, w *writer) {
	s.t.Helper()
	s.wait(hosts[0], "it has the primary", `mrkmctl -L db | grep '^\*.*(primary'`) // the star marks its own records
	for _, h := range hosts {
		s.wait(h, "it knows two replicas", "test $(mrkmctl -L db | grep -c '(replica') = 2")
	}
	more(s.t, &w.count, "confirmed rows")
	confirmed := w.confirmed()
	out, err := hosts[0].Command("sh", "-c", p.rows).Output()
	if err != nil {
		s.t.Fatalf("%s: %v", p.rows, err)
	}
	stored := map[string]bool{}
	for row := range strings.FieldsSeq(string(out)) {
		stored[row] = true
	}
	all := len(confirmed)
	if lost := slices.DeleteFunc(confirmed, func(row int) bool { return stored[strconv.Itoa(row)] }); len(lost) > 0 {
		s.t.Fatalf("%s lacks %d of %d confirmed rows: %v", hosts[0].Name, len(lost), all, lost)
	}
	s.t.Logf("%s has all %d confirmed rows", hosts[0].Name, all)
}

// A writer writes 20 rows per second, and remembers those that were confirmed.
type writer struct {
	count atomic.Int64
	mu    sync.Mutex
	rows  []int
}

func startWriter(t *testing.T, write func(context.Context, int) error) *writer {
	w, row := new(writer), 0
	repeat(t, 50*time.Millisecond, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		if row++; write(ctx, row) == nil {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.rows = append(w.rows, row)
			w.count.Add(1)
		}
	})
	return w
}

func (w *writer) confirmed() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.rows)
}

func connectPostgres(t *testing.T, l *lan) func(context.Context, int) error {
	cfg, err := pgx.ParseConfig("postgres://app@10.0.0.100/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	cfg.DialFunc = l.Dial
	var conn *pgx.Conn
	return func(ctx context.Context, row int) (err error) {
		if conn == nil {
			if conn, err = pgx.ConnectConfig(ctx, cfg); err != nil {
				return err
			}
		}
		if _, err = conn.Exec(ctx, "insert into numbers values ($1)", row); err != nil {
			conn.Close(ctx)
			conn = nil
		}
		return err
	}
}

func connectMariaDB(t *testing.T, l *lan) func(context.Context, int) error {
	cfg := mysql.NewConfig()
	cfg.User, cfg.Net, cfg.Addr, cfg.DBName, cfg.DialFunc, cfg.Logger = "app", "tcp", "10.0.0.100:3306", "shop", l.Dial, new(mysql.NopLogger)
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		t.Fatal(err)
	}
	db := sql.OpenDB(connector)
	t.Cleanup(func() { db.Close() })
	return func(ctx context.Context, row int) error {
		_, err := db.ExecContext(ctx, "insert into numbers values (?)", row)
		return err
	}
}

// connectRedis counts a row as confirmed when a replica has it.
func connectRedis(_ *testing.T, l *lan) func(context.Context, int) error {
	return func(ctx context.Context, row int) error {
		conn, err := l.Dial(ctx, "tcp", "10.0.0.100:6379")
		if err != nil {
			return err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		if _, err := fmt.Fprintf(conn, "AUTH secret\r\nSADD numbers %d\r\nWAIT 1 500\r\n", row); err != nil {
			return err
		}
		responses := bufio.NewReader(conn)
		for _, good := range [][]string{{"+OK"}, {":1"}, {":1", ":2"}} {
			if line, err := responses.ReadString('\n'); !slices.Contains(good, strings.TrimSpace(line)) {
				return fmt.Errorf("the response is %q (%v)", line, err)
			}
		}
		return nil
	}
}
