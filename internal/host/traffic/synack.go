package traffic

import (
	"context"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
)

// loopback is the index of lo, in every network namespace.
const loopback = 1

// SeesSYNACK runs send, and reports whether a server on another machine accepts a connection before
// ctx is done. It needs CAP_NET_RAW.
//
// A socket cannot tell that: it also gets the answers of a proxy or container to which this host
// redirects the address. At an interface, those have another source, or arrive on lo.
func SeesSYNACK(ctx context.Context, server netip.AddrPort, send func()) bool {
	protocol := uint16(unix.ETH_P_IP) // unlike ETH_P_ALL, only the packets that arrive
	if server.Addr().Is6() {
		protocol = unix.ETH_P_IPV6
	}
	packets, err := netio.ListenPackets(protocol, Service{Addresses: []netip.Addr{server.Addr()}}.filter())
	if err != nil {
		return false
	}
	defer packets.Close()
	defer context.AfterFunc(ctx, func() { packets.Close() })()
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(send)
	buffer := make([]byte, headerRoom)
	for {
		n, link, _, err := packets.Read(buffer)
		if err != nil {
			return false
		}
		if link != loopback && isAcceptedBy(server, buffer[:n]) {
			return true
		}
	}
}

// isAcceptedBy reports whether a packet is the SYN-ACK of a server. The SYN proxies of netfilter and
// pf answer before they have reached the server, so they offer no window.
func isAcceptedBy(server netip.AddrPort, data []byte) bool {
	p, ok := parse(data)
	return ok && p.from == server && p.flags&(syn|ack|rst) == syn|ack && p.window > 0
}
