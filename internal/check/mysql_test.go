package check

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"database/sql/driver"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"

	"github.com/go-sql-driver/mysql"
)

func TestMariaDB(t *testing.T) {
	m := newMariaDB(t)
	replica := m.copy(t)
	cert, key := writeCertificate(t, unknownCA.sign(t, time.Now().Add(time.Hour), "db.example.com"))
	m.start(t, "--server-id=1", "--log-bin="+filepath.Join(m.dir, "log"), "--ssl-cert="+cert, "--ssl-key="+key)
	statements := []string{
		"CREATE DATABASE shop",
		"CREATE USER app@'127.0.0.1' IDENTIFIED BY 'hunter2'",
		"CREATE USER app@localhost IDENTIFIED BY 'hunter2'",
		"GRANT ALL ON shop.* TO app@'127.0.0.1'",
		"GRANT ALL ON shop.* TO app@localhost",
		"CREATE USER few@'127.0.0.1' IDENTIFIED BY 'hunter2' WITH MAX_USER_CONNECTIONS 1",
		"CREATE USER monitor@'127.0.0.1' IDENTIFIED BY 'hunter2'",
		"GRANT REPLICA MONITOR ON *.* TO monitor@'127.0.0.1'",
		"CREATE USER encrypted@'127.0.0.1' IDENTIFIED BY 'hunter2' REQUIRE SSL",
		"GRANT REPLICA MONITOR ON *.* TO encrypted@'127.0.0.1'",
	}
	if os.Geteuid() == 0 {
		// Like on Debian: the system user root may log in as root on the socket.
		statements = append(statements, "ALTER USER root@localhost IDENTIFIED VIA unix_socket")
	}
	m.exec(t, statements...)
	needs.NoLeaks(t)

	for _, src := range []string{
		"mysql_check 'root', nil, SERVER",
		"mysql_check('root', '', SERVER) && mysql_check('monitor', 'hunter2', SERVER)",
		"mysql_check 'root', nil, SERVER, 'mysql'",
		"mysql_check 'root', nil, SOCKET",
		"mysql_check 'app', 'hunter2', SERVER, 'shop'",
		"mysql_check 'app', 'hunter2', SOCKET, '10.9.9.9', 'shop'", // the host is ignored
		"mysql_check 'nobody', nil, SERVER or mysql_check 'root', nil, SERVER",
	} {
		succeeds(t, m.check(t, src))
	}
	// TLS is used, with any certificate.
	const encrypted = "mysql_check 'encrypted', 'hunter2', SERVER\nmysql_role 'encrypted', 'hunter2', SERVER, 'master'"
	succeeds(t, m.check(t, encrypted))
	m.exec(t, "SET GLOBAL require_secure_transport = 1")
	succeeds(t, m.check(t, encrypted+"\nmysql_check 'app', 'hunter2', SERVER"))
	const plain = "mysql_check 'app', 'hunter2', SERVER, plain=true"
	succeeds(t, m.check(t, "not "+plain))
	m.exec(t, "SET GLOBAL require_secure_transport = 0")
	succeeds(t, m.check(t, plain))

	at := "mysql at HOST:3306: "
	for src, want := range map[string]string{
		"mysql_check 'app', 'letmein', SERVER":               "mysql_check 'app', '***', SERVER: " + at + "Error 1045 (28000): Access denied for user 'app'@'127.0.0.1' (using password: YES)",
		"mysql_check 'app', 'letmein', SOCKET":               "mysql at " + m.socket + ": Error 1045 (28000): Access denied",
		"mysql_check 'app', nil, SERVER":                     "Access denied for user 'app'@'127.0.0.1' (using password: NO)",
		"mysql_check 'nobody', 'letmein', SERVER":            "Access denied",
		"mysql_check 'root', nil, SERVER, 'letmeout'":        "Error 1049 (42000): Unknown database 'letmeout'",
		"mysql_check 'app', 'hunter2', SERVER, 'mysql'":      "Error 1044 (42000): Access denied for user",
		"mysql_check 'root', nil, '/nonexistent'":            "dial unix /nonexistent: connect: no such file or directory",
		"not mysql_check 'app', 'hunter2', SERVER":           "not mysql_check 'app', '***', SERVER: it succeeded",
		"mysql_role 'app', 'letmein', SERVER, 'master'":      at + "Error 1045 (28000): Access denied",
		"mysql_role 'app', 'hunter2', SERVER, 'master'":      at + "reading the replication status: Error 1227 (42000): Access denied; you need (at least one of) the SLAVE MONITOR privilege(s)",
		"mysql_role 'app', 'hunter2', SOCKET, 'h', 'master'": "reading the replication status: Error 1227",
	} {
		p := m.check(t, src)
		fails(t, p, m.names(want))
		if err := p(t.Context()); err == nil || strings.Contains(err.Error(), "letmein") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", src, err)
		}
	}
	// The server is healthy, and refuses each statement of this client.
	m.exec(t, "CREATE USER old@'127.0.0.1' IDENTIFIED BY 'hunter2' PASSWORD EXPIRE")
	asTester := func(p Probe) Probe { return func(ctx context.Context) error { return p(AsTester(ctx)) } }
	succeeds(t, m.check(t, "mysql_check 'old', 'hunter2', SERVER"))
	fails(t, asTester(m.check(t, "mysql_check 'old', 'hunter2', SERVER")), "Error 1820 (HY000): You must SET PASSWORD")
	succeeds(t, asTester(m.check(t, "mysql_check 'app', 'hunter2', SERVER, 'shop'")))

	// The user has reached the limit of one connection.
	held, err := net.Dial("tcp", hostPort(m.host, 3306))
	if err != nil {
		t.Fatal(err)
	}
	cfg := mysql.NewConfig()
	cfg.User, cfg.Passwd = "few", "hunter2"
	cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) { return held, nil }
	err = mysqlLogin(t.Context(), cfg, func(context.Context, driver.Conn) error {
		findsFull(t, m.check(t, "mysql_check 'few', 'hunter2', SERVER"), "Error 1226 (42000): User 'few' has exceeded the 'max_user_connections' resource")
		return nil
	})
	if err != nil {
		t.Error(err)
	}

	tcp, socket := m.check(t, "mysql_check 'root', nil, SERVER"), m.check(t, "mysql_check 'root', nil, SOCKET")
	role := m.check(t, "mysql_role 'root', nil, SERVER")
	freeze(t, m.cmd)
	succeeds(t, m.check(t, "tcp_check SERVER")) // the kernel still accepts connections
	timesOut(t, tcp)
	timesOut(t, socket)
	timesOut(t, role)
	thaw(t, m.cmd)
	succeeds(t, tcp)
	succeeds(t, socket)
	succeeds(t, role)

	// This kills the master.
	t.Run("roles", func(t *testing.T) { mysqlRoles(t, m, replica) })
	fails(t, tcp, m.names("mysql_check 'root', nil, SERVER: dial tcp HOST:3306: connect: connection refused"))
	fails(t, socket, "dial unix "+m.socket+": connect: connection refused")
	fails(t, role, "connection refused")
}

