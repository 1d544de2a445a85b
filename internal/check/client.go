package check

import (
	"context"
	"net"
	"net/netip"
	"strings"
)

// Client describes the connections that a load balancer on this host opens for its clients.
type Client struct {
	// ConnectsTo reports whether they go to this address and port.
	ConnectsTo func(netip.AddrPort) bool
	// Header returns the PROXY header for a connection of a check; nil if clients have none.
	Header func(net.Conn) []byte
}

type clientKey struct{}

// AsClient returns a context in which probes connect as clients do, at the ports where clients connect.
func AsClient(ctx context.Context, c Client) context.Context {
	return context.WithValue(ctx, clientKey{}, c)
}

// clientAt returns the clients that connect to the same TCP port as conn does, if there are any.
func clientAt(ctx context.Context, conn net.Conn) (c Client, ok bool) {
	c, ok = ctx.Value(clientKey{}).(Client)
	peer, isTCP := conn.RemoteAddr().(*net.TCPAddr)
	return c, ok && isTCP && c.ConnectsTo(netip.AddrPortFrom(peer.AddrPort().Addr().Unmap(), uint16(peer.Port)))
}

// sendHeader sends the PROXY header if clients have one. It fits into the buffer of a new socket,
// so this does not wait.
func sendHeader(ctx context.Context, conn net.Conn) error {
	if c, ok := clientAt(ctx, conn); ok && c.Header != nil {
		if _, err := conn.Write(c.Header(conn)); err != nil {
			return failf("sending the PROXY header: %s", err)
		}
	}
	return nil
}

// withOwnHeader returns the context for a probe that sends this text first. If the text is a PROXY
// header, the probe gets no second one.
func withOwnHeader(ctx context.Context, send string) context.Context {
	if strings.HasPrefix(send, "PROXY ") || strings.HasPrefix(send, "\r\n\r\n\x00\r\nQUIT\n") {
		return context.WithValue(ctx, clientKey{}, nil)
	}
	return ctx
}
