package check

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

func TestMemcached(t *testing.T) {
	host := needs.Loopback()
	memcached := func(args ...string) []string {
		return append([]string{"-l", host, "-U", "0", "-m", "8", "-t", "1", "-u", "root", "-vv"}, args...)
	}
	cmd := startServer(t, "server listening", "memcached", "memcached", memcached()...)
	users := filepath.Join(t.TempDir(), "users")
	if err := os.WriteFile(users, []byte("app:hunter2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	startServer(t, "server listening", "memcached", "memcached", memcached("-p", "11212", "-Y", users)...)
	cert, key := writeCertificate(t, unknownCA.sign(t, time.Now().Add(time.Hour), "cache.example.com"))
	startServer(t, "server listening", "memcached", "memcached",
		memcached("-p", "11213", "-Z", "-o", "ssl_chain_cert="+cert+",ssl_key="+key)...)
	needs.NoLeaks(t)

	// Over TLS.
	succeeds(t, compile(t, "memcached_check 11213, '"+host+"', true"))
	fails(t, compile(t, "memcached_check 11211, '"+host+"', true"), "memcached at "+host+":11211: TLS handshake: ")

	p := compile(t, "memcached_check 11211, '"+host+"'")
	succeeds(t, p)
	succeeds(t, compile(t, "memcached_check(11211, '"+host+"') && tcp_check(11211, '"+host+"')"))
	// A server that requires a login is healthy.
	succeeds(t, compile(t, "memcached_check 11212, '"+host+"'"))

	freeze(t, cmd)
	timesOut(t, p)
	thaw(t, cmd)
	succeeds(t, p)
	kill(cmd)
	fails(t, p, "memcached_check 11211, '"+host+"': dial tcp "+host+":11211: connect: connection refused")
}

// What a server, or something else at its port, can send.
func TestMemcachedResponses(t *testing.T) {
	for name, c := range map[string]struct {
		send string
		hold bool // keeps the connection open
		want string
	}{
		"healthy":      {"VERSION 1.6.18\r\n", true, ""},
		"error":        {"ERROR\r\n", true, `not its version: "ERROR\r\n"`},
		"closed":       {"", false, "reading the version: EOF"},
		"part":         {"VERSION", false, `the connection was closed within the response: "VERSION"`},
		"http":         {"HTTP/1.1 400 Bad Request\r\nServer: x\r\n\r\n", true, `not its version: "HTTP/1.1 400 Bad Request\r\n"`},
		"control":      {"\x1b[2J\xff\n", true, `not its version: "\x1b[2J\xff\n"`},
		"without end":  {strings.Repeat("x", 10_000), true, `not its version: "xxxxx`},
		"long version": {"VERSION " + strings.Repeat("1", 10_000), true, `not its version: "VERSION 1111`},
	} {
		t.Run(name, func(t *testing.T) {
			port := serve(t, func(conn net.Conn) {
				_, _ = conn.Read(make([]byte, 100))
				_, _ = io.WriteString(conn, c.send)
				if c.hold {
					_, _ = io.Copy(io.Discard, conn)
				}
			})
			needs.NoLeaks(t)
			p := compile(t, "memcached_check "+itoa(port))
			if c.want == "" {
				succeeds(t, p)
				return
			}
			fails(t, p, "memcached at 127.0.0.1:"+itoa(port)+": ", c.want)
			if err := p(t.Context()); err != nil && len(err.Error()) > 400 {
				t.Errorf("the error has %d bytes", len(err.Error()))
			}
		})
	}
}

func TestMemcachedTimeout(t *testing.T) {
	for name, send := range map[string]string{"silent": "", "part": "VERSION 1."} {
		t.Run(name, func(t *testing.T) {
			port, reached := stallingServer(t, send)
			needs.NoLeaks(t)
			p := compile(t, "memcached_check "+itoa(port))
			stopsOnCancel(t, p, reached)
			timesOut(t, p)
		})
	}
	full := unansweringPort(t)
	needs.NoLeaks(t)
	timesOut(t, compile(t, "memcached_check "+itoa(full)))
}
