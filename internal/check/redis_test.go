package check

import (
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// startRedis runs a real server on port 6379 of a new loopback address.
func startRedis(t *testing.T, options ...string) (host string, cmd *exec.Cmd) {
	t.Helper()
	host = needs.Loopback()
	args := append([]string{"--bind", host, "--port", "6379", "--dir", t.TempDir(), "--save", "", "--appendonly", "no",
		"--logfile", "/dev/stderr", "--daemonize", "no"}, options...)
	return host, startServer(t, "Ready to accept connections", "redis-server", "redis-server", args...)
}

func TestRedis(t *testing.T) {
	master, cmd := startRedis(t, "--requirepass", "hunter2")
	open, _ := startRedis(t)
	replica, replicaCmd := startRedis(t, "--replicaof", master, "6379", "--masterauth", "hunter2",
		"--repl-timeout", "2", "--repl-ping-replica-period", "1")
	names := strings.NewReplacer("MASTER", "6379, '"+master+"'", "REPLICA", "6379, '"+replica+"'", "OPEN", "6379, '"+open+"'")
	check := func(src string) Probe { t.Helper(); return compile(t, names.Replace(src)) }
	// Wait for the first copy of the data.
	waitFor(t, check("redis_check REPLICA, nil, 'replica'"), "")
	needs.NoLeaks(t)

	for _, src := range []string{
		"redis_check MASTER, 'hunter2'",
		"redis_check MASTER, 'hunter2', 'master'",
		"redis_check MASTER, 'hunter2', nil",
		"redis_check OPEN",
		"redis_check(OPEN) && redis_check(OPEN, nil, 'master')",
		"redis_check REPLICA",
		"redis_check REPLICA, nil, 'replica'",
		"not redis_check REPLICA, nil, 'master'",
	} {
		succeeds(t, check(src))
	}
	at := "redis at " + master + ":6379: "
	for src, want := range map[string]string{
		"redis_check MASTER":                       at + "PING: NOAUTH Authentication required.",
		"redis_check MASTER, 'letmein'":            at + "AUTH: WRONGPASS invalid username-password pair",
		"redis_check MASTER, ''":                   at + "AUTH: WRONGPASS",
		"redis_check OPEN, 'letmein'":              "AUTH: ERR AUTH <password> called without any password configured",
		"redis_check MASTER, 'hunter2', 'replica'": at + "it does not replicate, expected a replica",
		"redis_check REPLICA, nil, 'master'":       "it is a replica of " + master + ":6379, expected a master",
	} {
		p := check(src)
		fails(t, p, want)
		if err := p(t.Context()); err == nil || strings.Contains(err.Error(), "letmein") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", src, err)
		}
	}

	asApp := check("redis_check OPEN, password='letmein', user='app'")
	fails(t, asApp, "AUTH: WRONGPASS")
	command(t, open, "ACL", "SETUSER", "app", "on", ">letmein", "+ping")
	succeeds(t, asApp)
	command(t, open, "ACL", "SETUSER", "app", "nopass")
	succeeds(t, check("redis_check OPEN, user='app'"))

	command(t, open, "CONFIG", "SET", "maxclients", "1")
	held, err := net.Dial("tcp", net.JoinHostPort(open, "6379"))
	if err != nil {
		t.Fatal(err)
	}
	findsFull(t, check("redis_check OPEN"), "ERR max number of clients reached")
	held.Close()

	p := check("redis_check MASTER, 'hunter2', 'master'")
	freeze(t, cmd)
	timesOut(t, p)
	thaw(t, cmd)
	succeeds(t, p)
	kill(cmd)
	fails(t, p, "dial tcp "+master+":6379: connect: connection refused")

	// A replica without its master is healthy, unless replica-serve-stale-data is off.
	r := check("redis_check REPLICA, nil, 'replica'")
	succeeds(t, r)
	command(t, replica, "CONFIG", "SET", "replica-serve-stale-data", "no")
	waitFor(t, r, "PING: MASTERDOWN Link with MASTER is down")
	command(t, replica, "REPLICAOF", "NO", "ONE")
	fails(t, r, "it does not replicate, expected a replica")
	succeeds(t, check("redis_check REPLICA, nil, 'master'"))
	kill(replicaCmd)
	fails(t, r, "connection refused")
}

