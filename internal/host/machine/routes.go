package machine

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/vishvananda/netlink"
)

// DefaultRoutes remembers for which families this machine has had a default route. The zero value has seen none.
// Its methods may be called at the same time. They only ask the kernel, and send nothing.
type DefaultRoutes struct{ had4, had6 atomic.Bool }

// No network has these addresses (RFC 5737, RFC 3849), so only a default route leads there.
var beyond4, beyond6 = netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("2001:db8:ffff::1")

// noRoute has what the kernel returns without a route, and for the routes unreachable, prohibit and blackhole.
var noRoute = []error{syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.EACCES, syscall.EINVAL}

// Look looks at the routes. It returns nil if no default route is lost. Otherwise it returns a function that reports
// whether an address of this machine is without one because of that: a rule can give an address its own.
func (d *DefaultRoutes) Look() (isCut func(own netip.Addr) bool) {
	lost4, lost6 := hasLost(&d.had4, beyond4), hasLost(&d.had6, beyond6)
	if !lost4 && !lost6 {
		return nil
	}
	return func(own netip.Addr) bool {
		if !own.IsGlobalUnicast() {
			return false
		}
		if own.Is4() {
			return lost4 && isNoRoute(lookUpRoute(own, beyond4))
		}
		return lost6 && isNoRoute(lookUpRoute(own, beyond6))
	}
}

// Present reports for which families this machine has a default route now.
func (*DefaultRoutes) Present() (hasIPv4, hasIPv6 bool) {
	_, err4 := netlink.RouteGet(beyond4.AsSlice())
	_, err6 := netlink.RouteGet(beyond6.AsSlice())
	return err4 == nil, err6 == nil
}

// hasLost reports whether the route to an address is gone, and notes in had if it is there. Only the main table
// counts for had: the route of a VPN comes and goes.
func hasLost(had *atomic.Bool, to netip.Addr) bool {
	routes, err := netlink.RouteGet(to.AsSlice())
	if len(routes) > 0 && routes[0].Table == syscall.RT_TABLE_MAIN {
		had.Store(true)
	}
	return had.Load() && isNoRoute(err)
}

// Overlap returns which interface takes the packets from an address of this machine to a neighbour, because its network
// lies inside theirs, as that of a bridge for containers can; "" if none does. It sends nothing. Other routes by another
// interface prove no fault: a host can have two interfaces in one network, or a cable of its own to that neighbour.
func Overlap(from, to netip.Addr) string {
	routes, _ := netlink.RouteGetWithOptions(to.AsSlice(), &netlink.RouteGetOptions{SrcAddr: from.AsSlice()})
	if len(routes) == 0 || routes[0].Gw != nil {
		return ""
	}
	taken, err := net.InterfaceByIndex(routes[0].LinkIndex)
	if err != nil {
		return ""
	}
	isOwn := func(p netip.Prefix) bool { return p.Addr() == from }
	theirs := networksWith(*taken, to)
	if len(theirs) == 0 || slices.ContainsFunc(theirs, isOwn) {
		return ""
	}
	inner := slices.MinFunc(theirs, func(a, b netip.Prefix) int { return a.Bits() - b.Bits() })
	links, _ := net.Interfaces()
	for _, link := range links {
		for _, outer := range networksWith(link, to) {
			if isOwn(outer) && outer.Bits() < inner.Bits() {
				return fmt.Sprintf("the packets leave by %s, whose network %v overlaps %v of %s", taken.Name, inner.Masked(), outer.Masked(), link.Name)
			}
		}
	}
	return ""
}

// networksWith returns the addresses of an interface whose networks contain a.
func networksWith(link net.Interface, a netip.Addr) (all []netip.Prefix) {
	addresses, _ := link.Addrs()
	for _, of := range addresses {
		if p, err := netip.ParsePrefix(of.String()); err == nil && p.Contains(a) {
			all = append(all, p)
		}
	}
	return all
}

func lookUpRoute(from, to netip.Addr) error {
	_, err := netlink.RouteGetWithOptions(to.AsSlice(), &netlink.RouteGetOptions{SrcAddr: from.AsSlice()})
	return err
}

func isNoRoute(err error) bool {
	return slices.ContainsFunc(noRoute, func(e error) bool { return errors.Is(err, e) })
}
