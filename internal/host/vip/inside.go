package vip

import (
	"bytes"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// inside knows which servers run on this host: by themselves, in a container, or in a virtual machine. It asks the
// kernel each question once. What the kernel does not prove is outside.
type inside struct {
	links      func() []netlink.Link
	learned    func() []netlink.Neigh // which port of a bridge has which link address
	servers    memo[netip.Addr, bool]
	containers memo[netlink.Link, []netip.Addr]
}

func newInside() *inside {
	return &inside{
		links:   sync.OnceValue(func() []netlink.Link { all, _ := netlink.LinkList(); return all }),
		learned: sync.OnceValue(func() []netlink.Neigh { all, _ := netlink.NeighList(0, unix.AF_BRIDGE); return all }),
	}
}

// has reports whether the server with an IPv4 address is on this host.
func (in *inside) has(server netip.Addr) bool { return in.servers.get(server, in.prove) }

func (in *inside) prove(server netip.Addr) bool {
	routes, err := netlink.RouteGet(server.AsSlice())
	if err != nil || len(routes) == 0 {
		return false
	}
	if routes[0].Type == unix.RTN_LOCAL {
		return true
	}
	if routes[0].Gw != nil || routes[0].Via != nil {
		return false // also a guest can be a router
	}
	ports := in.ports(routes[0].LinkIndex)
	hasServer := func(port netlink.Link) bool {
		return slices.Contains(in.containers.get(port, containerAddresses), server)
	}
	return slices.ContainsFunc(ports, hasServer) || in.isGuest(server, ports)
}

// ports returns the interfaces at which packets for a link leave: the ports of a bridge that are up, or the interface itself.
func (in *inside) ports(link int) (all []netlink.Link) {
	for _, l := range in.links() {
		a := l.Attrs()
		if isPort := a.MasterIndex == link || a.Index == link && l.Type() != "bridge"; isPort && a.RawFlags&unix.IFF_UP != 0 {
			all = append(all, l)
		}
	}
	return all
}

// isGuest reports whether a server behind one of these ports is a virtual machine: all of them lead to one, or the port at which
// the bridge has seen the server.
func (in *inside) isGuest(server netip.Addr, ports []netlink.Link) bool {
	guests := slices.DeleteFunc(slices.Clone(ports), func(port netlink.Link) bool { return !leadsToGuest(port) })
	if len(guests) == 0 || len(guests) == len(ports) {
		return len(guests) > 0
	}
	at := nextHop(server).at
	return at != nil && slices.ContainsFunc(in.learned(), func(n netlink.Neigh) bool {
		isThere := func(port netlink.Link) bool { return port.Attrs().Index == n.LinkIndex }
		return bytes.Equal(n.HardwareAddr, at) && slices.ContainsFunc(guests, isThere)
	})
}

// leadsToGuest reports whether an interface is a tap with the headers of virtio, as hypervisors open it. A VPN has a tun, or a plain tap.
func leadsToGuest(port netlink.Link) bool {
	tap, is := port.(*netlink.Tuntap)
	return is && tap.Mode == netlink.TUNTAP_MODE_TAP && tap.Flags&netlink.TUNTAP_VNET_HDR != 0
}

// containerAddresses returns the IPv4 addresses at the other end of a virtual cable into another network namespace. The cable alone
// proves nothing: if this host is a container itself, its cables lead to other machines. It needs Linux 4.20.
func containerAddresses(port netlink.Link) (all []netip.Addr) {
	cable := port.Attrs()
	if port.Type() != "veth" && port.Type() != "netkit" || cable.NetNsID < 0 {
		return nil
	}
	socket, err := nl.Subscribe(unix.NETLINK_ROUTE)
	if err != nil {
		return nil
	}
	defer socket.Close()
	if unix.SetsockoptInt(socket.GetFd(), unix.SOL_NETLINK, unix.NETLINK_GET_STRICT_CHK, 1) != nil {
		return nil // the kernel would ignore the namespace
	}
	request := nl.NewNetlinkRequest(unix.RTM_GETADDR, unix.NLM_F_DUMP)
	request.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_ROUTE: {Socket: socket}}
	request.AddData(nl.NewIfAddrmsg(unix.AF_INET))
	request.AddData(nl.NewRtAttr(unix.IFA_TARGET_NETNSID, nl.Uint32Attr(uint32(cable.NetNsID))))
	_ = request.ExecuteIter(unix.NETLINK_ROUTE, unix.RTM_NEWADDR, func(message []byte) bool {
		if a := parseAddress(message); a.link == cable.ParentIndex {
			all = append(all, a.Addr())
		}
		return true
	})
	return all
}
