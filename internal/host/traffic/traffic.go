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
	// Ports are those that are tested; nil: any can be. Only they show Asked and Accepted.
	Ports []uint16
	// Unrelated are ports that say nothing about the service, unless they are tested.
	Unrelated []uint16
	Testers   []netip.Addr
	// OnlyConnections limits Asked to the SYNs of clients that are no testers. A datagram may need no
	// answer. The end of a handshake then shows Accepted, too: with direct server return, no SYN-ACK passes here.
	OnlyConnections bool
}

// firstEphemeral begins the ports from which Linux opens connections. One of these can have the address of a service as its source.
const firstEphemeral = 32768

// HasClientsAt reports whether an answer from a port counts as Served.
func (s Service) HasClientsAt(port uint16) bool {
	return s.isTested(port) || port < firstEphemeral && !slices.Contains(s.Unrelated, port)
}

func (s Service) isTested(port uint16) bool { return s.Ports == nil || slices.Contains(s.Ports, port) }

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
	// opening has the connections whose SYN has arrived.
	opening map[flow]bool
}

// read returns the sign of a packet, or 0.
func (r *reader) read(data []byte) Sign {
	p, ok := parse(data)
	arrives, leaves := slices.Contains(r.Addresses, p.to.Addr()), slices.Contains(r.Addresses, p.from.Addr())
	switch {
	case !ok, arrives == leaves:
	case arrives && r.OnlyConnections:
		return r.readHandshake(p)
	case arrives && r.isQuestion(p):
		return Asked
	case leaves && r.HasClientsAt(p.from.Port()) && p.flags&rst == 0:
		if sign := r.readAnswer(p); sign == Served || r.isTested(p.from.Port()) {
			return sign
		}
	}
	return 0
}

// isQuestion reports whether a packet that arrives asks for what is tested. If no port is known, only those of testers do.
func (s Service) isQuestion(p packet) bool {
	isFirst := p.isUDP || p.flags&(syn|ack) == syn
	return isFirst && (slices.Contains(s.Ports, p.to.Port()) || s.Ports == nil && slices.Contains(s.Testers, p.from.Addr()))
}

// readHandshake returns the sign of a packet that arrives, or 0, with OnlyConnections.
func (r *reader) readHandshake(p packet) Sign {
	f := flow{p.to, p.from}
	switch {
	case p.isUDP, slices.Contains(r.Testers, p.from.Addr()):
	case r.isQuestion(p):
		if r.opening == nil || len(r.opening) >= maxFlows {
			r.opening = map[flow]bool{}
		}
		r.opening[f] = true
		return Asked
	case r.opening[f] && p.flags&(syn|ack|rst) == ack:
		return Accepted
	}
	return 0
}

// readAnswer returns the sign of a packet that leaves, or 0. A kernel accepts connections for a server that hangs, and repeats
// old data to clients that are shut out. So only data that follow new data of the client count, or an orderly end after them.
func (r *reader) readAnswer(p packet) Sign {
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

// filter lets the kernel drop most packets of other addresses.
func (s Service) filter() (program []unix.SockFilter) {
	// IPv4 comes first: a load beyond the end of a short packet drops it.
	for _, a := range slices.SortedFunc(slices.Values(s.Addresses), netip.Addr.Compare) {
		ends := []uint32{12, 16} // where the last four bytes of source and destination are
		if a.Is6() {
			ends = []uint32{20, 36}
		}
		bytes := a.As16()
		for _, offset := range ends {
			program = append(program,
				unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset},
				unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: binary.BigEndian.Uint32(bytes[12:]), Jf: 1},
				unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: headerRoom})
		}
	}
	return append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K})
}
