package check

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"murakumo/internal/check/expr"
	"murakumo/internal/lib/resp"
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

// redisClient sends the commands of a check to Redis or to a Sentinel.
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
	words := append([]string{string(command)}, args...)
	if _, err := c.w.Write(resp.Encode(words...)); err != nil {
		return "", stepError(c.ctx, command, err)
	}
	reply, err := read()
	if err != nil {
		return "", stepError(c.ctx, command, err)
	}
	return reply, nil
}

var errNoList = errors.New("the reply is empty")

// readFirst reads the first entry of a list.
func (c *redisClient) readFirst() (string, error) {
	v, err := resp.Read(c.r, maxReply)
	switch {
	case v.Kind == resp.Array && v.Length > 0:
		return c.readReply()
	case v.Kind == resp.Array, v.Kind == resp.NullArray:
		return "", ownError(errNoList)
	}
	_, err = redisText(v, err)
	return "", cmp.Or[error](err, failf("the reply is no list"))
}

func (c *redisClient) readReply() (string, error) { return redisText(resp.Read(c.r, maxReply)) }

// redisText returns the string that [resp.Read] has read, or the failure for any other result.
func redisText(v resp.Value, err error) (string, error) {
	foreign := failf("the reply is not from a Redis server").quoting([]byte(v.Line))
	tooLong, isTooLong := errors.AsType[resp.TooLongError](err)
	endsWithinLine := err == io.EOF && v.Line != ""
	switch {
	case isTooLong:
		return "", failf("the reply has %d bytes, expected at most %d", tooLong.Size, maxReply)
	case err == resp.ErrMalformed, endsWithinLine:
		return "", foreign
	case err != nil:
		return "", err
	case v.Kind == resp.Refusal:
		return "", redisError(v.Text)
	case v.Kind != resp.String:
		return "", foreign
	}
	return v.Text, nil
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
