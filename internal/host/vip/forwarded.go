package vip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
)

// The published port of a container belongs to no socket of this host: the kernel changes the destination of each packet (DNAT). When the
// virtual IP has gone, clients of the container would wait for an answer that never comes. Only the two ends know the sequence number
// that a reset needs. So this host opens their connection once more. A client answers that with the number that it expects (RFC 5961, 4.2),
// and gets the reset from [kernel.Refuse], or from the next host if that has the address by now.
//
// A firewall changes destinations in the same way, but its servers are other machines, and the next firewall carries their connections on.
// So a connection is reset only if the kernel proves that its server is on this host, see inside.go.

// connection is one of TCP, as its client sees it.
type connection struct{ client, address netip.AddrPort }

// tracksConnections reports whether the kernel tracks any connection. Without that, it changes no destination.
func tracksConnections() bool {
	count, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count")
	return !errors.Is(err, fs.ErrNotExist) && string(count) != "0\n"
}

// tracked calls found for each connection to these addresses, with the address of its server. There can be a million others, so it keeps no
// list. Ask tracksConnections first: the question alone could load a module.
func tracked(gone []netip.Addr, found func(c connection, server netip.Addr)) error {
	request := nl.NewNetlinkRequest(int(netlink.ConntrackTable)<<8|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_INET, Version: nl.NFNETLINK_V0})
	return request.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
		flow := attributes(message[nl.SizeofNfgenmsg:])
		client, address := tuple(flow[nl.CTA_TUPLE_ORIG])
		if slices.Contains(gone, address.Addr()) {
			server, _ := tuple(flow[nl.CTA_TUPLE_REPLY])
			found(connection{client, address}, server.Addr())
		}
		return true
	})
}

// attributes returns the netlink attributes in a message by their types.
func attributes(b []byte) map[uint16][]byte {
	all := map[uint16][]byte{}
	list, _ := nl.ParseRouteAttr(b)
	for _, a := range list {
		all[a.Attr.Type&^unix.NLA_F_NESTED] = a.Value
	}
	return all
}

// tuple returns the source and the destination of TCP packets in one direction, invalid for other protocols.
func tuple(b []byte) (from, to netip.AddrPort) {
	t := attributes(b)
	ip, ports := attributes(t[nl.CTA_TUPLE_IP]), attributes(t[nl.CTA_TUPLE_PROTO])
	if !bytes.Equal(ports[nl.CTA_PROTO_NUM], []byte{unix.IPPROTO_TCP}) || len(ports[nl.CTA_PROTO_SRC_PORT]) != 2 || len(ports[nl.CTA_PROTO_DST_PORT]) != 2 {
		return from, to
	}
	end := func(address, port uint16) netip.AddrPort {
		a, _ := netip.AddrFromSlice(ip[address])
		return netip.AddrPortFrom(a, binary.BigEndian.Uint16(ports[port]))
	}
	return end(nl.CTA_IP_V4_SRC, nl.CTA_PROTO_SRC_PORT), end(nl.CTA_IP_V4_DST, nl.CTA_PROTO_DST_PORT)
}

// servedHere has the connections and ports whose servers are known to be on this host.
type servedHere struct {
	mu          sync.Mutex
	connections map[connection]bool     // those that were passed on
	ports       map[netip.AddrPort]bool // true: all its connections are served here
}

func (s *servedHere) has(c connection) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.connections[c]
}

func (s *servedHere) hasPort(address netip.AddrPort) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ports[address]
}

// find looks at the connections to these addresses. It calls passedOn for each that goes on to a server on this host, when s has it.
func (s *servedHere) find(gone []netip.Addr, passedOn func(connection)) {
	here, ports := newInside(), map[netip.AddrPort]bool{}
	err := tracked(gone, func(c connection, server netip.Addr) {
		isTranslated := server != c.address.Addr()
		isHere := !isTranslated || here.has(server)
		if _, seen := ports[c.address]; !seen || !isHere {
			ports[c.address] = isHere
		}
		if isTranslated && isHere {
			s.mu.Lock()
			s.connections[c] = true
			s.mu.Unlock()
			passedOn(c)
		}
	})
	if err == nil { // otherwise clients wait
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ports = ports
	}
}

// asker returns a function that makes the client of a connection answer. It sends past the kernel, which would translate the packet.
func asker(ctx context.Context, out *netio.PacketSocket) func(connection) {
	var hops memo[netip.Addr, hop]
	return func(c connection) {
		if to := hops.get(c.client.Addr(), nextHop); to.at != nil && ctx.Err() == nil {
			_ = out.Send(to.link, unix.ETH_P_IP, to.at, segment{from: c.address, to: c.client, flags: tcpSYN}.packet()) // otherwise it waits
		}
	}
}

// hop is where this machine sends packets for another one.
type hop struct {
	link int
	at   net.HardwareAddr // nil: unknown
}

func nextHop(to netip.Addr) hop {
	routes, err := netlink.RouteGet(to.AsSlice())
	if err != nil || len(routes) == 0 {
		return hop{}
	}
	if gateway, ok := netip.AddrFromSlice(routes[0].Gw.To4()); ok {
		to = gateway
	}
	for _, n := range neighbours(to) {
		if n.LinkIndex == routes[0].LinkIndex && len(n.HardwareAddr) > 0 {
			return hop{n.LinkIndex, n.HardwareAddr}
		}
	}
	return hop{}
}
