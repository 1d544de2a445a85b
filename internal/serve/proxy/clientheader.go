package proxy

import (
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// readHeader reads the PROXY header of a client that has to send one.
func (l *loop) readHeader(c *conn) {
	for c.up.readable {
		n, e := c.clientSocket.Recv(l.buf[:maxHeader2])
		switch {
		case e == unix.EAGAIN:
			c.up.readable = false
			return
		case e != 0 || n == 0:
			c.listener.rejected.Add(1)
			l.reset(c)
			return
		}
		c.up.pending = append(c.up.pending, l.buf[:n]...)
		h, err := headerLen(c.up.pending)
		sender := c.from.Addr()
		if err == nil && h > 0 {
			var from, to netip.AddrPort
			if from, to, err = parseHeader(c.up.pending[:h]); from.IsValid() {
				c.from, c.to = from, &to
			}
		}
		switch {
		case err != nil:
			c.listener.rejected.Add(1)
			c.listener.badHeader(c.from, err)
			l.reset(c)
			return
		case h > 0:
			c.listener.senders.served(sender)
			// The rest is the client's data.
			c.up.pending = slices.Clone(c.up.pending[h:])
			l.dial(c)
			return
		}
	}
}