// A replica that never reached its master has no data and replies nil to every GET.
// With data from its disk it can serve clients.
func TestRedisReplicaWithoutData(t *testing.T) {
	noMaster := []string{"--replicaof", needs.Loopback(), "6379"}
	empty, _ := startRedis(t, noMaster...)
	fails(t, compile(t, "redis_check 6379, '"+empty+"', nil, 'replica'"),
		"but replication has stopped: it has no data, and its master is unreachable")
	succeeds(t, compile(t, "redis_check 6379, '"+empty+"'"))

	disk := t.TempDir()
	before, cmd := startRedis(t, "--dir", disk)
	command(t, before, "SET", "a", "1")
	command(t, before, "SAVE")
	kill(cmd)
	full, _ := startRedis(t, append(noMaster, "--dir", disk)...)
	succeeds(t, compile(t, "redis_check 6379, '"+full+"', nil, 'replica'"))
}

// A server that accepts only TLS.
func TestRedisOverTLS(t *testing.T) {
	cert, key := writeCertificate(t, unknownCA.sign(t, time.Now().Add(time.Hour), "db.example.com"))
	host, _ := startRedis(t, "--port", "0", "--tls-port", "6379", "--tls-cert-file", cert, "--tls-key-file", key,
		"--tls-auth-clients", "no", "--requirepass", "hunter2")
	needs.NoLeaks(t)
	succeeds(t, compile(t, "redis_check 6379, '"+host+"', 'hunter2', 'master', true"))
	fails(t, compile(t, "redis_check 6379, '"+host+"', 'letmein', nil, true"), "redis at "+host+":6379: AUTH: WRONGPASS")
	fails(t, compile(t, "redis_check 6379, '"+host+"', 'hunter2'"), "AUTH: ")

	port, reached := stallingServer(t, "")
	needs.NoLeaks(t)
	p := compile(t, "redis_check "+itoa(port)+", '127.0.0.1', nil, nil, true")
	stopsOnCancel(t, p, reached)
	timesOut(t, p)
	port, _ = scriptedServer(t, true, "-ERR unknown command\r\n")
	fails(t, compile(t, "redis_check "+itoa(port)+", '127.0.0.1', nil, nil, true"), "TLS handshake: tls: first record does not look like a TLS handshake")
}

// waitFor repeats a probe until its error contains want, or until it succeeds if want is "".
func waitFor(t *testing.T, p Probe, want string) {
	t.Helper()
	if err := needs.Poll(func() error {
		ctx, cancel := context.WithTimeout(WithAnswers(t.Context()), patience)
		defer cancel()
		err := p(ctx)
		if err == nil && want == "" || err != nil && want != "" && strings.Contains(err.Error(), want) {
			return nil
		}
		return fmt.Errorf("got %v, want %q", err, want)
	}); err != nil {
		t.Fatal(err)
	}
}

