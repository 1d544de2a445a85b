package check

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"murakumo/internal/check/expr"
)

// maxReply limits a reply of Redis. INFO replication has a line of about 80 bytes for
// each replica.
const maxReply = 64 << 10

func init() { newProbe["redis_check"] = redisCheck }

// redisCheck logs in if there is a user or a password, pings the server, and checks its role if the
// call has one. PING itself fails while the server loads its data, and without a master if
// replica-serve-stale-data is off.
func redisCheck(c expr.Call) Probe {
	address := hostPort(c.Text("host"), c.Int("port"))
	return func(ctx context.Context) error {
		return withConn(ctx, "redis", "tcp", address, func(conn *limitedConn) error {
			conn, err := startOptionalTLS(ctx, conn, c)
			if err != nil {
				return err
			}
			r := newRedisClient(ctx, conn)
			if err := r.logIn(c); err != nil {
				return err
			}
			if err := r.expect("PONG", "PING"); err != nil {
				return err
			}
			if c.Value("role") == nil {
				return nil
			}
			info, err := r.do("INFO", "replication")
			if err != nil {
				return err
			}
			keys, err := r.do("INFO", "keyspace")
			if err != nil {
				return err
			}
			state, err := parseRedisRole(info, keys)
			if err != nil {
				return err
			}
			return state.checkRole(ctx, c.Text("role"), nil)
		})
	}
}

// parseRedisRole reads the replies to INFO replication and INFO keyspace.
func parseRedisRole(info, keys string) (replication, error) {
	fields := map[string]string{}
	for line := range strings.Lines(info) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	switch role := fields["role"]; role {
	case "master":
		return replication{writable: true}, nil
	case "slave":
		r := replication{isReplica: true, source: otherHost(fields["master_host"], fields["master_port"])}
		if fields["master_sync_in_progress"] == "1" {
			// The copy replaces the data of the replica, which may have none yet.
			r.stopped = textf("the first copy of all data is not complete")
		} else if fields["master_link_down_since_seconds"] == "-1" && !strings.Contains(keys, ":keys=") {
			// -1: not connected since the start. With data from its disk the replica can
			// serve clients. Without data it replies nil to every GET.
			r.stopped = textf("it has no data, and its master is unreachable")
		}
		return r, nil
	case "":
		return replication{}, failf("the reply to INFO replication has no role").quoting([]byte(info))
	default:
		return replication{}, failf("its role is neither master nor slave").quoting([]byte(role))
	}
}

// redisClient implements as much of RESP 2 as the checks need:
// https://redis.io/docs/latest/develop/reference/protocol-spec
type redisClient struct {
	ctx context.Context
	w   io.Writer
	r   *bufio.Reader
}

func newRedisClient(ctx context.Context, conn *limitedConn) *redisClient {
	return &redisClient{ctx: ctx, w: conn, r: bufio.NewReader(conn)}
}

// logIn logs in as the user of a call. Without one, a password is that of the default user.
func (c *redisClient) logIn(call expr.Call) error {
	switch {
	case call.Value("user") != nil: // one with nopass accepts any password
		return c.expect("OK", "AUTH", call.Text("user"), call.Text("password"))
	case call.Value("password") != nil:
		return c.expect("OK", "AUTH", call.Text("password"))
	}
	return nil
}

// expect sends a command and returns an error for any other reply.
func (c *redisClient) expect(want, command own, args ...string) error {
	got, err := c.do(command, args...)
	if err == nil && got != string(want) {
		err = failf("%s: the reply is not %s", command, want).quoting([]byte(got))
	}
	return err
}

// do sends a command and returns the text of a simple or bulk reply. Errors contain the
// name of the command but no arguments.
func (c *redisClient) do(command own, args ...string) (string, error) {
	return c.ask(c.readReply, command, args)
}

// first is do for a command that returns a list. It reads only the first entry, so no command can follow.
func (c *redisClient) first(command own, args ...string) (string, error) {
	return c.ask(c.readFirst, command, args)
}

func (c *redisClient) ask(read func() (string, error), command own, args []string) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", 1+len(args))
	for _, word := range append([]string{string(command)}, args...) {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(word), word)
	}
	if _, err := io.WriteString(c.w, b.String()); err != nil {
		return "", stepError(c.ctx, command, err)
	}
	reply, err := read()
	if err != nil {
		return "", stepError(c.ctx, command, err)
	}
	return reply, nil
}

var errNoList = errors.New("the reply is empty")

func (c *redisClient) readFirst() (string, error) {
	if kind, _ := c.r.Peek(1); string(kind) != "*" {
		_, err := c.readReply()
		return "", cmp.Or[error](err, failf("the reply is no list"))
	}
	line, err := c.r.ReadSlice('\n')
	if err != nil {
		return "", err
	}
	if n, _ := strconv.Atoi(strings.TrimSpace(string(line[1:]))); n < 1 {
		return "", ownError(errNoList)
	}
	return c.readReply()
}

func (c *redisClient) readReply() (string, error) {
	line, err := c.r.ReadSlice('\n')
	foreign := failf("the reply is not from a Redis server").quoting(line)
	switch {
	case err == bufio.ErrBufferFull || err == io.EOF && len(line) > 0:
		return "", foreign
	case err != nil:
		return "", err
	}
	rest := strings.TrimRight(string(line[1:]), "\r\n")
	switch line[0] {
	case '+':
		return rest, nil
	case '-':
		return "", redisError(rest)
	case '$':
		n, err := strconv.Atoi(rest)
		if err != nil || n < 0 {
			return "", foreign
		}
		if n > maxReply {
			return "", failf("the reply has %d bytes, expected at most %d", n, maxReply)
		}
		b := make([]byte, n+2)
		if _, err := io.ReadFull(c.r, b); err != nil {
			return "", err
		}
		return string(b[:n]), nil
	}
	return "", foreign
}

// redisCodes are the first words of errors. Redis has them in place of numbers.
var redisCodes = []own{"ERR", "NOAUTH", "WRONGPASS", "NOPERM", "DENIED", "LOADING", "BUSY", "MASTERDOWN", "CLUSTERDOWN", "MISCONF", "READONLY", "OOM"}

// redisError returns the failure for an error that the server has replied.
func redisError(reply string) error {
	code, _, _ := strings.Cut(reply, " ")
	err := failure{text: textf("error %s", oneOf(code, redisCodes, "of an unknown kind")).insteadOf(reply)}
	switch {
	case reply == "ERR max number of clients reached":
		return serverFull(failure{text: textf("max number of clients reached").insteadOf(reply)})
	case code == "LOADING":
		return notReady(err)
	}
	return err
}