// mysqlRoles starts a replica and tests the states of both servers.
func mysqlRoles(t *testing.T, master, replica *mariadb) {
	replica.start(t, "--server-id=2", "--relay-log="+filepath.Join(replica.dir, "relay"), "--slave-skip-errors=OFF")
	replica.exec(t, "SET GLOBAL gtid_slave_pos = ''",
		"CHANGE MASTER TO MASTER_HOST='"+master.host+"', MASTER_PORT=3306, MASTER_USER='root', MASTER_USE_GTID=slave_pos, MASTER_CONNECT_RETRY=1, MASTER_HEARTBEAT_PERIOD=1",
		"CHANGE MASTER TO MASTER_SSL_VERIFY_SERVER_CERT=0", // without a password, a replica cannot verify the certificate that its source has made
		"START SLAVE")
	const either, asMaster, asReplica, late = "mysql_role 'root', nil, SERVER", "mysql_role 'root', nil, SERVER, 'master'",
		"mysql_role 'root', nil, SERVER, 'replica'", "mysql_role 'root', nil, SERVER, 'replica', 500"
	waitFor(t, replica.check(t, "mysql_role 'monitor', 'hunter2', SERVER, 'replica', 0"), "") // has replicated the user, too
	needs.NoLeaks(t)

	for _, src := range []string{asMaster, either, "mysql_role 'monitor', 'hunter2', SERVER, 'master', 0", "mysql_role('root', nil, SOCKET, '10.9.9.9', 'master')"} {
		succeeds(t, master.check(t, src))
	}
	for _, src := range []string{asReplica, either, late} {
		succeeds(t, replica.check(t, src))
	}
	fails(t, master.check(t, asReplica), "it does not replicate, expected a replica")
	// It is not read-only, but writes to a replica would be lost.
	at := replica.names("mysql at HOST:3306: ")
	fails(t, replica.check(t, asMaster), at+master.names("it is a replica of HOST:3306, expected a master"))

	master.exec(t, "SET GLOBAL read_only = 1")
	fails(t, master.check(t, asMaster), "it is read-only, expected a master")
	fails(t, master.check(t, either), "neither master nor replica")
	master.exec(t, "SET GLOBAL read_only = 0")

	// A lag: the replica applies changes after an hour.
	replica.exec(t, "STOP SLAVE", "CHANGE MASTER TO MASTER_DELAY=3600", "START SLAVE")
	master.exec(t, "SET TIMESTAMP = UNIX_TIMESTAMP() - 1000", "CREATE TABLE shop.late (n INT)")
	waitFor(t, replica.check(t, late), " s, expected at most 500 s")
	succeeds(t, replica.check(t, "mysql_role 'root', nil, SERVER, 'replica', 86400"))
	succeeds(t, replica.check(t, asReplica))
	replica.exec(t, "STOP SLAVE", "CHANGE MASTER TO MASTER_DELAY=0", "START SLAVE")
	waitFor(t, replica.check(t, late), "")

	// A change that cannot be applied.
	master.exec(t, "CREATE TABLE shop.keys (n INT PRIMARY KEY, word TEXT)")
	replica.exec(t, "DO MASTER_GTID_WAIT('"+master.position(t)+"', 60)", "INSERT INTO shop.keys VALUES (1, '')")
	master.exec(t, "INSERT INTO shop.keys VALUES (1, 'hunter2')")
	waitFor(t, replica.check(t, asReplica), "but replication has stopped: changes are not applied: error 1062: duplicate key: Error 'Duplicate entry '1' for key 'PRIMARY'' on query. Default database: ''.")
	if err := replica.check(t, asReplica)(t.Context()); err == nil || !strings.HasSuffix(err.Error(), "error 1062: duplicate key") {
		t.Errorf("the error has more than the number: %v", err)
	}
	replica.exec(t, "DELETE FROM shop.keys", "START SLAVE")
	waitFor(t, replica.check(t, late), "")

	replica.exec(t, "STOP SLAVE IO_THREAD")
	waitFor(t, replica.check(t, either), "but replication has stopped: changes are not received")
	replica.exec(t, "START SLAVE IO_THREAD")
	waitFor(t, replica.check(t, late), "")

	// Without its master it is still a replica, with an unknown lag.
	kill(master.cmd)
	waitFor(t, replica.check(t, late), "but its lag is unknown: it is not connected: error ")
	succeeds(t, replica.check(t, asReplica))

	// A source with a name.
	replica.exec(t, "STOP SLAVE", "RESET SLAVE ALL", "CHANGE MASTER 'other' TO MASTER_HOST='192.0.2.1', MASTER_PORT=3307")
	fails(t, replica.check(t, asMaster), "it is a replica of 192.0.2.1:3307, expected a master")
	fails(t, replica.check(t, asReplica), "changes are not applied")
	replica.exec(t, "RESET SLAVE 'other' ALL")
	succeeds(t, replica.check(t, asMaster))

	// A server that refuses this host refuses all clients of its load balancer, but not those of an alias.
	connects := replica.check(t, "tcp_check SERVER")
	asClient := func(ctx context.Context) error {
		return connects(AsClient(ctx, Client{ConnectsTo: func(netip.AddrPort) bool { return true }}))
	}
	succeeds(t, asClient)
	replica.exec(t, "DELETE FROM mysql.global_priv WHERE Host = '127.0.0.1'", "FLUSH PRIVILEGES")
	fails(t, asClient, "refuses clients: Error 1130: Host '127.0.0.1' is not allowed")
	succeeds(t, connects)
}

