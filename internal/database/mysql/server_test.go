package mysql

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
	"murakumo/internal/database/service"
	"murakumo/internal/testkit/needs"
)

var program = flag.String("server", "/usr/sbin/mariadbd", "the server of all tests, mariadbd or mysqld")

// TestMain keeps the data of all tests in memory: their servers write each commit to the disk. The tests mostly wait for their servers, so
// more of them run at a time than there are CPUs.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("/dev/shm", "mrk-my-")
	if err == nil {
		err = errors.Join(os.Chmod(dir, 0o755), os.Setenv("TMPDIR", dir), flag.Set("test.parallel", "16")) // the servers run as another user
	}
	if flag.Parse(); err == nil && !isMariaDB(*program) {
		err = flag.Set("test.parallel", "2") // MySQL needs much more memory and CPU
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

// testServer is a server of a cluster on this machine.
type testServer struct {
	*Server
	seals *atomic.Bool // see Reconcile
}

func newTestServer(s *Server) testServer { return testServer{Server: s, seals: new(atomic.Bool)} }

// SQL runs a statement as a client does.
func (s testServer) SQL(ctx context.Context, statement string) ([]string, error) {
	c, err := s.connector.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.close()
	_, rows, err := c.query(ctx, template(statement))
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], err
}

// quote returns a text as a literal of SQL.
func quote(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(text) + "'"
}

// must runs a statement that has to succeed, and returns the first row.
func (s testServer) must(t *testing.T, statement string) string {
	t.Helper()
	row, err := s.SQL(t.Context(), statement)
	if err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
	return strings.Join(row, "|")
}

