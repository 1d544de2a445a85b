package vip

import (
	"context"
	"encoding/binary"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
)

// sought describes the packets to look for, besides their destination.
type sought struct {
	link int // they arrive at this interface; another network may have the same addresses
	// active is the host that has the address, if any. Its packets do not count: it sends them on purpose, as a balancer with direct server return.
	active netip.Addr
}

// maxPackets is how many packets one socket reads in a look. That takes a few milliseconds.
const maxPackets = 2000

// family is where the header of a version of IP has the destination, which is its last field.
type family struct {
	etherType    uint16
	start, limit int
}

var families = map[bool]family{true: {unix.ETH_P_IP, 16, 20}, false: {unix.ETH_P_IPV6, 24, 40}} // by Is4

// Dropped waits for packets to these addresses that are sent to the Ethernet address of this machine, and that it neither accepts nor
// forwards. It returns a sender for each address, at the latest when ctx is done. Without CAP_NET_RAW it finds none.
func (k *kernel) Dropped(ctx context.Context, wanted map[netip.Addr]sought) map[netip.Addr]net.HardwareAddr {
	var forwards memo[inlet, bool]
	byFamily := map[family][]netip.Addr{}
	for ip, s := range wanted {
		if f := families[ip.Is4()]; !forwards.get(inlet{s.link, ip.Is4()}, inlet.mayForward) {
			byFamily[f] = append(byFamily[f], ip)
		}
	}
	var reading sync.WaitGroup
	var mu sync.Mutex // guards senders
	senders := map[netip.Addr]net.HardwareAddr{}
	for f, ips := range byFamily {
		for some := range slices.Chunk(ips, maxClaims) {
			reading.Go(func() {
				found := f.senders(ctx, some, wanted)
				mu.Lock()
				defer mu.Unlock()
				maps.Copy(senders, found)
			})
		}
	}
	reading.Wait()
	type pair struct {
		host netip.Addr
		from string
	}
	var isActive memo[pair, bool]
	maps.DeleteFunc(senders, func(ip netip.Addr, from net.HardwareAddr) bool {
		return IsLocal(ip) || isActive.get(pair{wanted[ip].active, string(from)}, func(p pair) bool { return p.host.IsValid() && k.IsAt(p.host, from) })
	})
	return senders
}

// senders returns who sends the first packet to each of these addresses.
func (f family) senders(ctx context.Context, ips []netip.Addr, wanted map[netip.Addr]sought) map[netip.Addr]net.HardwareAddr {
	in, err := netio.ListenPackets(f.etherType, f.filter(ips))
	if err != nil {
		return nil
	}
	defer in.Close()
	defer context.AfterFunc(ctx, func() { in.Close() })()
	found, header := map[netip.Addr]net.HardwareAddr{}, make([]byte, f.limit)
	for read := 0; read < maxPackets && len(found) < len(ips); read++ {
		_, link, from, err := in.Read(header)
		if err != nil {
			break
		}
		if to, _ := netip.AddrFromSlice(header[f.start:]); link == wanted[to].link && len(from) == 6 {
			found[to] = from
		}
	}
	return found
}

// filter accepts the headers of packets to these addresses that are sent to the link address of this machine: no broadcasts, and nothing
// that only promiscuous mode lets in. It compares the sum of the words of an address, so it is as short for IPv6.
func (f family) filter(ips []netip.Addr) []unix.SockFilter {
	const packetType = 1<<32 - 0x1000 + 4 // SKF_AD_OFF + SKF_AD_PKTTYPE
	reject, accept := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: uint32(f.limit)}
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: packetType},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.PACKET_HOST, Jt: 1},
		reject,
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: uint32(f.start)},
	}
	for at := f.start + 4; at < f.limit; at += 4 {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_MISC | unix.BPF_TAX},
			unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: uint32(at)},
			unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_ADD | unix.BPF_X})
	}
	for _, ip := range ips {
		var sum uint32
		for word := range slices.Chunk(ip.AsSlice(), 4) {
			sum += binary.BigEndian.Uint32(word)
		}
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: sum, Jf: 1}, accept)
	}
	return append(filter, reject)
}

// inlet is an interface, for the packets of one version of IP.
type inlet struct {
	link int
	is4  bool
}

// mayForward reports whether this machine passes on packets that arrive there, or that this is not known.
func (i inlet) mayForward() bool {
	d, err := findDevice(i.link)
	if err != nil {
		return true
	}
	setting := "ipv6/conf/all" // that of an interface does not decide it
	if i.is4 {
		setting = "ipv4/conf/" + d.name
	}
	value, _ := os.ReadFile("/proc/sys/net/" + setting + "/forwarding")
	return string(value) != "0\n"
}
