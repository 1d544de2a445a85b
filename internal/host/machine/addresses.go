package machine

import (
	"net"
	"net/netip"
)

// OwnAddresses returns the addresses of this host that others may reach.
func OwnAddresses() (found []netip.Addr) {
	for _, p := range OwnNetworks() {
		found = append(found, p.Addr())
	}
	return found
}

// OwnNetworks is OwnAddresses with their subnets.
func OwnNetworks() (found []netip.Prefix) {
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			found = append(found, p)
		}
	}
	return found
}
