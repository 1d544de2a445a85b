package redis

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/lib/resp"
)

// This file has the connection to a server, with the limits on what the server sends.

const (
	// maxReceived limits all responses of a connection together. A poll has 5 kB, and 80 bytes for
	// each replica.
	maxReceived = 1 << 20
	// maxElements bounds an array. The longest one has a setting and its value.
	maxElements = 16
	// maxDepth is how deep arrays may be nested: an element is never an array.
	maxDepth = 1
)

var (
	errNotListening = errors.New("nothing responds")
	errClosed       = errors.New("the Redis server has closed the connection")
	errNotRedis     = errors.New("the response is not that of a Redis server, or too long")
)

// command is the name of a command with its arguments.
type command []string

// encode returns the command as a client sends it, and as a primary passes it on.
func (c command) encode() []byte { return resp.Encode(c...) }

// reply is the response to a command.
type reply struct {
	text string // for an array, the text of its last element
	err  error  // a refusal
}

// A code is a kind of refusal: the beginning of the server's message. The rest of the message is
// dropped, because it can quote a password or the text of a client.
type code string

const (
	tooManyClients code = "ERR max number of clients"
	unknownCommand code = "ERR unknown command"
	noPermission   code = "NOPERM"
	wrongPassword  code = "WRONGPASS"
	wrongPassword5 code = "ERR invalid password" // Redis 5
	noLogin        code = "NOAUTH"
	needsNoLogin   code = "ERR AUTH <password> called without any password"
	needsNoLogin5  code = "ERR Client sent AUTH, but no password is set"
	runsScript     code = "BUSY"
	loading        code = "LOADING"
	noPrimary      code = "MASTERDOWN"
	outOfMemory    code = "OOM"
	cannotSave     code = "MISCONF"
	noReplicas     code = "NOREPLICAS"
	wrongType      code = "WRONGTYPE"
	otherCode      code = "ERR"
)

// knownCodes are the codes that may be passed on.
var knownCodes = []code{
	tooManyClients, unknownCommand, noPermission,
	wrongPassword, wrongPassword5, noLogin, needsNoLogin, needsNoLogin5,
	runsScript, loading, noPrimary, outOfMemory, cannotSave, wrongType,
	"DENIED", "READONLY", noReplicas, "EXECABORT",
}

// refusal is an error that the server has sent.
type refusal struct {
	command string // without arguments
	code    code
}

func (r refusal) Error() string { return fmt.Sprintf("Redis refuses %s: %s", r.command, r.code) }

func refusalOf(c command, message string) refusal {
	r := refusal{command: c[0], code: otherCode}
	if c[0] == "CONFIG" {
		r.command = strings.Join(c[:3], " ")
	}
	for _, known := range knownCodes {
		if strings.HasPrefix(message, string(known)) {
			r.code = known
		}
	}
	return r
}

// isRefusal reports whether an error is a refusal with one of these codes.
func isRefusal(err error, codes ...code) bool {
	r, _ := errors.AsType[refusal](err)
	for _, c := range codes {
		if r.code == c {
			return true
		}
	}
	return false
}

// session is a connection to a server. It ends with its context.
type session struct {
	ctx     context.Context
	socket  net.Conn
	in      *bufio.Reader
	release func() bool
	// wasRefused reports that the server has refused its first login.
	wasRefused bool
}

// dial connects to the first of the hosts that listens.
func dial(ctx context.Context, port uint16, hosts ...netip.Addr) (*session, error) {
	for _, h := range hosts {
		dialer := net.Dialer{KeepAlive: -1}
		socket, err := dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(h, port).String())
		if err == nil {
			return &session{
				ctx:     ctx,
				socket:  socket,
				in:      bufio.NewReader(io.LimitReader(socket, maxReceived)),
				release: context.AfterFunc(ctx, func() { socket.Close() }),
			}, nil
		}
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
			if _, limited := ctx.Deadline(); limited {
				<-ctx.Done() // the dialer can notice the deadline first
			}
		}
		if !isUnreachable(err) { // such as too many open files, which proves nothing about the server
			return nil, fmt.Errorf("connect to Redis: %w", err)
		}
	}
	return nil, fmt.Errorf("%w at port %d", errNotListening, port)
}

