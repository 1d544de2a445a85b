package redis

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"murakumo/internal/database"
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

// errNoResponse is the error of a halt for which the server took more than responseTimeout.
var errNoResponse = fmt.Errorf("%w: Redis does not respond", database.ErrHung)

// followNobody halts the server.
func (l localServer) followNobody(ctx context.Context, s settings) error {
	limited, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	err := l.send(limited, s, append(command{"REPLICAOF"}, nobody...))
	timedOut := err != nil && limited.Err() != nil && ctx.Err() == nil
	switch {
	case timedOut:
		return errNoResponse
	case isRefusal(err, runsScript):
		return fmt.Errorf("%w: %w", database.ErrHung, err)
	}
	return err
}

// followNobodyWhenFull halts a server that has refused that with err, because it has too many
// clients. It disconnects them.
func (l localServer) followNobodyWhenFull(ctx context.Context, s settings, err error) error {
	if failed := l.disconnectClients(s); failed != nil {
		return fmt.Errorf("%w, and they cannot be ended: %w", err, failed)
	}
	return l.followNobody(ctx, s)
}
