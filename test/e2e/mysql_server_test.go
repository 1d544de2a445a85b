package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"murakumo/internal/testkit/needs"
)

// mysqlServer is a server of MariaDB or MySQL with a configuration as Debian has it: in /etc/mysql of its host.
type mysqlServer struct {
	program, data string
	host          *host
}

func newMariaDB(t *testing.T, l *lab, number int) dataServer {
	t.Helper()
	m := newMySQLServer(t, l, number, "/usr/sbin/mariadbd", `log_slave_updates = 1
innodb_log_file_size = 4M
innodb_log_buffer_size = 2M
aria_pagecache_buffer_size = 1M
key_buffer_size = 64K`)
	from := prepared(t, "mariadb", func(dir string) {
		run(t, "env", "TMPDIR="+dir, "mariadb-install-db", "--no-defaults", "--datadir="+dir+"/data", "--user=mysql", "--auth-root-authentication-method=socket",
			"--skip-test-db", "--innodb-log-file-size=4M", "--innodb-log-buffer-size=2M")
		run(t, "rm", "-r", dir+"/data/sys") // a hundred views, which each copy would have to carry
	})
	run(t, "cp", "-a", from+"/data/.", m.data)
	return m
}

func newMySQL(t *testing.T, l *lab, number int) dataServer {
	t.Helper()
	program := filepath.Join(needs.Conda(t, "mysql-server-8.4"), "mysqld")
	base := filepath.Dir(filepath.Dir(program))
	from := prepared(t, "mysql", func(dir string) {
		run(t, program, "--no-defaults", "--initialize-insecure", "--user=mysql", "--basedir="+base, "--datadir="+dir+"/data", "--tmpdir="+dir, "--innodb-redo-log-capacity=8M", "--innodb-doublewrite=0")
		// The daemon prefers MariaDB, so it gets a /usr/sbin without that. `ip netns exec` has given it mounts of its own.
		run(t, "sh", "-ec", `cd "$0"; mv data/*.pem .; rm data/auto.cnf; mkdir sbin; ln -s "$1" sbin/; ln -s "$2/mrkmctl" .`, dir, program, binaries(t))
		write(t, dir+"/murakumo", fmt.Sprintf("#!/bin/sh -e\nmount --bind %s/sbin /usr/sbin\nexec %s/murakumo \"$@\"\n", dir, binaries(t)), 0o755)
	})
	l.bin = from
	// Without keys, each new server would make some. The driver needs performance_schema, but none of its statistics.
	m := newMySQLServer(t, l, number, program, fmt.Sprintf(`basedir = %[1]s
gtid_mode = ON
enforce_gtid_consistency = ON
mysqlx = 0
ssl_cert = %[2]s/server-cert.pem
ssl_key = %[2]s/server-key.pem
caching_sha2_password_private_key_path = %[2]s/private_key.pem
caching_sha2_password_public_key_path = %[2]s/public_key.pem
sha256_password_auto_generate_rsa_keys = 0
innodb_redo_log_capacity = 8M
innodb_log_buffer_size = 1M
innodb_log_writer_threads = 0
innodb_sync_spin_loops = 0
innodb_read_io_threads = 1
innodb_write_io_threads = 1
temptable_max_ram = 16M
performance_schema_digests_size = 0
performance_schema_error_size = 0
performance_schema_accounts_size = 0
performance_schema_hosts_size = 0
performance_schema_users_size = 0
performance_schema_events_statements_history_size = 0
performance_schema_events_statements_history_long_size = 0
performance_schema_events_stages_history_long_size = 0
performance_schema_events_transactions_history_long_size = 0
performance_schema_events_waits_history_long_size = 0
performance_schema_instrument = 'memory/%%=OFF'`, base, from))
	if number == 1 { // 100 MB
		run(t, "cp", "-a", from+"/data/.", m.data)
	}
	return m
}

// newMySQLServer returns a small server with an empty data folder.
func newMySQLServer(t *testing.T, l *lab, number int, program, settings string) *mysqlServer {
	t.Helper()
	dir := l.memory(t, fmt.Sprintf("mysql%d", number), 0o755)
	// `ip netns exec` puts what is in this folder over /etc.
	etc := fmt.Sprintf("/etc/netns/%s-server-%02d", l.id, number)
	t.Cleanup(func() { os.RemoveAll(etc) })
	m := &mysqlServer{program: program, data: dir + "/data"}
	must(t, errors.Join(os.Mkdir(m.data, 0o755), os.MkdirAll(etc+"/mysql/conf.d", 0o755)))
	// A server that starts deletes the temporary tables of others in the same tmpdir. With sync_relay_log, the promise covers two faults at a time.
	write(t, etc+"/mysql/my.cnf", fmt.Sprintf(`[mysqld]
datadir = %[1]s/data
socket = %[1]s/socket
pid_file = %[1]s/pid
tmpdir = %[1]s
log_error = %[1]s/error.log
log_bin = log
sync_relay_log = 1
skip_name_resolve = 1
bind_address = *
innodb_buffer_pool_size = 16M
innodb_buffer_pool_load_at_startup = 0
innodb_use_native_aio = 0
%[2]s
!includedir /etc/mysql/conf.d/
`, dir, settings), 0o644)
	run(t, "chown", "-R", "mysql:mysql", dir)
	t.Cleanup(func() { kill(m.processes(), syscall.SIGKILL) })
	return m
}