// isUnreachable reports whether an error of a dial proves that no server can be reached there.
func isUnreachable(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) ||
		errors.Is(err, syscall.ENETUNREACH) ||
		errors.Is(err, syscall.EHOSTUNREACH)
}

func (conn *session) close() {
	conn.release()
	conn.socket.Close()
}

// connect returns a session in which the server accepts commands.
func connect(ctx context.Context, s settings, hosts ...netip.Addr) (*session, error) {
	conn, err := dial(ctx, s.port, hosts...)
	if err != nil {
		return nil, err
	}
	err = conn.login(s)
	if err == nil {
		return conn, nil
	}
	conn.close()
	if err == errClosed {
		return nil, whyClosed(ctx, s.port, hosts)
	}
	return nil, err
}

// login authenticates. It always sends a command, so that it detects a server with too many
// clients.
func (conn *session) login(s settings) error {
	var err error
	switch {
	case s.password != "":
		err = conn.run(command{"AUTH", s.password})
	case s.user == "":
		err = conn.run(command{"PING"})
		if isRefusal(err, loading, noPrimary, cannotSave, unknownCommand, noPermission) {
			return nil
		}
	}
	if isRefusal(err, needsNoLogin, needsNoLogin5) {
		return nil
	}
	if s.user != "" && (s.password == "" || isRefusal(err, wrongPassword)) { // the default user can be switched off
		conn.wasRefused = err != nil
		return conn.run(command{"AUTH", s.user, s.userPassword})
	}
	return err
}

// whyClosed connects again and only reads. A server with too many clients sends its refusal at once
// and closes the connection. A client that writes first can get a reset instead.
func whyClosed(ctx context.Context, port uint16, hosts []netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := dial(ctx, port, hosts...)
	if err != nil {
		return errClosed
	}
	defer conn.close()
	if r, _ := conn.read(command{"a connection"}, maxDepth); r.err != nil {
		return r.err
	}
	return errClosed
}

// query sends commands in one pipeline, and returns a reply for each.
func (conn *session) query(commands ...command) ([]reply, error) {
	var out []byte
	for _, c := range commands {
		out = append(out, c.encode()...)
	}
	_, err := conn.socket.Write(out)
	replies := make([]reply, len(commands))
	for i := 0; i < len(commands) && err == nil; i++ {
		replies[i], err = conn.read(commands[i], maxDepth)
	}
	switch {
	case err == nil:
		return replies, nil
	case conn.ctx.Err() != nil:
		return nil, fmt.Errorf("the Redis server does not respond to %s: %w", commands[0][0], context.Cause(conn.ctx))
	case err == errNotRedis:
		return nil, errNotRedis
	}
	return nil, errClosed
}

// run sends commands in one pipeline, and returns the first refusal. The server still runs the
// remaining commands.
func (conn *session) run(commands ...command) error {
	replies, err := conn.query(commands...)
	return cmp.Or(firstRefusal(replies), err)
}

func firstRefusal(replies []reply) error {
	for _, r := range replies {
		if r.err != nil {
			return r.err
		}
	}
	return nil
}

// read reads the response to a command. depth is how many levels of arrays it may have.
func (conn *session) read(c command, depth int) (reply, error) {
	v, err := resp.Read(conn.in, maxReceived/2)
	_, isTooLong := errors.AsType[resp.TooLongError](err)
	switch {
	case isTooLong, err == resp.ErrMalformed:
		return reply{}, errNotRedis
	case err != nil:
		return reply{}, err
	case v.Kind == resp.Refusal:
		return reply{err: refusalOf(c, v.Text)}, nil
	case v.Kind == resp.Array:
		return conn.readArray(c, v.Length, depth)
	}
	return reply{text: v.Text}, nil
}

// readArray reads n elements. It returns the last element, with the first refusal among them.
func (conn *session) readArray(c command, n, depth int) (r reply, err error) {
	if depth == 0 || n > maxElements {
		return r, errNotRedis
	}
	for ; n > 0 && err == nil; n-- {
		refused := r.err
		r, err = conn.read(c, depth-1)
		if refused != nil {
			r.err = refused
		}
	}
	return r, err
}
