package redis

import (
	"context"
	"errors"
	"net/netip"
	"slices"
)

// localServer reaches the server on this host: over a connection, or as a process (process.go). It
// never changes. The port and the passwords come with each call, in the settings.
type localServer struct {
	self       netip.Addr // the address of this host; invalid: unknown
	configPath string     // only for messages
}

// withSession connects to the server, and closes the connection when do returns.
func (l localServer) withSession(ctx context.Context, s settings, do func(*session) error) error {
	conn, err := connect(ctx, s, l.addresses(s)...)
	if err != nil {
		return err
	}
	defer conn.close()
	return do(conn)
}

// send connects to the server, sends commands, and returns the first refusal.
func (l localServer) send(ctx context.Context, s settings, commands ...command) error {
	return l.withSession(ctx, s, func(conn *session) error { return conn.run(commands...) })
}

// addresses returns where the server can listen, in the order to try. 127.0.0.1 goes first, because
// it works without a network. If the server does not bind it, any local user can, so it goes last.
func (l localServer) addresses(s settings) []netip.Addr {
	all := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	if l.self.IsValid() {
		all = append(all, l.self)
	}
	if s.loopbackUnbound {
		slices.Reverse(all)
	}
	return all
}

var errKilled = errors.New("the Redis server did not respond, and was killed")

// followNobody halts the server. It kills a hung server, which then restarts as a replica.
func (l localServer) followNobody(ctx context.Context, s settings) error {
	limited, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	err := l.send(limited, s, append(command{"REPLICAOF"}, nobody...))
	isHung := err != nil && limited.Err() != nil && ctx.Err() == nil
	if !isHung {
		return err
	}
	if err := l.kill(s); err != nil {
		return err
	}
	return errKilled
}