func TestMySQLRefused(t *testing.T) {
	port := needs.ClosedPort(t, "tcp")
	full := unansweringPort(t)
	needs.NoLeaks(t)
	fails(t, compile(t, "mysql_check 'root', 'hunter2', "+itoa(port)), fmt.Sprintf("mysql_check 'root', '***', %d: dial tcp 127.0.0.1:%[1]d: connect: connection refused", port))
	timesOut(t, compile(t, "mysql_check 'root', nil, "+itoa(full)))
}

// packet adds the header to a payload.
func packet(seq byte, payload string) string {
	n := len(payload)
	return string([]byte{byte(n), byte(n >> 8), byte(n >> 16), seq}) + payload
}

// greeting is from MariaDB 10.11.
const greeting = "\x0a5.5.5-10.11.6-MariaDB\x00" + "\x01\x00\x00\x00" + "abcdefgh\x00" +
	"\xfe\xf7" + "\x2d" + "\x02\x00" + "\xff\x81" + "\x15" + "\x00\x00\x00\x00\x00\x00\x1d\x00\x00\x00" + "ijklmnopqrst\x00" + "mysql_native_password\x00"

const (
	okay   = "\x00\x00\x00\x02\x00\x00\x00"
	denied = "\xff\x15\x04#28000Access denied"
)

