package netio

import (
	"cmp"
	"encoding/binary"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Netlink changes addresses and routes. One goroutine at a time may use it.
type Netlink struct {
	fd     int
	packet []byte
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
	return &Netlink{fd: fd, Port: name.(*unix.SockaddrNetlink).Pid}, nil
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

// Request is a request to the kernel, such as unix.RTM_NEWADDR.
type Request struct {
	Kind, Flags uint16
	Body        []byte
}

// Do sends up to a hundred requests in one packet, and returns the error of each. The kernel carries
// them out within the call that sends, and responds to those that fail.
func (n *Netlink) Do(requests ...Request) []error {
	n.packet = n.packet[:0]
	for i, r := range requests {
		start := len(n.packet)
		n.packet = appendNetlinkMessage(n.packet, r.Kind, r.Flags|unix.NLM_F_REQUEST, r.Body)
		binary.NativeEndian.PutUint32(n.packet[start+sequenceAt:], uint32(i))
	}
	errs := make([]error, len(requests))
	_, unknown := unix.Write(n.fd, n.packet)
	for {
		var response [unix.SizeofNlMsghdr + 4]byte // the kernel drops the rest, a copy of the request
		_, _, e := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(n.fd), uintptr(unsafe.Pointer(&response)), uintptr(len(response)), unix.MSG_DONTWAIT, 0, 0)
		if i := binary.NativeEndian.Uint32(response[sequenceAt:]); e == 0 && i < uint32(len(errs)) {
			errs[i] = errorOf(response[unix.SizeofNlMsghdr:])
		} else if e != 0 && e != unix.EAGAIN {
			unknown = e
		}
		if e != 0 && e != unix.ENOBUFS { // responses were dropped, and others still wait
			break
		}
	}
	for i := range errs {
		errs[i] = cmp.Or(errs[i], unknown)
	}
	return errs
}

// Where the header of a message has its number and its port.
const sequenceAt, portAt = 8, 12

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
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: portAt}, // read in network order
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
