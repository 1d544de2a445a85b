package vip

import (
	"fmt"
	"net"
	"os"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// device is a network interface, as far as announcements depend on it.
type device struct {
	name            string
	kind            uint16 // unix.ARPHRD_…
	running         bool
	addr, broadcast net.HardwareAddr
}

// findDevice returns an interface. The netlink package does not know the broadcast address, which differs in each InfiniBand
// network.
func findDevice(index int) (device, error) {
	request := nl.NewNetlinkRequest(unix.RTM_GETLINK, 0)
	message := nl.NewIfInfomsg(unix.AF_UNSPEC)
	message.Index = int32(index)
	request.AddData(message)
	responses, err := request.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	if err != nil || len(responses) == 0 {
		return device{}, fmt.Errorf("find the interface with the index %d: %w", index, err)
	}
	found := nl.DeserializeIfInfomsg(responses[0])
	attributes, err := nl.ParseRouteAttr(responses[0][found.Len():])
	d := device{kind: found.Type, running: found.Flags&unix.IFF_RUNNING != 0}
	for _, a := range attributes {
		switch a.Attr.Type {
		case unix.IFLA_IFNAME:
			d.name = unix.ByteSliceToString(a.Value)
		case unix.IFLA_ADDRESS:
			d.addr = a.Value
		case unix.IFLA_BROADCAST:
			d.broadcast = a.Value
		}
	}
	return d, err
}

// hasNeighbours reports whether hosts on its link find each other by link addresses.
func (d device) hasNeighbours() bool {
	return d.kind == unix.ARPHRD_ETHER && len(d.addr) == 6 || d.kind == unix.ARPHRD_INFINIBAND && len(d.addr) == 20 && len(d.broadcast) == 20
}

// forwards reports whether the host is a router for IPv6 on this interface, as the kernel's own advertisements report.
func (d device) forwards() bool {
	value, err := os.ReadFile("/proc/sys/net/ipv6/conf/" + d.name + "/forwarding")
	return err == nil && len(value) > 0 && value[0] != '0'
}