// mysqlServer sends a greeting, and the next packet for each one that it receives. At the end
// it stalls, or closes the connection. After \x01\x03, by which caching_sha2_password
// confirms the password, it sends the next packet at once.
func mysqlServer(t *testing.T, stall bool, packets ...string) (port int, reached chan struct{}) {
	t.Helper()
	reached = make(chan struct{}, 100)
	port = serve(t, func(c net.Conn) {
		if playPackets(c, packets) != nil {
			return
		}
		reached <- struct{}{}
		if stall {
			_, _ = io.Copy(io.Discard, c)
		}
	})
	return port, reached
}

func playPackets(c net.Conn, packets []string) error {
	seq := byte(0)
	for i, p := range packets {
		if i > 0 && packets[i-1] == "\x01\x03" {
			seq++
		} else if i > 0 {
			var head [4]byte
			if _, err := io.ReadFull(c, head[:]); err != nil {
				return err
			}
			seq = head[3] + 1
			if _, err := io.CopyN(io.Discard, c, int64(head[0])|int64(head[1])<<8|int64(head[2])<<16); err != nil {
				return err
			}
		}
		if _, err := io.WriteString(c, packet(seq, p)); err != nil {
			return err
		}
	}
	return nil
}

// publicKey returns a key that is not an RSA key.
func publicKey(t testing.TB) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

const notMySQL = "is not from a MySQL server"

