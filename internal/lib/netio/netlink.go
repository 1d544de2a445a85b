package netio

import (
	"encoding/binary"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Netlink changes addresses and interfaces, with two system calls for a change. One goroutine at a time may use it.
type Netlink struct {
	fd int
	// Port is the sender in the kernel's reports of these changes, for IPv4.
	Port uint32
}

// OpenNetlink opens a socket in the network namespace of the calling thread.
func OpenNetlink() (*Netlink, error) {
	fd, err := routeSocket(0, 0)
	if err != nil {
		return nil, err
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("getsockname", err)
	}
	return &Netlink{fd, name.(*unix.SockaddrNetlink).Pid}, nil
}

func routeSocket(flags int, groups uint32) (int, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|flags, unix.NETLINK_ROUTE)
	if err != nil {
		return 0, os.NewSyscallError("socket", err)
	}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		unix.Close(fd)
		return 0, os.NewSyscallError("bind", err)
	}
	return fd, nil
}

// Do sends a request and returns the error of the kernel, which responds within the call that sends.
func (n *Netlink) Do(kind, flags uint16, body []byte) error {
	if _, err := unix.Write(n.fd, netlinkMessage(kind, flags|unix.NLM_F_REQUEST|unix.NLM_F_ACK, body)); err != nil {
		return err
	}
	var response [unix.SizeofNlMsghdr + 4]byte // the kernel drops the rest, a copy of the request
	_, _, e := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(n.fd), uintptr(unsafe.Pointer(&response)), uintptr(len(response)), unix.MSG_DONTWAIT, 0, 0)
	if e == 0 {
		e = errorOf(response[unix.SizeofNlMsghdr:])
	}
	if e != 0 {
		return e
	}
	return nil
}

// Close closes the socket.
func (n *Netlink) Close() error { return unix.Close(n.fd) }

// Reports receives what the kernel reports about changes.
type Reports struct{ *os.File }

// OpenReports subscribes to groups such as unix.RTMGRP_LINK. The kernel drops the reports of the changes that were
// made through a port, so they wake nobody.
func OpenReports(groups, except uint32) (Reports, error) {
	fd, err := routeSocket(unix.SOCK_NONBLOCK, groups)
	if err != nil {
		return Reports{}, err
	}
	setBuffer(fd, unix.SO_RCVBUFFORCE, unix.SO_RCVBUF, burstBuffer)
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 12}, // the port, read in network order
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: binary.BigEndian.Uint32(binary.NativeEndian.AppendUint32(nil, except)), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 16},
	}
	// Without the filter, there are only more reports.
	_ = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
	return Reports{os.NewFile(uintptr(fd), "netlink")}, nil
}

// Each calls f with each report, until the socket is closed or the kernel has dropped reports because there were too many.
func (r Reports) Each(f func(kind uint16, body []byte)) error {
	for buffer := make([]byte, 1<<16); ; {
		n, err := r.Read(buffer)
		if err != nil {
			return err
		}
		for message := range netlinkMessages(buffer[:n]) {
			f(binary.NativeEndian.Uint16(message[4:]), message[unix.SizeofNlMsghdr:])
		}
	}
}
