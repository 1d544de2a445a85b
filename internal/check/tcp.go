package check

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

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
	err = fmt.Errorf("the server at %v refuses clients: error %d: %s", conn.RemoteAddr(), code, shorten(string(packet[head:n])))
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
	return func(ctx context.Context) error {
		conn, err := dial(withOwnHeader(ctx, send), "tcp", address)
		if err != nil {
			return err
		}
		defer conn.Close()
		defer interrupt(ctx, conn)()

		if _, err := io.WriteString(conn, send); err != nil {
			return stepError(ctx, "tcp "+address+": sending", err)
		}
		response := make([]byte, 0, maxMatch)
		shown := func() string { return excerpt(hideSent(response, send)) }
		for len(response) < maxMatch {
			n, err := conn.Read(response[len(response):maxMatch])
			response = response[:len(response)+n]
			switch {
			case n > 0 && regex.Match(response):
				return nil
			case err == io.EOF:
				return fmt.Errorf("tcp %s: no match before the server closed the connection: %s", address, shown())
			case err != nil:
				return stepError(ctx, fmt.Sprintf("tcp %s: no match in the first %d bytes, %s", address, len(response), shown()), err)
			}
		}
		return fmt.Errorf("tcp %s: no match in the first %d bytes, which begin with %s", address, maxMatch, shown())
	}
}
