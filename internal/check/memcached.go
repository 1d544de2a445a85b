package check

import (
	"bufio"
	"bytes"
	"context"
	"io"

	"murakumo/internal/check/expr"
)

func init() { newProbe["memcached_check"] = memcachedCheck }

// memcachedCheck sends the command `version`: the cheapest one that needs a response
// from the server itself and not only from its kernel.
func memcachedCheck(c expr.Call) Probe {
	address := hostPort(c.Text("host"), c.Int("port"))
	return func(ctx context.Context) error {
		return withConn(ctx, "memcached", "tcp", address, func(conn *limitedConn) error {
			conn, err := startOptionalTLS(ctx, conn, c)
			if err != nil {
				return err
			}
			if _, err := io.WriteString(conn, "version\r\n"); err != nil {
				return stepError(ctx, "sending the command version", err)
			}
			// The size of the reader limits the line.
			line, err := bufio.NewReaderSize(conn, 512).ReadSlice('\n')
			switch {
			case string(line) == "CLIENT_ERROR unauthenticated\r\n":
				return nil // it requires a login (-Y), so it works
			case err == bufio.ErrBufferFull || err == nil && !bytes.HasPrefix(line, []byte("VERSION ")):
				return failf("the response is not its version").quoting(line)
			case err == io.EOF && len(line) > 0:
				return failf("the connection was closed within the response").quoting(line)
			case err != nil:
				return stepError(ctx, "reading the version", err)
			}
			return nil
		})
	}
}