// What a server, or something else at its port, can send.
func TestMySQLResponses(t *testing.T) {
	sha2 := strings.Replace(greeting, "mysql_native_password", "caching_sha2_password", 1)
	for _, c := range []struct {
		name    string
		packets []string
		want    string
	}{
		{"healthy", []string{greeting, okay, okay}, ""},
		{"sha2 password", []string{sha2, "\x01\x03", okay, okay}, ""},
		{"another plugin", []string{greeting, "\xfecaching_sha2_password\x00abcdefghijklmnopqrst\x00", "\x01\x03", okay, okay}, ""},
		{"denied", []string{greeting, denied}, "Error 1045 (28000): Access denied"},
		{"full", []string{"\xff\x10\x04Too many connections"}, "Error 1040: Too many connections"},
		{"dying", []string{greeting, okay, "\xff\x1d\x04#08S01Server shutdown in progress"}, "Server shutdown in progress"},
		{"closed at once", nil, "reading the greeting: EOF"},
		{"closed at login", []string{greeting}, "reading the response: "},
		{"closed at ping", []string{greeting, okay}, "reading the response: "},
		{"old passwords", []string{greeting, "\xfe"}, "old password"},
		{"clear passwords", []string{greeting, "\xfemysql_clear_password\x00"}, "clear text authentication"},
		{"other plugin", []string{greeting, "\xfedialog\x00"}, "plugin is not supported"},
		{"short greeting", []string{"\x0a"}, notMySQL},
		{"greeting without end", []string{"\x0a5.5.5"}, notMySQL},
		{"old greeting", []string{greeting[:38]}, notMySQL},
		{"short ok", []string{greeting, "\x00"}, notMySQL},
		{"short ok 2", []string{greeting, "\x00\xfe\x00\x00"}, notMySQL},
		{"short ok 3", []string{greeting, "\x00\x00\x00\x02"}, notMySQL},
		{"short error", []string{"\xff"}, notMySQL},
		{"short error 2", []string{greeting, "\xff\x15\x04#2800"}, notMySQL},
		{"short scramble", []string{greeting, "\xfemysql_native_password\x00abc\x00"}, notMySQL},
		{"unknown response", []string{greeting, "\x33\x33"}, "malformed packet"},
		{"key of another kind", []string{sha2, "\x01\x04", "\x01" + publicKey(t)}, notMySQL},
		{"no key", []string{sha2, "\x01\x04", "\x01hunter"}, "invalid PEM data"},
	} {
		t.Run(c.name, func(t *testing.T) {
			port, _ := mysqlServer(t, false, c.packets...)
			needs.NoLeaks(t)
			p := compile(t, "mysql_check 'root', 'hunter2', "+itoa(port))
			if c.want == "" {
				succeeds(t, p)
				return
			}
			fails(t, p, c.want, "mysql at 127.0.0.1:"+itoa(port)+": ")
			if err := p(t.Context()); err == nil || strings.Contains(err.Error(), "hunter2") || errors.Is(err, ErrUnknown) != (c.name == "full") {
				t.Errorf("%v", err)
			}
			if c.name == "full" {
				findsFull(t, p)
			}
		})
	}
	for name, send := range map[string]string{
		"ssh":   "SSH-2.0-OpenSSH_9.2p1\r\n",
		"http":  "HTTP/1.1 400 Bad Request\r\n\r\n",
		"zeros": strings.Repeat("\x00", 100),
		"huge":  "\xff\xff\xff\x00" + strings.Repeat("\x0a", 1000),
	} {
		t.Run(name, func(t *testing.T) {
			port, _ := stallingServer(t, send) // fails without waiting for the end
			needs.NoLeaks(t)
			fails(t, compile(t, "mysql_check 'root', nil, "+itoa(port)), notMySQL)
		})
	}
}

