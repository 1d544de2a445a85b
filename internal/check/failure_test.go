package check

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"murakumo/internal/check/expr"
)

// marker stands for the value of a row, or a password that a server repeats.
const marker = "customer4711"

// A leak is a check whose server answers with the marker. PORT is the port of that server.
type leak struct {
	check string
	port  int
	words string // what the error has in its place
}

// leaks has servers that put the marker into each part of their protocol that can reach an error.
func leaks(t *testing.T) []leak {
	port := func(port int, _ chan struct{}) int { return port }
	script := func(responses ...string) int { return port(scriptedServer(t, false, responses...)) }
	mail := func(responses ...string) int { return port(smtpServer(t, false, responses...)) }
	queries := func(responses ...string) int { return port(mysqlQueryServer(t, responses...)) }
	grpc := func(response string) int {
		return serve(t, func(c net.Conn) {
			if readGRPCRequest(c) == nil {
				_, _ = io.WriteString(c, response)
				_, _ = io.Copy(io.Discard, c)
			}
		})
	}
	var (
		line        = marker + "\r\n"
		greets      = serve(t, func(c net.Conn) { _, _ = io.WriteString(c, line) })
		udp         = port(udpServer(t, func([]byte) [][]byte { return [][]byte{[]byte(line)} }))
		certificate = httpsServer(t, trustedCA.sign(t, time.Now().Add(time.Hour), marker+".example"))
		refusal     = message('E', "SFATAL\x00C28P01\x00M"+marker+"\x00\x00")
		loggedIn    = message('R', "\x00\x00\x00\x00") + message('Z', "I")
		version     = table([]string{"read_only", "version"}, []string{"1", "8.4.3"})
		none        = table([]string{"Source_Host"})
		status      = []string{"Source_Host", "Source_Port", "Replica_IO_Running", "Replica_SQL_Running", "Seconds_Behind_Source", "Last_SQL_Errno", "Last_SQL_Error"}
		group       = table([]string{"Value"}, []string{"a"})
		login       = "smtp_check '127.0.0.1', PORT, nil, 'app', 'hunter2'"
	)
	return []leak{
		{"dns_check 'a.example', port=PORT", udp, "not a response to the query"},
		{"grpc_check port=PORT", grpc(frames(settings, begins("200", marker, true))), "content-type"},
		{"grpc_check port=PORT", grpc(frames(settings, fields(true, ":status", "200", "content-type", "application/grpc", "grpc-status", "5", "grpc-message", marker))), "NOT_FOUND"},
		{"http_get '/', port=PORT", script(line), "unexpected response"},
		{"http_get '/', port=PORT", script("HTTP/1.1 200 OK\r\nContent-Length: " + line + "\r\n"), "unexpected response"},
		{"http_match '/', 'fine', PORT", script("HTTP/1.0 200 OK\r\n\r\n" + line), "no match in the body of 14 bytes"},
		{"https_get '/', port=PORT, name='www.example'", certificate, "the certificate is not valid for www.example"},
		{"memcached_check PORT", script(line), "not its version"},
		{"mysql_check 'app', nil, PORT", port(mysqlServer(t, false, greeting, "\xff\x15\x04#28000"+marker)), "error 1045: access denied"},
		{"mysql_role 'app', nil, PORT", queries(version, table(status, []string{"10.0.0.1", "3306", "Yes", "No", "0", "1062", marker})),
			"replica of 10.0.0.1:3306, but replication has stopped: changes are not applied: error 1062: duplicate key"},
		{"mysql_role 'app', nil, PORT, role='master'", queries(version, table(status, []string{marker, "3306", "Yes", "Yes", "0", "0", ""})), "replica of another host"},
		{"mysql_role 'app', nil, PORT", queries(version, table(status, []string{"", "", "Yes", "Yes", marker, "0", ""})), "no number"},
		{"mysql_role 'app', nil, PORT", queries(version, none, group, table([]string{"MEMBER_STATE", "is_self"}, []string{marker, "1"})), "is not ONLINE"},
		{"postgres_check 'app', nil, PORT", script(line), "not from a PostgreSQL server"},
		{"postgres_check 'app', nil, PORT", script("N", refusal), "SQLSTATE 28P01: password authentication failed"},
		{"postgres_check 'app', nil, PORT", script("N", message('E', "SFATAL\x00C"+marker+"\x00Mno\x00\x00")), "unexpected response"},
		{"postgres_role 'app', nil, PORT", script("N", loggedIn, refusal+message('Z', "I")), "SQLSTATE 28P01"},
		{"redis_check PORT", script("-NOAUTH " + line), "PING: error NOAUTH"},
		{"redis_check PORT", script("-" + line), "PING: error of an unknown kind"},
		{"redis_check PORT", script("+" + line), "the reply is not PONG"},
		{"redis_check PORT, role='master'", script("+PONG\r\n", bulk("role:"+marker), bulk("")), "neither master nor slave"},
		{"redis_check PORT, role='master'", script("+PONG\r\n", bulk("role:slave\nmaster_host:fe80::1%"+marker), bulk("")), "replica of fe80::1,"},
		{"sentinel_check 'db', PORT", script("*2\r\n" + bulk(marker+"..")), "looking up the name of the master"},
		{login, greets, "not from a mail server"},
		{login, mail("554 " + line), "greeting: status 554"},
		{login, mail("220 a\r\n", "502 "+line, "502 "+line), "EHLO localhost: status 502"},
		{login, mail("220 a\r\n", "250-a\r\n250 AUTH "+line), "no method that protects"},
		{login, mail("220 a\r\n", "250-a\r\n250 AUTH PLAIN\r\n", "535 "+line, "501\r\n", "221 a\r\n"), "AUTH: status 535"},
		{login, mail("220 a\r\n", "250-a\r\n250 AUTH SCRAM-SHA-256\r\n", "334 \r\n", "334 "+base64.StdEncoding.EncodeToString([]byte("i="+marker))+"\r\n", "501 a\r\n", "221 a\r\n"), "iterations"},
		{"tcp_match PORT, nil, 'fine'", greets, "no match"},
		{"tls_check PORT, name='www.example'", certificate, "the certificate is not valid for www.example"},
		{"udp_match PORT, 'a', 'fine'", udp, "no match in the response of 14 bytes"},
	}
}

