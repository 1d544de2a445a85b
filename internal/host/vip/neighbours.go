package vip

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
)

// claim is what a neighbour has sent about an address: that it has it, or that it asks for it in order to add it.
type claim struct {
	ip   netip.Addr
	link int
	from net.HardwareAddr
	asks bool
	// toProbe reports that it is the answer to a question of [kernel.Ask], which has no sender.
	toProbe bool
	// first reports that its link address is lower than ours. Of two hosts that ask for an address, that one goes first.
	first bool
}

// errNoNeighbours is returned for an interface without link addresses, such as a tunnel.
var errNoNeighbours = errors.New("this interface has no neighbours")

// Ask asks a neighbour whether it has an address, or all of them: with an ARP probe (RFC 5227), or as in the detection of
// duplicates (RFC 4862). It has no sender, so no neighbour learns anything from it.
func (k *kernel) Ask(a address, to net.HardwareAddr) error {
	return k.ask(a, to, netip.IPv6Unspecified())
}

// AskHolder asks a neighbour for an address that this machine has. To a question without a sender, it would answer all neighbours in
// IPv6, and they would send to that one. So the question comes from the interface's own address.
func (k *kernel) AskHolder(a address, of net.HardwareAddr) error {
	if a.Addr().Is4() {
		return k.Ask(a, of)
	}
	own, err := k.linkLocal(a.link)
	if err != nil {
		return err
	}
	return k.ask(a, of, own)
}

// linkLocal returns the IPv6 address of an interface itself. Hundreds of questions are sent at once, and it is looked up once for them.
func (k *kernel) linkLocal(link int) (netip.Addr, error) {
	if _, err := k.device(link); err != nil || k.latest.own.IsValid() {
		return k.latest.own, err
	}
	all, err := k.Addresses()
	for _, own := range all {
		if own.link == link && own.Addr().Is6() && own.Addr().IsLinkLocalUnicast() && !own.temporary {
			k.latest.own = own.Addr()
			return own.Addr(), nil
		}
	}
	return netip.Addr{}, cmp.Or(err, errNoNeighbours)
}

func (k *kernel) ask(a address, to net.HardwareAddr, from netip.Addr) error {
	d, err := k.device(a.link)
	switch {
	case err != nil:
		return err
	case !d.hasNeighbours() || a.Addr().Is6() && d.kind == unix.ARPHRD_INFINIBAND:
		return errNoNeighbours
	}
	if k.packets == nil {
		if k.packets, err = netio.OpenPacketSocket(); err != nil {
			return fmt.Errorf("open a packet socket: %w", explain(err))
		}
	}
	if a.Addr().Is4() {
		if to == nil {
			to = d.broadcast
		}
		if !from.Is4() {
			from = netip.IPv4Unspecified()
		}
		return k.packets.Send(a.link, unix.ETH_P_ARP, to, arp(d, 1, from, nil, a.Addr()))
	}
	b := a.Addr().As16()
	group := netip.AddrFrom16([16]byte{0: 0xff, 1: 2, 11: 1, 12: 0xff, 13: b[13], 14: b[14], 15: b[15]})
	body := append(make([]byte, 4), b[:]...)
	if !from.IsUnspecified() {
		body = append(append(body, 1, 1), d.addr...) // source link-layer address, 8 bytes
	}
	p, err := icmpv6(from, group, ipv6.ICMPTypeNeighborSolicitation, body)
	if err != nil {
		return err
	}
	if to == nil {
		to = multicast(group, d)
	}
	return k.packets.Send(a.link, unix.ETH_P_IPV6, to, p)
}

// beyond are addresses that no network has (RFC 5737, RFC 3849). Only the default route leads there.
var beyond = map[bool]net.IP{true: net.ParseIP("192.0.2.1").To4(), false: net.ParseIP("2001:db8::1")}

// Gateway returns the default gateway of this host on the interface of an address, invalid if there is none. It sends nothing.
func (k *kernel) Gateway(of address) netip.Addr {
	routes, err := netlink.RouteGetWithOptions(beyond[of.Addr().Is4()], &netlink.RouteGetOptions{OifIndex: of.link})
	if err != nil || len(routes) == 0 || routes[0].LinkIndex != of.link {
		return netip.Addr{}
	}
	gateway, _ := netip.AddrFromSlice(routes[0].Gw)
	return gateway.Unmap()
}

// neighbourMessages accepts IPv6 packets with a neighbour solicitation or advertisement.
var neighbourMessages = []unix.SockFilter{
	{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 6}, // the next header
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.IPPROTO_ICMPV6, Jf: 4},
	{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 40}, // the type
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(ipv6.ICMPTypeNeighborSolicitation), Jt: 1},
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(ipv6.ICMPTypeNeighborAdvertisement), Jf: 1},
	{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 16},
	{Code: unix.BPF_RET | unix.BPF_K, K: 0},
}

// maxClaims is how many addresses a filter can have. Each takes up to 32 bytes of net.core.optmem_max, which was 20 kB before
// Linux 6.7.
const maxClaims = 500