// The server stalls at each point where the probe waits.
func TestMySQLTimeout(t *testing.T) {
	part := func(s string) (int, chan struct{}) { return stallingServer(t, s) }
	all := func(p ...string) func() (int, chan struct{}) {
		return func() (int, chan struct{}) { return mysqlServer(t, true, p...) }
	}
	for name, server := range map[string]func() (int, chan struct{}){
		"greeting":         func() (int, chan struct{}) { return part("") },
		"head of greeting": func() (int, chan struct{}) { return part("\x5a") },
		"part of greeting": func() (int, chan struct{}) { return part(packet(0, greeting)[:40]) },
		"login":            all(greeting),
		"more login":       all(greeting, "\xfemysql_native_password\x00abcdefghijklmnopqrst\x00"),
		"ping":             all(greeting, okay),
	} {
		t.Run(name, func(t *testing.T) {
			port, reached := server()
			needs.NoLeaks(t)
			p := compile(t, "mysql_check 'root', nil, "+itoa(port))
			stopsOnCancel(t, p, reached)
			timesOut(t, p)
		})
	}
}

// pipeLogin logs in over a pipe to a server that sends the packets.
func pipeLogin(ctx context.Context, packets []string) error {
	cfg := mysql.NewConfig()
	cfg.User, cfg.Passwd, cfg.Addr = "root", "hunter2", "pipe"
	cfg.Logger = &mysql.NopLogger{}
	done := make(chan struct{})
	var client, server net.Conn
	cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		client, server = net.Pipe()
		go func() {
			defer close(done)
			defer server.Close()
			// A pipe has no buffer, so closing can block while the server writes.
			defer context.AfterFunc(ctx, func() { server.Close() })()
			if playPackets(server, packets) == nil {
				_, _ = server.Read(make([]byte, 1)) // for the last write of the client
			}
		}()
		return &packetValidator{Conn: client}, nil
	}
	err := mysqlLogin(ctx, cfg, func(ctx context.Context, conn driver.Conn) error { return conn.(driver.Pinger).Ping(ctx) })
	client.Close()
	<-done
	return err
}

// The driver allocates as many columns as the server says, which is why packetValidator exists. Its panic over too many
// fails the check, and does not end the daemon.
func TestMySQLDriverPanics(t *testing.T) {
	port, _ := mysqlQueryServer(t, packet(1, "\xfe\xff\xff\xff\xff\xff\xff\xff\x7f"))
	cfg := mysql.NewConfig()
	cfg.Addr, cfg.Logger = "127.0.0.1:"+itoa(port), &mysql.NopLogger{}
	err := mysqlLogin(t.Context(), cfg, func(ctx context.Context, conn driver.Conn) error {
		_, err := mysqlRows(ctx, conn, "SELECT 1")
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "the driver failed") {
		t.Errorf("%v; if the driver now checks lengths, remove packetValidator", err)
	}
}

// FuzzMySQLServer sends random packets to the driver through packetValidator. None makes it
// panic.
func FuzzMySQLServer(f *testing.F) {
	add := func(packets ...string) {
		var in []byte
		for _, p := range packets {
			in = append(append(in, byte(len(p))), p...)
		}
		f.Add(in)
	}
	sha2 := strings.Replace(greeting, "mysql_native_password", "caching_sha2_password", 1)
	add(greeting, okay, okay)
	add(greeting, denied)
	add("\xff\x10\x04Too many connections")
	add(greeting, "\xfemysql_native_password\x00abcdefghijklmnopqrst\x00", okay)
	add(greeting, "\xfeclient_ed25519\x00abcdefghijklmnopqrstuvwxyz012345", okay)
	add(greeting, "\xfesha256_password\x00abcdefghijklmnopqrst\x00", "\x01x")
	add(greeting, "\xfe")
	add(sha2, "\x01\x03", okay, okay)
	add(sha2, "\x01\x04", "\x01"+publicKey(f), okay)
	add("\x0a")
	f.Fuzz(func(t *testing.T, in []byte) {
		var packets []string
		for len(in) > 0 {
			n := min(int(in[0]), len(in)-1)
			packets = append(packets, string(in[1:1+n]))
			in = in[1+n:]
		}
		// After some inputs both sides wait for each other.
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		if err := pipeLogin(ctx, packets); err != nil && strings.Contains(err.Error(), "the driver failed") {
			t.Fatalf("%q: %v", packets, err)
		}
	})
}
