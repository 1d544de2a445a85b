package synprobe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// socket sends and receives the TCP segments of one local port.
type socket struct {
	conn  *net.IPConn
	local netip.AddrPort
	// reservation is a TCP socket that is only bound. It keeps real connections from using the port.
	reservation int
}

func openSocket(source netip.Addr) (*socket, error) {
	reservation, port, err := reservePort(source)
	if err != nil {
		return nil, fmt.Errorf("reserving a port for half-open probes: %w", err)
	}
	network := "ip4:6" // TCP by its number, which needs no /etc/protocols
	if source.Is6() {
		network = "ip6:6"
	}
	listener := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return attachFilter(raw, portFilter(source, port))
	}}
	conn, err := listener.ListenPacket(context.Background(), network, source.String())
	if err != nil {
		unix.Close(reservation)
		return nil, fmt.Errorf("opening a raw socket for half-open probes, which needs CAP_NET_RAW: %w", err)
	}
	return &socket{conn: conn.(*net.IPConn), local: netip.AddrPortFrom(source, port), reservation: reservation}, nil
}

func (s *socket) close() {
	s.conn.Close()
	unix.Close(s.reservation)
}

// reservePort binds a TCP socket to a free port, at all addresses of the family of source.
func reservePort(source netip.Addr) (fd int, port uint16, err error) {
	family := unix.AF_INET
	var anyAddress unix.Sockaddr = &unix.SockaddrInet4{}
	if source.Is6() {
		family = unix.AF_INET6
		anyAddress = &unix.SockaddrInet6{}
	}
	fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, 0, os.NewSyscallError("socket", err)
	}
	if err := unix.Bind(fd, anyAddress); err != nil {
		unix.Close(fd)
		return 0, 0, os.NewSyscallError("bind", err)
	}
	bound, err := unix.Getsockname(fd)
	switch bound := bound.(type) {
	case *unix.SockaddrInet4:
		return fd, uint16(bound.Port), nil
	case *unix.SockaddrInet6:
		return fd, uint16(bound.Port), nil
	}
	unix.Close(fd)
	return 0, 0, os.NewSyscallError("getsockname", err)
}

// portFilter lets the kernel drop the segments for other ports: a raw socket gets all that arrive.
// For IPv4 the filter sees the IP header, and for IPv6 it does not.
func portFilter(source netip.Addr, port uint16) []unix.SockFilter {
	loadHeaderLength := unix.SockFilter{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH}
	if source.Is6() {
		loadHeaderLength = unix.SockFilter{Code: unix.BPF_LDX | unix.BPF_IMM}
	}
	return []unix.SockFilter{
		loadHeaderLength,
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_IND, K: destinationPortAt},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(port), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: headerRoom},
		{Code: unix.BPF_RET | unix.BPF_K},
	}
}

func attachFilter(raw syscall.RawConn, filter []unix.SockFilter) error {
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	var optionErr error
	err := raw.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
	})
	return errors.Join(err, os.NewSyscallError("setsockopt", optionErr))
}
