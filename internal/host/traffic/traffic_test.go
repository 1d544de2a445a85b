package traffic

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// segment returns an IPv4 packet of TCP with some bytes of data.
func segment(from, to string, flags byte, acknowledged uint32, data int) []byte {
	source, destination := netip.MustParseAddrPort(from), netip.MustParseAddrPort(to)
	b := make([]byte, ipv4Header+tcpHeader)
	b[0], b[9] = 0x45, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(b[2:], uint16(len(b)+data))
	copy(b[12:], source.Addr().AsSlice())
	copy(b[16:], destination.Addr().AsSlice())
	binary.BigEndian.PutUint16(b[20:], source.Port())
	binary.BigEndian.PutUint16(b[22:], destination.Port())
	binary.BigEndian.PutUint32(b[28:], acknowledged)
	b[32], b[33] = tcpHeader/4<<4, flags
	return b
}

func TestSigns(t *testing.T) {
	const server, client, tester = "10.0.0.100:80", "10.0.0.50:4000", "10.0.0.2:4000"
	exchange := func(server, peer string) [][]byte {
		return [][]byte{segment(peer, server, syn, 0, 0), segment(server, peer, syn|ack, 1, 0), segment(server, peer, ack, 9, 100)}
	}
	datagram := segment(server, client, 0, 0, 0)
	datagram[9] = unix.IPPROTO_UDP
	for name, c := range map[string]struct {
		packets [][]byte
		want    []Sign
	}{
		"a client":                  {exchange(server, client), []Sign{Asked, Accepted, Served}},
		"a tester":                  {exchange(server, tester), []Sign{Asked, Accepted}},
		"the own test":              {exchange(server, "10.0.0.100:4000"), nil},
		"another port":              {exchange("10.0.0.100:443", client), []Sign{Served}},
		"a tester at another port":  {exchange("10.0.0.100:443", tester), nil},
		"an unrelated port":         {exchange("10.0.0.100:22", client), nil},
		"a connection of this host": {[][]byte{segment("10.0.0.100:40000", client, syn, 0, 0), segment("10.0.0.100:40000", client, ack, 1, 100)}, nil},
		"a refusal":                 {[][]byte{segment(client, server, syn, 0, 0), segment(server, client, rst|ack, 1, 0)}, []Sign{Asked}},
		"a server that hangs":       {[][]byte{segment(server, client, syn|ack, 1, 0), segment(server, client, ack, 9, 0)}, []Sign{Accepted}},
		"old data are repeated":     {[][]byte{segment(server, client, ack, 9, 100), segment(server, client, ack, 9, 100)}, nil},
		"an open connection":        {[][]byte{segment(server, client, ack, 9, 100), segment(server, client, ack, 18, 100)}, []Sign{Served}},
		"UDP":                       {[][]byte{datagram}, []Sign{Served}},
		"pieces":                    {[][]byte{nil, datagram[:10], datagram[:24], {0x60}}, nil},
	} {
		r := reader{flows: map[flow]uint32{}, Service: Service{
			Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.100")}, Ports: []uint16{80}, Unrelated: []uint16{22},
			Testers: []netip.Addr{netip.MustParseAddr("10.0.0.2")},
		}}
		var got []Sign
		for _, p := range c.packets {
			if sign := r.read(p); sign != 0 {
				got = append(got, sign)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// TestUnknownPorts: a scan of closed ports is no sign of a firewall.
func TestUnknownPorts(t *testing.T) {
	r := reader{Service: Service{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.100")}, Testers: []netip.Addr{netip.MustParseAddr("10.0.0.2")}}}
	for from, want := range map[string]Sign{"10.0.0.2:4000": Asked, "10.0.0.50:4000": 0} {
		if got := r.read(segment(from, "10.0.0.100:23", syn, 0, 0)); got != want {
			t.Errorf("from %s: got %v, want %v", from, got, want)
		}
	}
}

func TestOnlyConnections(t *testing.T) {
	const server, client, tester = "10.0.0.100:80", "10.0.0.50:4000", "10.0.0.2:4000"
	datagram := segment(client, server, 0, 0, 0)
	datagram[9] = unix.IPPROTO_UDP
	for name, c := range map[string]struct {
		packets [][]byte
		want    []Sign
	}{
		"a client is shut out":        {[][]byte{segment(client, server, syn, 0, 0), segment(client, server, syn, 0, 0)}, []Sign{Asked, Asked}},
		"a tester is shut out":        {[][]byte{segment(tester, server, syn, 0, 0)}, nil},
		"a tester is accepted":        {[][]byte{segment(tester, server, syn, 0, 0), segment(server, tester, syn|ack, 1, 0)}, []Sign{Accepted}},
		"a scan of another port":      {[][]byte{segment(client, "10.0.0.100:23", syn, 0, 0)}, nil},
		"a datagram":                  {[][]byte{datagram}, nil},
		"direct server return":        {[][]byte{segment(client, server, syn, 0, 0), segment(client, server, ack, 1, 0)}, []Sign{Asked, Accepted}},
		"an older connection repeats": {[][]byte{segment(client, server, ack, 1, 100)}, nil},
	} {
		r := reader{flows: map[flow]uint32{}, Service: Service{
			Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.100")}, Ports: []uint16{80}, OnlyConnections: true,
			Testers: []netip.Addr{netip.MustParseAddr("10.0.0.2")},
		}}
		var got []Sign
		for _, p := range c.packets {
			if sign := r.read(p); sign != 0 {
				got = append(got, sign)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestAcceptedBy(t *testing.T) {
	const server, client = "10.0.0.100:80", "10.0.0.2:4000"
	withWindow := func(b []byte) []byte {
		binary.BigEndian.PutUint16(b[ipv4Header+14:], 64240)
		return b
	}
	for name, c := range map[string]struct {
		packet []byte
		want   bool
	}{
		"a server":     {withWindow(segment(server, client, syn|ack, 1, 0)), true},
		"a SYN proxy":  {segment(server, client, syn|ack, 1, 0), false},
		"a refusal":    {withWindow(segment(server, client, rst|ack, 1, 0)), false},
		"another port": {withWindow(segment("10.0.0.100:81", client, syn|ack, 1, 0)), false},
	} {
		if got := isAcceptedBy(netip.MustParseAddrPort(server), c.packet); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