// command sends a command to a server without a password.
func command(t *testing.T, host string, words ...string) {
	t.Helper()
	err := withConn(t.Context(), "redis", "tcp", hostPort(host, 6379), func(conn *limitedConn) error {
		return newRedisClient(t.Context(), conn).expect("OK", own(words[0]), words[1:]...)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// bulk returns a bulk reply.
func bulk(text string) string {
	return "$" + itoa(len(text)) + "\r\n" + text + "\r\n"
}

// What a server, or something else at its port, can send: one reply for each command.
func TestRedisResponses(t *testing.T) {
	const ok, pong, foreign = "+OK\r\n", "+PONG\r\n", "the reply is not from a Redis server: "
	for name, c := range map[string]struct {
		responses []string
		hold      bool // keeps the connection open
		want      string
	}{
		"master":           {[]string{ok, pong, bulk("# Replication\r\nrole:master\r\n"), bulk("")}, true, ""},
		"copying":          {[]string{ok, pong, bulk("role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\nmaster_sync_in_progress:1\r\n"), bulk("")}, true, "it is a replica of 10.0.0.1:6379, expected a master"},
		"sentinel":         {[]string{ok, pong, bulk(""), bulk("")}, true, `the reply to INFO replication has no role: ""`},
		"another role":     {[]string{ok, pong, bulk("role:\x1bking\r\n"), bulk("")}, true, `its role is neither master nor slave: "\x1bking"`},
		"loading":          {[]string{ok, "-LOADING Redis is loading the dataset in memory\r\n"}, true, "PING: LOADING Redis is loading"},
		"repeats":          {[]string{"-ERR unknown command 'AUTH', with args beginning with: 'hunter2'\r\n"}, true, "AUTH: ERR unknown command 'AUTH', with args beginning with: 'hunter2'"},
		"protected":        {[]string{"-DENIED Redis is running in protected mode\r\n"}, false, "AUTH: DENIED Redis is running in protected mode"},
		"closed at once":   {[]string{""}, false, "AUTH: EOF"},
		"closed at ping":   {[]string{ok, ""}, false, "PING: EOF"},
		"closed in a bulk": {[]string{ok, pong, "$10\r\nrole:"}, false, "INFO: unexpected EOF"},
		"other pong":       {[]string{ok, "+PING\r\n"}, true, `PING: the reply is not PONG: "PING"`},
		"http":             {[]string{"HTTP/1.1 400 Bad Request\r\n\r\n"}, true, foreign + `"HTTP/1.1 400 Bad Request\r\n"`},
		"number":           {[]string{":1\r\n"}, true, foreign},
		"empty line":       {[]string{"\r\n"}, true, foreign},
		"blank":            {[]string{"\n"}, true, foreign},
		"huge":             {[]string{ok, pong, "$99999999\r\n"}, true, "INFO: the reply has 99999999 bytes"},
		"negative":         {[]string{ok, pong, "$-2\r\n"}, true, foreign},
		"odd size":         {[]string{ok, pong, "$x\r\n"}, true, foreign},
		"without end":      {[]string{strings.Repeat("x", 100_000)}, true, foreign + `"xxxx`},
		"long error":       {[]string{"-ERR " + strings.Repeat("\x07x", 2000) + "\r\n"}, true, "AUTH: ERR  x x x"},
		"ssh":              {[]string{"SSH-2.0-OpenSSH_9.2p1"}, false, foreign + `"SSH-2.0-OpenSSH_9.2p1"`},
	} {
		t.Run(name, func(t *testing.T) {
			port, _ := scriptedServer(t, c.hold, c.responses...)
			needs.NoLeaks(t)
			p := compile(t, "redis_check "+itoa(port)+", '127.0.0.1', 'hunter2', 'master'")
			if c.want == "" {
				succeeds(t, p)
				return
			}
			fails(t, p, "redis at 127.0.0.1:"+itoa(port)+": ", c.want)
			if err := p(t.Context()); err == nil || len(err.Error()) > 600 || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%v", err)
			}
		})
	}
}

// scriptedServer sends the next response after each read. At the end it keeps the connection
// open, or closes it. If the last response is "", it reads once more before it closes: unread
// data would reset the connection.
func scriptedServer(t testing.TB, hold bool, responses ...string) (port int, reached chan struct{}) {
	t.Helper()
	reached = make(chan struct{}, 100)
	port = serve(t, func(c net.Conn) {
		for _, response := range responses {
			if _, err := c.Read(make([]byte, 4096)); err != nil {
				return
			}
			if _, err := io.WriteString(c, response); err != nil {
				return
			}
		}
		reached <- struct{}{}
		if hold {
			_, _ = io.Copy(io.Discard, c)
		}
	})
	return port, reached
}

func TestRedisTimeout(t *testing.T) {
	for name, list := range map[string][]string{
		"AUTH": nil, "part of a response": {"+O"}, "PING": {"+OK\r\n"}, "INFO": {"+OK\r\n", "+PONG\r\n"},
		"part of a bulk": {"+OK\r\n", "+PONG\r\n", "$100\r\nrole:"},
	} {
		t.Run(name, func(t *testing.T) {
			port, reached := scriptedServer(t, true, list...)
			needs.NoLeaks(t)
			p := compile(t, "redis_check "+itoa(port)+", '127.0.0.1', 'hunter2', 'master'")
			stopsOnCancel(t, p, reached)
			timesOut(t, p)
		})
	}
}
