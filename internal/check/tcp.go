package check

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/go-sql-driver/mysql"

	"murakumo/internal/check/expr"
)

func init() {
	newProbe["tcp_check"] = tcpCheck
	newProbe["tcp_match"] = tcpMatch
}

// tcpCheck connects and closes the connection. The kernel accepts connections for any
// process that listens, so it also succeeds if that process hangs.
func tcpCheck(c expr.Call) Probe {
	address := hostPort(c.Text("host"), c.Int("port"))
	return func(ctx context.Context) error {
		conn, err := dial(ctx, "tcp", address)
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, ok := clientAt(ctx, conn); ok && c.Int("port") == expr.MySQLPort {
			return refusingGreeting(ctx, conn)
		}
		return nil
	}
}

// greetingWait is how long tcpCheck waits for the greeting of MySQL. A server that refuses a host
// says so at once.
const greetingWait = time.Second

// refusingGreeting returns the error with which MySQL or MariaDB greets this host, and so all
// clients of its load balancer. Anything else, and silence, is no error.
func refusingGreeting(ctx context.Context, conn net.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, greetingWait)
	defer cancel()
	defer interrupt(ctx, conn)()
	// A packet has three bytes of length and a number. An error begins with 0xff and its code.
	const head, tooManyConnections = 7, 1040
	packet := make([]byte, 512)
	n, err := io.ReadAtLeast(conn, packet, head)
	if err != nil || string(packet[2:5]) != "\x00\x00\xff" {
		return nil
	}
	code := binary.LittleEndian.Uint16(packet[5:])
	refusal := &mysql.MySQLError{Number: code, Message: string(packet[head:n])}
	err = failf("the server at %s refuses clients: %s", own(conn.RemoteAddr().String()), refusal)
	if code == tooManyConnections {
		return serverFull(err)
	}
	return err
}

// maxMatch limits how much is read to find a match.
const maxMatch = 16 << 10

// tcpMatch connects, sends a text, and reads until the response matches a regular
// expression. It matches what has arrived so far, so $ can match at any pause.
func tcpMatch(c expr.Call) Probe {
	address, regex, send := hostPort(c.Text("host"), c.Int("port")), c.Regexp("regex"), c.Text("send")
	what := "tcp " + own(address)
	return func(ctx context.Context) error {
		conn, err := dial(withOwnHeader(ctx, send), "tcp", address)
		if err != nil {
			return err
		}
		defer conn.Close()
		defer interrupt(ctx, conn)()

		if _, err := io.WriteString(conn, send); err != nil {
			return stepError(ctx, what+": sending", err)
		}
		response := make([]byte, 0, maxMatch)
		noMatch := func() error {
			return failf("%s: no match in the first %d bytes", what, len(response)).quoting(response)
		}
		for len(response) < maxMatch {
			n, err := conn.Read(response[len(response):maxMatch])
			response = response[:len(response)+n]
			switch {
			case n > 0 && regex.Match(response):
				return nil
			case err == io.EOF:
				return failf("%s: no match before the server closed the connection", what).quoting(response)
			case err != nil:
				return failf("%s: %s", noMatch(), cmp.Or(ctx.Err(), err))
			}
		}
		return noMatch()
	}
}
