package machine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

const connectPatience = 2 * time.Second

// LinkAddresses returns the link addresses of this machine.
func LinkAddresses() (all []string) {
	links, _ := net.Interfaces()
	for _, link := range links {
		if len(link.HardwareAddr) > 0 {
			all = append(all, link.HardwareAddr.String())
		}
	}
	return all
}

// LinkProblem returns why nobody reaches an address of this machine, "" if its link is up or unknown.
func LinkProblem(a netip.Addr) string {
	links, _ := net.Interfaces()
	for _, link := range links {
		if link.Flags&net.FlagRunning != 0 {
			continue // its addresses, which may be a thousand, do not matter
		}
		addresses, _ := link.Addrs()
		has := slices.ContainsFunc(addresses, func(of net.Addr) bool {
			p, err := netip.ParsePrefix(of.String())
			return err == nil && p.Addr().Unmap() == a
		})
		if has {
			return fmt.Sprintf("the network link of %s is down", link.Name)
		}
	}
	return ""
}

// LoopbackIsDown reports whether the loopback interface is down. Then no program reaches another one on this machine by any address.
func LoopbackIsDown() bool {
	links, _ := net.Interfaces()
	return slices.ContainsFunc(links, func(l net.Interface) bool { return l.Flags&(net.FlagLoopback|net.FlagUp) == net.FlagLoopback })
}

// RouteProblem returns why the kernel has no route from one address to another. It sends nothing.
func RouteProblem(from netip.Addr, to netip.AddrPort) string {
	conn, err := net.DialUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0)), net.UDPAddrFromAddrPort(to))
	if err == nil {
		_ = conn.Close()
		return ""
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok && call.Syscall == "connect" {
		return call.Err.Error()
	}
	return "" // such as an address that is not on this machine
}

// Connect opens a TCP connection to another host, and closes it.
func Connect(ctx context.Context, from netip.Addr, to netip.AddrPort) error {
	dialer := net.Dialer{Timeout: connectPatience, LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	conn, err := dialer.DialContext(ctx, "tcp", to.String())
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// Refuses reports whether another host refuses TCP connections to a port. So the host runs.
func Refuses(ctx context.Context, from netip.Addr, to netip.AddrPort) bool {
	return errors.Is(Connect(ctx, from, to), syscall.ECONNREFUSED)
}
