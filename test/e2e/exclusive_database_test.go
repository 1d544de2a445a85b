package e2e

import (
	"context"
	"database/sql"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
)

// TestExclusiveDatabase: the host of an exclusive alias with a database is cut off, while clients on both sides write as
// fast as they can, through the virtual IP and through the load balancer. No two databases accept rows at the same time.
func TestExclusiveDatabase(t *testing.T) {
	parallel(t)
	l := newLab(t)
	const file = `alias: {name: mysql, vip: ` + vip + `/24, check: "mysql_check 'root'", exclusive: true}
proxy:
  mysql: {listen: "127.0.0.1:3307", to: "mysql:3306"}`
	all := l.exclusiveHosts(t, []int{1, 2, 3}, file, file, file)
	all[0].prepareDatabase(t)
	for _, h := range all[1:] {
		run(t, "cp", "-a", "--sparse=always", filepath.Join(all[0].dir, "mysql"), h.dir)
	}
	var starting sync.WaitGroup
	for _, h := range all {
		starting.Go(func() {
			h.startDatabase(t)
			db := h.database(t, "unix", filepath.Join(h.dir, "mysqld.sock"), "root", 0, nil)
			defer db.Close()
			for _, statement := range []string{"SET GLOBAL innodb_flush_log_at_trx_commit = 0", "CREATE DATABASE test",
				"CREATE TABLE test.accepted (at BIGINT)", "CREATE USER client", "GRANT ALL ON test.* TO client"} {
				if _, err := db.ExecContext(t.Context(), statement); err != nil {
					t.Errorf("%s: %s: %v", h.name, statement, err)
				}
			}
		})
	}
	starting.Wait()
	o := observe(t, all)
	one := o.wait(t, "the first start", 20*time.Second)
	other := all[0]
	if other == one {
		other = all[1]
	}

	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	for _, h := range []*host{one, other} {
		for _, addr := range []string{vip + ":3306", "127.0.0.1:3307"} {
			writing.Go(func() { h.insert(ctx, t, addr) })
		}
	}
	time.Sleep(500 * time.Millisecond)
	cut := time.Now() // on a busy machine, the command can return after the host has released the address
	l.unplug(t, one)
	wait(t, "another host is active", 10*time.Second, func() string {
		if h := o.holder(); h == nil || h == one {
			return "not yet"
		}
		return ""
	})
	two := o.holder()
	time.Sleep(500 * time.Millisecond)
	l.plugAgain(t, one)
	healed := time.Now()
	wait(t, two.name+" accepts rows after the partition", settle, func() string {
		db := two.database(t, "unix", filepath.Join(two.dir, "mysqld.sock"), "root", 0, nil)
		defer db.Close()
		var last int64
		if err := db.QueryRowContext(t.Context(), "SELECT COALESCE(MAX(at), 0) FROM test.accepted").Scan(&last); err != nil {
			return err.Error()
		}
		if time.UnixMicro(last).Before(healed) {
			return "the last one is from " + time.UnixMicro(last).String()
		}
		return ""
	})
	time.Sleep(time.Second) // what the other host could accept now
	stop()
	writing.Wait()

	var before, after int64 // the last row of one, the first one of two
	for _, h := range all {
		db := h.database(t, "unix", filepath.Join(h.dir, "mysqld.sock"), "root", 0, nil)
		defer db.Close()
		var rows, first, last int64
		if err := db.QueryRowContext(t.Context(), "SELECT COUNT(*), COALESCE(MIN(at), 0), COALESCE(MAX(at), 0) FROM test.accepted").Scan(&rows, &first, &last); err != nil {
			t.Fatal(err)
		}
		since := func(at int64) time.Duration { return time.UnixMicro(at).Sub(cut).Round(time.Millisecond) }
		switch {
		case h == one:
			before = last
			t.Logf("%s accepted %d rows, the last one %v after it was cut off", h.name, rows, since(last))
		case h == two:
			after = first
			t.Logf("%s accepted %d rows, the first one %v after that, the last one %v after it", h.name, rows, since(first), since(last))
		case rows > 0:
			t.Errorf("%s was never active and accepted %d rows", h.name, rows)
		}
	}
	if time.UnixMicro(before).Before(cut) {
		t.Errorf("%s accepted nothing when it was cut off, so this shows nothing", one.name)
	}
	if before >= after {
		t.Error("two databases accepted rows at the same time")
	}
}

// database connects to a database. With a timeout of 0, statements take as long as they need. A nil dial function is the usual one.
func (h *host) database(t *testing.T, network, addr, user string, timeout time.Duration, dial func(ctx context.Context, network, addr string) (net.Conn, error)) *sql.DB {
	cfg := mysql.NewConfig()
	cfg.User, cfg.Net, cfg.Addr, cfg.DialFunc = user, network, addr, dial
	cfg.Timeout, cfg.ReadTimeout, cfg.Logger = timeout, timeout, &mysql.NopLogger{}
	connector, err := mysql.NewConnector(cfg)
	must(t, err)
	return sql.OpenDB(connector)
}

// insert adds rows with the time of the database until ctx is done, from this host to an address as it sees it.
func (h *host) insert(ctx context.Context, t *testing.T, addr string) {
	db := h.database(t, "tcp", addr, "client", 200*time.Millisecond, dialIn(h.ns))
	defer db.Close()
	for ctx.Err() == nil {
		// It fails while no host is active.
		_, _ = db.ExecContext(ctx, "INSERT INTO test.accepted VALUES (1000000 * UNIX_TIMESTAMP(SYSDATE(6)))")
	}
}