// newServer returns a server with a configuration of its own.
func newServer(t *testing.T, program string, p servertest.Location, more ...string) testServer {
	data, options := filepath.Join(p.Dir, "data"), filepath.Join(p.Dir, "my.cnf")
	s := New(Options{Alias: "db", DataDir: data, Self: p.Self, Keys: func() []string { return []string{"secret"} }, StateDir: p.Dir, OtherHosts: p.Hosts, Log: slog.New(slog.NewTextHandler(t.Output(), nil)).With("host", p.Self)})
	// A server that starts deletes the temporary tables of others in the same tmpdir.
	text := fmt.Sprintf(`[mysqld]
datadir = %[1]s/data
socket = %[1]s/socket
pid_file = %[1]s/pid
tmpdir = %[1]s
log_error = %[1]s/data/error.log
port = %[2]s
bind_address = *
skip_name_resolve = 1
log_bin = log
server_id = 1
innodb_buffer_pool_size = 32M
!includedir %[1]s/conf.d
`, p.Dir, p.Port)
	if isMariaDB(program) {
		text = strings.Replace(text, "server_id", "innodb_log_file_size = 16M\nlog_slave_updates = 1\nserver_id", 1)
	} else {
		text = strings.Replace(text, "server_id", "basedir = "+filepath.Dir(filepath.Dir(program))+"\nmysqlx = 0\nloose_innodb_redo_log_capacity = 8M\ninnodb_log_writer_threads = 0\nplugin_load_add = connection_control.so\nconnection_control_failed_connections_threshold = 0\ngtid_mode = ON\nenforce_gtid_consistency = ON\nserver_id", 1)
	}
	text = strings.Replace(text, "!includedir", strings.Join(append(more, "!includedir"), "\n"), 1)
	if p.First { // the others have no certificate, or do not need it
		text = strings.Replace(text, "server_id", "require_secure_transport = ON\nssl_cert = "+s.pem(t, p.Dir)+"\nssl_key = "+s.pem(t, p.Dir)+"\nserver_id", 1)
	}
	for _, err := range []error{os.Mkdir(filepath.Join(p.Dir, "conf.d"), 0o755), os.WriteFile(options, []byte(text), 0o644), os.Mkdir(data, 0o700)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	owner, err := datadir.OwnerOf("/nonexistent", "mysql")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []string{p.Dir, data, filepath.Join(p.Dir, "conf.d")} {
		if err := owner.Chown(f); err != nil {
			t.Fatal(err)
		}
	}
	if *s.install, err = inspectInstallation(t.Context(), data, program, options); err != nil {
		t.Fatal(err)
	}
	s.dir.Owner = s.install.owner
	if p.First {
		install, _ := newData.LoadOrStore(program, sync.OnceValues(s.installData))
		installed, err := install.(func() (string, error))()
		if err != nil {
			t.Fatal(err)
		}
		if out, err := needs.Command("cp", "-a", installed+"/.", data).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		newTestServer(s).begin(t)
	}
	return newTestServer(s)
}

// newData has the first call of installData for each program.
var newData sync.Map

// installData makes the data of a new server, and returns their directory. All tests begin with a copy.
func (s *Server) installData() (string, error) {
	install := func(ctx context.Context) error {
		args, err := s.copier.recipientArgs(ctx)
		if err := errors.Join(err, s.dir.BeginCopy()); err != nil {
			return err
		}
		return errors.Join(s.copier.initialize(ctx, args), s.copier.collectClone(), s.dir.InstallCopy(), s.dir.Remove(s.copier.recipientOptionFile()))
	}
	if s.install.maria {
		install = func(ctx context.Context) error {
			_, err := service.Output(s.install.command(ctx, "/usr/bin/mariadb-install-db", "--auth-root-authentication-method=socket", "--skip-test-db"))
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	installed := filepath.Join(os.TempDir(), "new-"+s.install.productName())
	return installed, errors.Join(install(ctx), os.Rename(s.DataDir, installed), os.Mkdir(s.DataDir, 0o700), s.dir.Owner.Chown(s.DataDir))
}

// pem returns a file with a certificate and its key.
func (s *Server) pem(t *testing.T, dir string) string {
	t.Helper()
	cert, err := certificateOf("server")
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	file := filepath.Join(dir, "server.pem")
	if err := errors.Join(err, os.WriteFile(file, text, 0o644)); err != nil {
		t.Fatal(err)
	}
	return file
}

// begin starts the server as systemd does, without the daemon.
func (s testServer) begin(t *testing.T) {
	t.Helper()
	server := s.install.command(context.Background(), s.install.program)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Wait() }()
	if err := needs.Poll(func() error {
		_, err := s.SQL(t.Context(), "SELECT 1")
		return err
	}); err != nil {
		log, _ := os.ReadFile(filepath.Join(s.dir.Path, "error.log")) // it may not have got so far
		t.Fatalf("%v\n%s", err, log)
	}
}

// backup locks the server as a client does that copies its files, until somebody ends the connection.
func (s testServer) backup(t *testing.T) {
	t.Helper()
	c, err := s.connector.dial(t.Context(), "unix", s.install.socket, "root", "", (&net.Dialer{}).DialContext)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	if err := c.exec(t.Context(), "FLUSH TABLES WITH READ LOCK"); err != nil {
		t.Fatal(err)
	}
}

// encrypted reports whether the replica encrypts what it receives.
func (s testServer) encrypted(t *testing.T) (bool, error) {
	c, err := s.connector.connect(t.Context())
	if err != nil {
		return false, err
	}
	defer c.close()
	r, err := c.replicaStatus(t.Context())
	return r["Source_SSL_Allowed"] == "Yes", err
}

// newAlone returns a server that is the only one, with its option file. more are lines for that file.
func newAlone(t *testing.T, hosts func() []netip.Addr, more ...string) (s testServer, options string) {
	t.Helper()
	return newAloneOf(t, *program, hosts, more...)
}

func newAloneOf(t *testing.T, program string, hosts func() []netip.Addr, more ...string) (s testServer, options string) {
	t.Helper()
	t.Parallel()
	needs.Root(t)
	needs.Program(t, program, "mariadb-server")
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil { // the server runs as another user
		t.Fatal(err)
	}
	s = newServer(t, program, servertest.Location{Dir: dir, Self: netip.MustParseAddr("127.0.9.1"), First: true, Port: needs.FreePort("127.0.0.1"), Hosts: hosts}, more...)
	t.Cleanup(func() {
		s.Close()
		if err := s.Kill(); err != nil {
			t.Error(err)
		}
	})
	return s, filepath.Join(dir, "my.cnf")
}

// otherMySQL returns the program of MySQL 8.4, for a test that runs beside those of MariaDB.
func otherMySQL(t *testing.T) string {
	t.Helper()
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "MySQL 8.4 beside the one that -server names")
	}
	return filepath.Join(needs.Conda(t, "mysql-server-8.4"), "mysqld")
}

func newCluster(t *testing.T, n, synchronous int) *servertest.Cluster {
	return newClusterOf(t, *program, n, synchronous)
}