func (m *mysqlServer) block() string { return fmt.Sprintf("mysql: {data: %s, read: db-read}", m.data) }

func (m *mysqlServer) on(h *host) { m.host = h }

func (m *mysqlServer) folder() string { return m.data }

func (m *mysqlServer) logPath() string { return filepath.Join(filepath.Dir(m.data), "error.log") }

// begin starts the server, and waits for it.
func (m *mysqlServer) begin(t *testing.T) {
	t.Helper()
	m.startAsUnit(t, m.host.lab.life)
	until(t, "the server starts", settle, func() string { return m.query(t, "SELECT ''") })
}

func (m *mysqlServer) backUp(t *testing.T, to string) error {
	if filepath.Base(m.program) == "mysqld" {
		if problem := m.queryWithin(t, settle, "CLONE LOCAL DATA DIRECTORY = '"+to+"'"); problem != "" {
			return errors.New(problem)
		}
		return nil
	}
	return succeeds(in(m.host.ns, "sh", "-ec", `mariadb-backup --backup --socket="$1/socket" --target-dir="$0"; mariadb-backup --prepare --use-memory=16M --target-dir="$0"`, to, filepath.Dir(m.data)))
}

func (m *mysqlServer) restore(t *testing.T, from string) {
	t.Helper()
	run(t, "sh", "-ec", `cp -a "$0/." "$1"; chown -R mysql: "$1"`, from, m.data)
	m.begin(t)
}

func (m *mysqlServer) create(t *testing.T) {
	t.Helper()
	m.begin(t)
	for _, s := range []string{"CREATE DATABASE test", "CREATE USER client IDENTIFIED BY ''", "GRANT ALL ON test.* TO client", "CREATE TABLE numbers (n int PRIMARY KEY)"} {
		if problem := m.query(t, s); problem != "" {
			t.Fatalf("%s: %s", s, problem)
		}
	}
}

func (m *mysqlServer) startAsUnit(t *testing.T, life *testing.T) {
	t.Helper()
	cmd := in(m.host.ns, m.program, "--user=mysql")
	cmd.Dir = m.data // so that the daemon finds it at once. A unit never runs twice, and two servers would destroy the data
	start(t, life, m.program, os.DevNull, cmd)
}

func (m *mysqlServer) postmaster() int {
	if pids := m.processes(); len(pids) > 0 {
		return pids[0]
	}
	return 0
}

// processes returns the process of the server, if it runs.
func (m *mysqlServer) processes() []int { return workingIn(m.data, filepath.Base(m.program)) }

// mysqlClient is a client's connection.
type mysqlClient struct {
	db   *sql.DB
	conn *sql.Conn
}

func (c mysqlClient) insert(ctx context.Context, n int) error {
	_, err := c.conn.ExecContext(ctx, fmt.Sprintf("INSERT INTO numbers VALUES (%d)", n))
	if refused, ok := errors.AsType[*mysql.MySQLError](err); ok && refused.Number == 1290 {
		return errReadOnly
	}
	return err
}

func (c mysqlClient) close() {
	c.conn.Close()
	c.db.Close()
}

func (m *mysqlServer) connect(ctx context.Context, ns, addr string) (dataClient, error) {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.DBName, cfg.Logger = "tcp", addr+":3306", "client", "test", &mysql.NopLogger{}
	cfg.DialFunc = dialIn(ns)
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	conn, err := db.Conn(ctx)
	if err != nil {
		db.Close()
		return nil, err
	}
	return mysqlClient{db, conn}, nil
}

// confirming is part of [dataServer], as are missing and sum.
func (m *mysqlServer) confirming() string {
	if filepath.Base(m.program) == "mysqld" {
		return "SELECT variable_value FROM performance_schema.global_status WHERE variable_name = 'Rpl_semi_sync_source_clients'"
	}
	return "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_master_clients'"
}

func (m *mysqlServer) missing(numbers string) string {
	return "SELECT coalesce(group_concat(c.n), '') FROM json_table('[" + numbers + "]', '$[*]' COLUMNS (n int PATH '$')) AS c LEFT JOIN numbers ON numbers.n = c.n WHERE numbers.n IS NULL"
}

func (m *mysqlServer) sum() string {
	return "SELECT concat(count(*), ' rows, ', coalesce(sum(n), 0)) FROM numbers"
}

// query asks the server through its socket, as root.
func (m *mysqlServer) query(t *testing.T, statement string) string {
	return m.queryWithin(t, 5*time.Second, statement)
}

func (m *mysqlServer) queryWithin(t *testing.T, limit time.Duration, statement string) string {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Logger = "unix", filepath.Join(filepath.Dir(m.data), "socket"), "root", &mysql.NopLogger{}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return err.Error()
	}
	db := sql.OpenDB(connector)
	defer db.Close()
	conn, err := db.Conn(ctx)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	_, _ = conn.ExecContext(ctx, "USE test") // it may not exist yet
	rows, err := conn.QueryContext(ctx, statement)
	if err != nil {
		return err.Error()
	}
	defer rows.Close()
	var value sql.NullString
	if rows.Next() {
		err = rows.Scan(&value)
	}
	if err = errors.Join(err, rows.Err()); err != nil {
		return err.Error()
	}
	return value.String
}
