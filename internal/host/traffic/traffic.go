// Package traffic shows whether other machines get answers from the addresses of a service.
//
// It reads the headers of packets at the interfaces: before the firewall of this host on their way in, and
// after it on their way out. So it also sees short connections, UDP, and ports that the kernel redirects.
package traffic

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
)

// Sign is what a packet shows.
type Sign uint8

// The signs.
const (
	Asked    Sign = iota + 1 // the first packet of a connection, or a datagram, has arrived
	Accepted                 // this host has answered such a packet
	Served                   // a client that is no tester has got an answer from the server
)

// Service is what to watch.
type Service struct {
	Addresses []netip.Addr
	Ports     []uint16 // nil: all
	Testers   []netip.Addr
}

// Watch passes signs until a client is served, or ctx is done. Ending there keeps it cheap on a busy host. It needs CAP_NET_RAW.
func Watch(ctx context.Context, s Service, see func(Sign)) error {
	packets, err := netio.ListenPackets(unix.ETH_P_ALL, s.filter())
	if err != nil {
		return err
	}
	defer packets.Close()
	defer context.AfterFunc(ctx, func() { packets.Close() })()
	r, buffer := reader{Service: s, flows: map[flow]uint32{}}, make([]byte, headerRoom)
	for {
		n, _, _, err := packets.Read(buffer)
		if err != nil {
			return err
		}
		sign := r.read(buffer[:n])
		if sign != 0 {
			see(sign)
		}
		if sign == Served {
			return nil
		}
	}
}

// maxFlows bounds the memory during a flood.
const maxFlows = 1 << 14

// flow is a TCP connection.
type flow struct{ server, client netip.AddrPort }

// reader turns packets into signs.
type reader struct {
	Service
	// flows has what the first outgoing packet of each connection has acknowledged.
	flows map[flow]uint32
}

// read returns the sign of a packet, or 0. A kernel accepts connections for a server that hangs, and repeats old data to
// clients that are shut out. So only data that follow new data of the client count, or an orderly end after them.
func (r *reader) read(data []byte) Sign {
	p, ok := parse(data)
	switch {
	case !ok, slices.Contains(r.Addresses, p.from.Addr()) && slices.Contains(r.Addresses, p.to.Addr()):
		return 0
	case r.isServer(p.to) && (p.isUDP || p.flags&(syn|ack) == syn):
		return Asked
	case !r.isServer(p.from), p.flags&rst != 0:
		return 0
	}
	isClient := !slices.Contains(r.Testers, p.to.Addr())
	f := flow{p.from, p.to}
	first, isKnown := r.flows[f]
	switch {
	case p.isUDP && isClient:
		return Served
	case p.isUDP:
		return Accepted
	case p.flags&syn != 0:
		r.remember(f, p.acknowledged-1) // a server may speak first
		return Accepted
	case !isKnown:
		r.remember(f, p.acknowledged)
	case isClient && p.acknowledged != first && (p.hasData || p.flags&fin != 0):
		return Served
	}
	return 0
}

func (r *reader) remember(f flow, acknowledged uint32) {
	if len(r.flows) >= maxFlows {
		clear(r.flows)
	}
	r.flows[f] = acknowledged
}

func (s Service) isServer(at netip.AddrPort) bool {
	return slices.Contains(s.Addresses, at.Addr()) && (s.Ports == nil || slices.Contains(s.Ports, at.Port()))
}

// filter lets the kernel drop most other packets: those of other ports or, without ports, of other addresses.
func (s Service) filter() (program []unix.SockFilter) {
	accept := func(load uint16, offset, value uint32) {
		program = append(program,
			unix.SockFilter{Code: unix.BPF_LD | load, K: offset},
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: headerRoom})
	}
	program = append(program, unix.SockFilter{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH}) // the length of an IPv4 header
	// IPv4 comes first: a load beyond the end of a short packet drops it.
	for _, port := range s.Ports {
		accept(unix.BPF_H|unix.BPF_IND, 0, uint32(port))
		accept(unix.BPF_H|unix.BPF_IND, 2, uint32(port))
	}
	for _, port := range s.Ports {
		accept(unix.BPF_H|unix.BPF_ABS, ipv6Header, uint32(port))
		accept(unix.BPF_H|unix.BPF_ABS, ipv6Header+2, uint32(port))
	}
	if s.Ports == nil {
		for _, a := range slices.SortedFunc(slices.Values(s.Addresses), netip.Addr.Compare) {
			ends := []uint32{12, 16} // where the last four bytes of source and destination are
			if a.Is6() {
				ends = []uint32{20, 36}
			}
			bytes := a.As16()
			for _, offset := range ends {
				accept(unix.BPF_W|unix.BPF_ABS, offset, binary.BigEndian.Uint32(bytes[12:]))
			}
		}
	}
	return append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K})
}