// TestNoTextOfServers: what a server sends is only in the error for `mrkmctl check`.
func TestNoTextOfServers(t *testing.T) {
	// These ask no server, or read no text from it. For the greeting of MySQL, see TestNoTextOfGreeting.
	tested := map[string]bool{"file_check": true, "unit_check": true, "ping_check": true, "process_check": true, "tcp_check": true}
	for _, l := range leaks(t) {
		name, _, _ := strings.Cut(l.check, " ")
		tested[name] = true
		probe := compile(t, strings.ReplaceAll(l.check, "PORT", itoa(l.port)))
		for _, ctx := range []context.Context{t.Context(), AsTester(t.Context())} {
			if got := fmt.Sprint(runProbe(ctx, t, probe)); strings.Contains(got, marker) || !strings.Contains(got, l.words) {
				t.Errorf("%q: want %q, and no text of the server", got, l.words)
			}
		}
		fails(t, probe, marker)
	}
	for _, s := range expr.Signatures() {
		if !tested[s.Name] {
			t.Errorf("%s has no row in leaks", s.Name)
		}
	}
}

// The tcp_check of a listener reads the greeting at the port of MySQL.
func TestNoTextOfGreeting(t *testing.T) {
	port, _ := stallingServer(t, packet(0, "\xff\x6a\x04"+marker))
	probe := inOwnWords(func(ctx context.Context) error {
		return withConn(ctx, "tcp", "tcp", hostPort("127.0.0.1", port), func(conn *limitedConn) error { return refusingGreeting(ctx, conn) })
	})
	if got := fmt.Sprint(probe(t.Context())); !strings.HasSuffix(got, "error 1130: this host is not allowed to connect") {
		t.Errorf("got %q", got)
	}
	fails(t, probe, marker)
}

// A mistake in a check loses words, and leaks nothing.
func TestUnknownTextIsLeftOut(t *testing.T) {
	for _, err := range []error{
		errors.New(marker),
		failf("got %s", marker),
		failf("got %s", []byte(marker)),
		failf("step: %s", errors.New(marker)),
		fmt.Errorf("%s: %w", marker, failf("step")),
		&net.OpError{Op: "read", Err: errors.New(marker)},
	} {
		if got := textOf(err); strings.Contains(got.words, marker) || !strings.Contains(got.raw, marker) {
			t.Errorf("got %+v", got)
		}
	}
}
