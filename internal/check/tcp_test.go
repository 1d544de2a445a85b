package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

var itoa = strconv.Itoa

func TestTCP(t *testing.T) {
	up, _ := stallingServer(t, "")
	down := needs.ClosedPort(t, "tcp")
	full := unansweringPort(t)
	needs.NoLeaks(t)

	succeeds(t, compile(t, "tcp_check "+itoa(up)))
	succeeds(t, compile(t, "tcp_check "+itoa(up)+", 'localhost'"))
	fails(t, compile(t, "tcp_check "+itoa(down)), "dial tcp 127.0.0.1:"+itoa(down)+": connect: connection refused")
	timesOut(t, compile(t, "tcp_check "+itoa(full)))

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := runProbe(ctx, t, compile(t, "tcp_check "+itoa(up))); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
}

func TestTCPMatchAgainstNginx(t *testing.T) {
	n := newNginx(t)
	needs.NoLeaks(t)
	succeeds(t, n.check(t, `tcp_match 8080, "GET /alive HTTP/1.0\r\n\r\n", 'HTTP/1\.1 200 OK', 'HOST'`))
	succeeds(t, n.check(t, `tcp_match 8080, "GET /alive HTTP/1.0\r\n\r\n", 'alive: \d+', 'HOST'`))
	fails(t, n.check(t, `tcp_match 8080, "GET /down HTTP/1.0\r\n\r\n", ' 200 ', 'HOST'`),
		n.names("tcp_match 8080, '***', ' 200 ', 'HOST': tcp HOST:8080: no match before the server closed the connection: \"HTTP/1.1 503 Service"))
	silent := n.check(t, "tcp_match 8080, nil, '.', 'HOST'") // an HTTP server sends nothing first
	timesOut(t, silent)
	freeze(t, n.cmd)
	timesOut(t, n.check(t, `tcp_match 8080, "GET / HTTP/1.0\r\n\r\n", ' 200 ', 'HOST'`))
	kill(n.cmd)
	fails(t, silent, "dial tcp "+n.host+":8080: connect: connection refused")
}

func TestTCPMatch(t *testing.T) {
	echo := serve(t, func(c net.Conn) { _, _ = io.Copy(c, c) })
	needs.NoLeaks(t)
	for _, src := range []string{
		"tcp_match ECHO, 'hello', '^hello$'",
		`tcp_match ECHO, "\x00\xff\r\n", '^\x00.\r\n$'`,
		"tcp_match ECHO, 'hello', 'l+', 'localhost'",
		"not tcp_match ECHO, 'hello', 'hello' or true",
	} {
		succeeds(t, compile(t, strings.ReplaceAll(src, "ECHO", itoa(echo))))
	}

	for _, c := range []struct{ name, send, regex, want string }{
		{"banner", "220 mail.example.com ESMTP\r\n", "^220 ", ""},
		{"late match", strings.Repeat("x", maxMatch-3) + "end", "end$", ""},
		{"too late", strings.Repeat("x", maxMatch-2) + "end", "end", `no match in the first 16384 bytes: "xxx`},
		{"no match", "550 go away\r\n", "^220 ", `no match before the server closed the connection: "550 go away\r\n"`},
		{"nothing", "", "^220 ", `no match before the server closed the connection: ""`},
		{"garbage", "\x00\x01\xff", "^220 ", `"\x00\x01\xff"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			port := serve(t, func(conn net.Conn) { _, _ = io.WriteString(conn, c.send) })
			needs.NoLeaks(t)
			if p := compile(t, fmt.Sprintf("tcp_match %d, nil, '%s'", port, c.regex)); c.want == "" {
				succeeds(t, p)
			} else {
				fails(t, p, fmt.Sprintf("tcp_match %d, nil, '%s': tcp 127.0.0.1:%[1]d: ", port, c.regex), c.want)
			}
		})
	}

	sends := "tcp_match %d, \"AUTH hunter2\\r\\n\", 'OK'"
	repeats := serve(t, func(conn net.Conn) { _, _ = io.CopyN(conn, conn, 14) })
	fails(t, compile(t, fmt.Sprintf(sends, repeats)), fmt.Sprintf(`tcp_match %d, '***', 'OK': tcp 127.0.0.1:%[1]d: no match before the server closed the connection: "AUTH hunter2\r\n"`, repeats))

	// A match that arrives in two parts, from a server that keeps the connection open.
	halves := serve(t, func(conn net.Conn) {
		_, _ = io.WriteString(conn, "+PO")
		if readRequest(conn) == nil {
			_, _ = io.WriteString(conn, "NG\r\n")
			_, _ = io.Copy(io.Discard, conn)
		}
	})
	succeeds(t, compile(t, fmt.Sprintf(`tcp_match %d, "\r\n", '^\+PONG\r\n$'`, halves)))

	for name, sends := range map[string]string{"at once": "", "after some": "+PO"} {
		t.Run("stalls "+name, func(t *testing.T) {
			port, reached := stallingServer(t, sends)
			needs.NoLeaks(t)
			p := compile(t, fmt.Sprintf("tcp_match %d, 'PING', 'PONG'", port))
			stopsOnCancel(t, p, reached)
			timesOut(t, p)
		})
	}
	t.Run("server does not read", func(t *testing.T) {
		end := make(chan struct{})
		port := serve(t, func(net.Conn) { <-end })
		needs.NoLeaks(t)
		defer close(end)
		// More than the socket buffers hold.
		timesOut(t, compile(t, fmt.Sprintf("tcp_match %d, '%s', 'x'", port, strings.Repeat("x", 8<<20))))
	})
	timesOut(t, compile(t, fmt.Sprintf("tcp_match %d, nil, 'x'", unansweringPort(t))))
	fails(t, compile(t, fmt.Sprintf("tcp_match %d, nil, 'x'", needs.ClosedPort(t, "tcp"))), "connection refused")
}
