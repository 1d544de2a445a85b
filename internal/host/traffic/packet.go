package traffic

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Lengths in bytes. headerRoom holds the longest header of IPv4, and the fixed part of TCP's.
const ipv4Header, ipv6Header, udpHeader, tcpHeader, headerRoom = 20, 40, 8, 20, 80

// The flags of TCP.
const fin, syn, rst, ack = 0x01, 0x02, 0x04, 0x10

// packet has the headers of a TCP segment or a UDP datagram.
type packet struct {
	from, to     netip.AddrPort
	isUDP        bool
	flags        uint8
	acknowledged uint32
	window       uint16
	hasData      bool
}

// parse reads the beginning of an IP packet. It refuses other protocols, later fragments, and extension headers.
func parse(data []byte) (p packet, ok bool) {
	var from, to netip.Addr
	var protocol byte
	var header, length int // of IP, and of what follows it
	switch {
	case len(data) >= ipv4Header && data[0]>>4 == 4 && binary.BigEndian.Uint16(data[6:])&0x1fff == 0:
		from, to = netip.AddrFrom4([4]byte(data[12:])), netip.AddrFrom4([4]byte(data[16:]))
		protocol, header = data[9], int(data[0]&0xf)*4
		length = int(binary.BigEndian.Uint16(data[2:])) - header
	case len(data) >= ipv6Header && data[0]>>4 == 6:
		from, to = netip.AddrFrom16([16]byte(data[8:])), netip.AddrFrom16([16]byte(data[24:]))
		protocol, header = data[6], ipv6Header
		length = int(binary.BigEndian.Uint16(data[4:]))
	}
	rest := data[min(header, len(data)):]
	switch {
	case protocol == unix.IPPROTO_UDP && len(rest) >= udpHeader:
		p.isUDP = true
	case protocol == unix.IPPROTO_TCP && len(rest) >= tcpHeader:
		p.flags, p.acknowledged = rest[13], binary.BigEndian.Uint32(rest[8:])
		p.window = binary.BigEndian.Uint16(rest[14:])
		p.hasData = length > int(rest[12]>>4)*4
	default:
		return p, false
	}
	p.from = netip.AddrPortFrom(from, binary.BigEndian.Uint16(rest))
	p.to = netip.AddrPortFrom(to, binary.BigEndian.Uint16(rest[2:]))
	return p, true
}