// claimsOf returns filters that accept only what the holder of one of these addresses sends: ARP packets from it, and neighbour
// advertisements with the same last four bytes. They also accept all probes, which are rare. With too many addresses, they accept what all neighbours send.
func claimsOf(ips []netip.Addr) (arp, advertisement []unix.SockFilter) {
	if len(ips) > maxClaims {
		return nil, neighbourMessages
	}
	arp = []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 4}, // the size of a link address
		{Code: unix.BPF_MISC | unix.BPF_TAX},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_IND, K: 8},         // the sender's IP address
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: 0, Jf: 1}, // a probe has none
		{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 16},
	}
	advertisement = []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 6}, // the next header
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.IPPROTO_ICMPV6, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 8},         // the beginning of the source
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: 0, Jf: 3}, // a probe has none
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 40},        // the type
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(ipv6.ICMPTypeNeighborSolicitation), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 16},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 40}, // the type
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(ipv6.ICMPTypeNeighborAdvertisement), Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 60}, // the end of the target
	}
	for _, ip := range ips {
		b := ip.AsSlice()
		accept := []unix.SockFilter{
			{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: binary.BigEndian.Uint32(b[len(b)-4:]), Jf: 1},
			{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 16},
		}
		if ip.Is4() {
			arp = append(arp, accept...)
		} else {
			advertisement = append(advertisement, accept...)
		}
	}
	end := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 0}
	return append(arp, end), append(advertisement, end)
}

// ownLinks are the link addresses of this machine. It can hear itself by another of its interfaces.
type ownLinks struct {
	read time.Time
	at   map[int]net.HardwareAddr
}

func findOwnLinks() (ownLinks, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return ownLinks{}, fmt.Errorf("list the interfaces: %w", err)
	}
	own := ownLinks{time.Now(), map[int]net.HardwareAddr{}}
	for _, i := range interfaces {
		own.at[i.Index] = i.HardwareAddr
	}
	return own, nil
}

func (o ownLinks) has(a net.HardwareAddr) bool {
	for _, own := range o.at {
		if bytes.Equal(own, a) {
			return true
		}
	}
	return false
}

// Listen calls heard for what neighbours send about addresses, until stop returns. With only, the kernel drops all other packets
// before this process wakes up.
func (*kernel) Listen(heard func(claim), only []netip.Addr) (stop func(), err error) {
	var own ownLinks
	arpFilter, neighbourFilter := []unix.SockFilter(nil), neighbourMessages
	if only != nil {
		arpFilter, neighbourFilter = claimsOf(only)
	} else if own, err = findOwnLinks(); err != nil {
		return nil, err
	}
	var reading sync.WaitGroup
	var listeners []*netio.PacketListener
	stop = func() {
		for _, l := range listeners {
			l.Close()
		}
		reading.Wait()
	}
	for _, protocol := range []struct {
		etherType uint16
		filter    []unix.SockFilter
		parse     func(packet []byte, from net.HardwareAddr) claim
	}{{unix.ETH_P_ARP, arpFilter, parseARP}, {unix.ETH_P_IPV6, neighbourFilter, parseNeighbourMessage}} {
		if only != nil && !slices.ContainsFunc(only, func(ip netip.Addr) bool { return ip.Is4() == (protocol.etherType == unix.ETH_P_ARP) }) {
			continue
		}
		l, err := netio.ListenPackets(protocol.etherType, protocol.filter)
		if err != nil {
			stop()
			return nil, explain(err)
		}
		listeners = append(listeners, l)
		reading.Go(func() {
			own := own
			for packet := make([]byte, 2048); ; {
				n, link, from, err := l.Read(packet)
				if errors.Is(err, unix.ENETDOWN) {
					continue // an interface went down; the others still work
				}
				if err != nil {
					return // closed
				}
				if only != nil && time.Since(own.read) >= time.Second { // these packets are rare, and an interface may have changed
					if now, err := findOwnLinks(); err == nil {
						own = now
					}
				}
				if c := protocol.parse(packet[:n], from); c.ip.IsValid() && !own.has(c.from) {
					c.link, c.first = link, bytes.Compare(c.from, own.at[link]) < 0
					heard(c)
				}
			}
		})
	}
	return stop, nil
}

// parseARP returns what an ARP packet says about an address. The link address of its sender is in the packet.
func parseARP(p []byte, _ net.HardwareAddr) (c claim) {
	if len(p) < 8 || p[5] != 4 || len(p) < 8+2*(int(p[4])+4) {
		return claim{}
	}
	size := int(p[4])
	c.from = slices.Clone(p[8 : 8+size])
	sender, _ := netip.AddrFromSlice(p[8+size : 12+size])
	target, _ := netip.AddrFromSlice(p[12+2*size : 16+2*size])
	if sender.IsUnspecified() && p[7] == 1 {
		c.ip, c.asks = target, true
	} else {
		c.ip, c.toProbe = sender, target.IsUnspecified() && p[7] == 2
	}
	return c
}

// parseNeighbourMessage is the same for a message of IPv6.
func parseNeighbourMessage(p []byte, from net.HardwareAddr) claim {
	const target = 48 // after the headers of IPv6 and ICMPv6
	if len(p) < target+16 {
		return claim{}
	}
	c := claim{ip: netip.AddrFrom16([16]byte(p[target:])), from: from, asks: ipv6.ICMPType(p[40]) == ipv6.ICMPTypeNeighborSolicitation}
	if source := netip.AddrFrom16([16]byte(p[8:])); c.asks && !source.IsUnspecified() {
		return claim{} // an ordinary question
	}
	c.toProbe = !c.asks && netip.AddrFrom16([16]byte(p[24:])) == allNodes
	return c
}
