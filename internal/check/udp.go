package check

import (
	"context"
	"io"

	"murakumo/internal/check/expr"
)

func init() { newProbe["udp_match"] = udpMatch }

// udpMatch sends one packet and matches the first response with a regular expression. It
// does not retry; the setting `unhealthy` decides how many failures count.
func udpMatch(c expr.Call) Probe {
	address, regex, send := hostPort(c.Text("host"), c.Int("port")), c.Regexp("regex"), c.Text("send")
	what := "udp " + own(address)
	return func(ctx context.Context) error {
		// A connected socket receives packets from this server only, and "connection
		// refused" if its port is closed.
		conn, err := dial(ctx, "udp", address)
		if err != nil {
			return err
		}
		defer conn.Close()
		defer interrupt(ctx, conn)()

		if _, err := io.WriteString(conn, send); err != nil {
			return stepError(ctx, what+": sending", err)
		}
		response := make([]byte, 64<<10)
		n, err := conn.Read(response)
		if err != nil {
			return stepError(ctx, what+": waiting for a response", err)
		}
		if !regex.Match(response[:n]) {
			return failf("%s: no match in the response of %d bytes", what, n).quoting(response[:n])
		}
		return nil
	}
}
