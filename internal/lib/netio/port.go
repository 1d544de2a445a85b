package netio

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"
)

// IsPortTaken reports whether a TCP socket of this machine would keep another one from listening at an address. The machine need not have that
// address yet. The test does not listen, so it gets no client.
func IsPortTaken(at netip.AddrPort) bool {
	family, address := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())})
	if at.Addr().Is4() {
		family, address = unix.AF_INET, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) != nil || unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_FREEBIND, 1) != nil {
		return false
	}
	return errors.Is(unix.Bind(fd, address), unix.EADDRINUSE)
}
