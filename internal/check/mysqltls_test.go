package check

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// greetingTLS is from MySQL 8, which offers TLS.
var greetingTLS = strings.NewReplacer("\xfe\xf7", "\xfe\xff", "mysql_native_password", "caching_sha2_password").Replace(greeting)

// readPacket returns the payload of a packet and its number.
func readPacket(c net.Conn) (payload string, number byte, err error) {
	var head [4]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return "", 0, err
	}
	b := make([]byte, int(head[0])|int(head[1])<<8|int(head[2])<<16)
	_, err = io.ReadFull(c, b)
	return string(b), head[3], err
}

// Over TLS the password is sent in clear text if the server requests it. The packet numbers
// are correct before and after the login.
func TestMySQLOverTLS(t *testing.T) {
	for plugin, request := range map[string]string{"caching_sha2": "\x01\x04", "sha256": "\xfesha256_password\x00abcdefghijklmnopqrst\x00"} {
		t.Run(plugin, func(t *testing.T) { logInOverTLS(t, request) })
	}
}

// logInOverTLS runs a check against a server that answers the login with a request for the password.
func logInOverTLS(t *testing.T, request string) {
	cert := unknownCA.sign(t, time.Now().Add(time.Hour), "db.example.com")
	got := make(chan string, 10)
	port := serve(t, func(c net.Conn) {
		_, _ = io.WriteString(c, packet(0, greetingTLS))
		if request, number, err := readPacket(c); err != nil || len(request) != 32 || number != 1 || request[1]&clientSSL == 0 {
			t.Errorf("%q, number %d, %v, want a request for TLS", request, number, err)
			return
		}
		secure := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{cert}})
		for _, step := range []struct {
			number   byte
			response string
		}{{2, request}, {4, okay}, {0, okay}} {
			payload, number, err := readPacket(secure)
			if err != nil || number != step.number {
				t.Errorf("%q has number %d, want %d: %v", payload, number, step.number, err)
				return
			}
			got <- payload
			_, _ = io.WriteString(secure, packet(number+1, step.response))
		}
		_, _ = io.Copy(io.Discard, secure)
	})
	needs.NoLeaks(t)
	succeeds(t, compile(t, "mysql_check 'root', 'hunter2', "+itoa(port)))
	if login, password, ping := <-got, <-got, <-got; !strings.Contains(login, "root\x00") || password != "hunter2\x00" || ping != "\x0e" {
		t.Errorf("%q, %q, %q", login, password, ping)
	}
}

// If the TLS handshake fails, for example because the server's version is too old, the check
// succeeds without TLS.
func TestMySQLWithoutTLS(t *testing.T) {
	for name, c := range map[string]struct{ response, want string }{
		"healthy": {okay, ""},
		"denied":  {denied, "Access denied (without TLS, which failed: EOF)"},
	} {
		t.Run(name, func(t *testing.T) {
			port := serve(t, func(conn net.Conn) {
				_, _ = io.WriteString(conn, packet(0, greetingTLS))
				if login, _, err := readPacket(conn); err != nil || len(login) == 32 {
					// Unread data would reset the connection.
					_, _ = conn.Read(make([]byte, 4096))
					return
				}
				_, _ = io.WriteString(conn, packet(2, c.response))
				if _, number, err := readPacket(conn); err == nil {
					_, _ = io.WriteString(conn, packet(number+1, okay))
					_, _ = io.Copy(io.Discard, conn)
				}
			})
			needs.NoLeaks(t)
			p := compile(t, "mysql_check 'root', nil, "+itoa(port))
			if c.want == "" {
				succeeds(t, p)
				return
			}
			fails(t, p, c.want)
		})
	}
	port := serve(t, func(conn net.Conn) {
		_, _ = io.WriteString(conn, packet(0, greetingTLS))
		_, _ = io.Copy(io.Discard, conn)
	})
	needs.NoLeaks(t)
	timesOut(t, compile(t, "mysql_check 'root', nil, "+itoa(port)))
}
