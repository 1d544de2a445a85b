package check

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"time"
)

func hostPort(host string, port int) string {
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// resolver is Go's own: a lookup by the C library cannot be interrupted, so each probe would leave a thread behind while a name
// server is down.
var resolver = &net.Resolver{PreferGo: true}

// dial connects to a server, or to the one that [Instead] names, and begins as [AsClient] says. Keep-alive
// packets are off because a probe is shorter than their first interval.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1, Resolver: resolver}
	conn, err := d.DialContext(ctx, network, instead(ctx, address))
	if err != nil {
		return nil, ownError(err)
	}
	if err := sendHeader(ctx, conn); err != nil {
		conn.Close()
		return nil, err
	}
	return withAnswerFlag(ctx, conn), nil
}

type insteadOf struct{}

// Instead returns a context in which probes connect to the address that service returns in place of another one. The name of a
// service leads its clients to an address that hosts share, and another host may have it. A check of that name tests the service of
// this host all the same: the name only counts for TLS and HTTP. For all other addresses, service returns the address itself.
func Instead(ctx context.Context, service func(netip.AddrPort) netip.AddrPort) context.Context {
	return context.WithValue(ctx, insteadOf{}, service)
}

// instead returns where to connect. A name can have addresses of both families; the service mostly listens on IPv4.
func instead(ctx context.Context, address string) string {
	service, changes := ctx.Value(insteadOf{}).(func(netip.AddrPort) netip.AddrPort)
	host, port, err := net.SplitHostPort(address)
	number, notNumber := strconv.ParseUint(port, 10, 16)
	if !changes || err != nil || notNumber != nil {
		return address
	}
	literal, err := netip.ParseAddr(host)
	all := []netip.Addr{literal.WithZone("")} // as the resolver returns it
	if err != nil {
		all, _ = resolver.LookupNetIP(ctx, "ip", host) // dial returns the error
	}
	for _, ip := range all {
		from := netip.AddrPortFrom(ip.Unmap(), uint16(number))
		if to := service(from); to != from {
			if address = to.String(); from.Addr().Is4() {
				break
			}
		}
	}
	return address
}

// interrupt makes all reads and writes on conn fail when ctx ends. Call stop
// before conn is closed.
func interrupt(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		_ = conn.SetDeadline(time.Unix(1, 0)) // fails only on a closed connection
	})
}

// maxReceived limits what is read from one connection. The longest dialogue, a
// login over TLS and the state of a replica, takes about 10 KiB.
const maxReceived = 256 << 10

// limitedConn is a connection that fails after too much was read from it. It keeps
// the first read error, because some libraries replace it.
type limitedConn struct {
	net.Conn
	left   int
	err    error
	unread []byte // is read again
}

func (c *limitedConn) Read(p []byte) (int, error) {
	if len(c.unread) > 0 {
		n := copy(p, c.unread)
		c.unread = c.unread[n:]
		return n, nil
	}
	if c.err != nil {
		return 0, c.err
	}
	if c.left <= 0 {
		c.err = failf("the server sent more than %d bytes", maxReceived)
		return 0, c.err
	}
	n, err := c.Conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	c.err = err
	return n, err
}

// withConn connects, runs f and closes the connection. Reads and writes in f fail
// when ctx ends. The error of f gets the protocol and the address in front.
func withConn(ctx context.Context, protocol own, network, address string, f func(*limitedConn) error) error {
	conn, err := dial(ctx, network, address)
	if err != nil {
		return err // has the address
	}
	defer conn.Close()
	defer interrupt(ctx, conn)()
	if err := f(&limitedConn{Conn: conn, left: maxReceived}); err != nil {
		return failf("%s at %s: %s", protocol, own(address), err)
	}
	return nil
}

// isLoopback reports whether the server is on this host.
func isLoopback(conn net.Conn) bool {
	peer, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	return err == nil && peer.Addr().Unmap().IsLoopback()
}