func newClusterOf(t *testing.T, program string, n, synchronous int) *servertest.Cluster {
	t.Parallel()
	needs.Root(t)
	needs.Program(t, program, "mariadb-server")
	return servertest.New(t, n, synchronous, func(p servertest.Location) servertest.Server { return newServer(t, program, p) })
}

// all returns all numbers of a host.
const all = "SELECT group_concat(n) FROM test.numbers"

// ticks waits until an event runs on a host, which has noted that, and expects that no replica runs any.
func ticks(t *testing.T, h *servertest.Host) {
	t.Helper()
	begin, _ := h.SQL("SELECT coalesce(max(id), 0) FROM test.ticks")
	if err := needs.Poll(func() error {
		got, err := h.SQL("SELECT (SELECT count(*) FROM test.ticks WHERE server = @@server_id AND id > " + begin + "), (SELECT group_concat(name ORDER BY name) FROM murakumo.event)")
		if count, noted, _ := strings.Cut(got, "|"); err != nil || count == "0" || noted != ",tick" {
			return fmt.Errorf("the event of %v does not run: %s, %v", h.Addr, got, err)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	for _, o := range h.Hosts {
		if got, err := o.SQL("SELECT @@event_scheduler"); o != h && err == nil && got != "OFF" {
			t.Errorf("%v runs events, and is a replica", o.Addr)
		}
	}
}

func TestServers(t *testing.T) { playLife(t, newCluster(t, 3, 1)) }

// TestServersOfMySQL is TestServers for MySQL, which Debian lacks.
func TestServersOfMySQL(t *testing.T) {
	playLife(t, newClusterOf(t, otherMySQL(t), 3, 1))
}

// playLife plays the life of a database with three real servers.
func playLife(t *testing.T, c *servertest.Cluster) {
	allowSeals(c)
	if c.Hosts[0].Server.(testServer).install.maria { // it refuses a password that an account has had already
		c.Hosts[0].Must("INSTALL SONAME 'password_reuse_check'")
	}
	c.Take(0) // it adopts a server that runs
	c.AwaitSettled(0)
	for _, h := range c.Hosts[1:] {
		if r, err := h.Server.(testServer).encrypted(t); err != nil || !r {
			t.Errorf("%v follows in clear text: %v", h.Addr, err)
		}
	}
	c.Hosts[0].Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := c.Hosts[0].Insert(0, 20)
	c.Hosts[0].Must("SET GLOBAL event_scheduler = ON", "CREATE TABLE test.ticks (id int AUTO_INCREMENT PRIMARY KEY, server bigint)",
		"CREATE EVENT test.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO test.ticks (server) VALUES (@@server_id)",
		"CREATE EVENT test.pause ON SCHEDULE EVERY 1 SECOND DISABLE DO DELETE FROM test.numbers")
	ticks(t, c.Hosts[0])

	t.Log("the server is killed, and another host takes over, although a backup has locked it. That lacks rows, and has more transactions of its own, which change no row")
	c.Hosts[1].Stop()
	c.Hosts[1].Must("STOP REPLICA IO_THREAD")
	own := "SET STATEMENT gtid_domain_id = 7 FOR "
	if !c.Hosts[1].Server.(testServer).install.maria {
		own = ""
		c.Hosts[1].Must("SET GLOBAL super_read_only = 0")
	}
	for range 30 {
		c.Hosts[1].Must(own + "FLUSH STATUS")
	}
	for i, h := range c.Hosts {
		if x, err := h.Server.(testServer).Examine(t.Context()); err != nil || errant.In(x.Mistake) != (i == 1) {
			t.Errorf("only host 1 has transactions of its own, and host %d says %q: %v", i, x.Mistake.String(), err)
		}
	}
	c.Hosts[1].Server.(testServer).backup(t)
	rows = append(rows, c.Hosts[0].Confirmed(20, 5)...)
	kill(t, c.Hosts[0].Server.(testServer))
	c.Hosts[1].Start()
	c.Take(1)
	ticks(t, c.Hosts[1])
	rows = append(rows, c.Hosts[1].Insert(100, 20)...)
	c.Expect(1, rows, all)
	c.AwaitSettled(1)

	t.Log("the primary is cut off and goes on")
	c.Cut(1)
	for _, i := range []int{0, 2} { // the servers hear each other on this machine
		c.Hosts[i].Must("STOP REPLICA IO_THREAD")
	}
	if extra := c.Hosts[1].Insert(300, 1); len(extra) > 0 { // it is in the log of this server, and no replica has it
		t.Errorf("a host that is cut off has confirmed %v", extra)
	}
	if s := c.Hosts[1].Server.(testServer); !s.install.maria { // a replica can have it, whose acknowledgement was lost
		if err := needs.Poll(func() error {
			st, err := s.Poll(t.Context())
			if err == nil && s.must(t, "SELECT gtid_subset("+quote(st.GTIDSet)+", @@global.gtid_executed)") == "1" {
				err = fmt.Errorf("the set %s lacks the commit that waits", st.GTIDSet)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	c.Take(2)
	rows = append(rows, c.Hosts[2].Insert(200, 5)...)
	c.Heal()
	if err := needs.Poll(func() error { // the data with the extra transaction are replaced
		select {
		case what := <-c.Discarded:
			t.Log(what)
			return nil
		default:
			s := c.Hosts[1].Runner.State()
			return fmt.Errorf("nothing was discarded: %v, %s", s, s.Wait.Why)
		}
	}); err != nil {
		t.Fatal(err)
	}
	c.AwaitSettled(2)
	c.Expect(2, rows, all)
	c.Expect(1, rows, all)
	if extra, err := c.Hosts[1].SQL("SELECT count(*) FROM test.numbers WHERE n = 300"); err != nil || extra != "0" {
		t.Errorf("the host has still a row that the primary lacks: %s, %v", extra, err)
	}
	if saved, _ := filepath.Glob(c.Hosts[1].Server.(testServer).DataDir + ".removed/*.binlog"); len(saved) != 1 { // the pattern is valid
		t.Errorf("the removed row is saved in %v", saved)
	}

	t.Log("a planned switchover")
	earlier := c.Hosts[2].Server.(testServer)
	before, _ := earlier.process.find()
	c.Hosts[2].Runner.Leave(rules.Leave{Planned: true})
	if err := <-c.Hosts[2].Ended; err != nil {
		t.Error(err)
	}
	c.Take(0)
	c.AwaitSettled(0)
	c.Expect(0, rows, all)
	ticks(t, c.Hosts[0])
	if waits, err := c.Hosts[2].SQL("SELECT @@global.rpl_semi_sync_source_enabled"); err != nil || waits != "0" {
		t.Errorf("the earlier primary applies nothing until it has replicas of its own: %s, %v", waits, err)
	}
	if after, _ := earlier.process.find(); after != before {
		t.Errorf("the earlier primary did not go on as a replica: its process was %d, and is %d now", before, after)
	}

	t.Log("a replica leaves out rows: it confirms nothing, also when the setting is gone, until its data are copied again")
	c.Hosts[0].Must("DROP EVENT test.tick") // a replica whose last transaction was left out would not follow after its restart
	last := c.Hosts[2].Server.(testServer)
	filter := filepath.Join(last.StateDir, "conf.d", "filter.cnf")
	if err := os.WriteFile(filter, []byte("[mysqld]\nreplicate_ignore_table = test.ticks\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	run := last.process.runID()
	kill(t, last)
	leftOut := func() error {
		s, group := c.Hosts[2].Runner.State(), c.Hosts[0].Runner.State().Lease.Topology.SyncGroups
		if s.Server.RunID == run || !s.Server.Streaming || !lacksRows.In(s.Differs()) || !strings.Contains(s.Differs().String(), "replicate_ignore_table = test.ticks ("+filter+")") || len(group) != 1 || len(group[0].Hosts) != 2 {
			return fmt.Errorf("%v, %q, groups %v", s, s.Server.Unready.String(), group)
		}
		return nil
	}
	if err := errors.Join(needs.Poll(leftOut), os.Remove(filter)); err != nil {
		t.Fatal(err)
	}
	c.Hosts[0].Confirmed(500, 1)
	run = last.process.runID()
	kill(t, last)
	if err := needs.Poll(leftOut); err != nil {
		t.Fatal(err)
	}
	if !last.install.maria { // an empty server does not know the settings of a component that the data have
		c.Hosts[0].Must("INSTALL COMPONENT 'file://component_validate_password'")
		if err := os.WriteFile(filter, []byte("[mysqld]\nvalidate_password.policy = LOW\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c.Hosts[2].Runner.Rebuild()
	c.AwaitSettled(0)
}
