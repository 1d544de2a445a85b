package netio

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// UDP is a UDP socket that wakes this process only when a datagram arrives. The poller of the standard library also
// waits until there is room to send, so it wakes up for each datagram that has left the machine. Here it watches a
// poller that contains the socket and waits for arriving datagrams alone.
type UDP struct {
	socket  Socket
	arrival *os.File // that poller
	raw     syscall.RawConn

	mu     sync.RWMutex // keeps the socket open for those that send; raw would allocate for each datagram
	closed bool

	link *PacketSocket // nil before JoinLink
	addr netip.Addr
}

// DetachUDP closes a connection and returns its socket.
func DetachUDP(conn *net.UDPConn) (*UDP, error) {
	defer conn.Close()
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	u := &UDP{socket: None}
	if cerr := raw.Control(func(fd uintptr) { u.socket, err = Socket(fd).Copy() }); cerr != nil {
		return nil, cerr
	}
	if err != nil {
		return nil, err
	}
	ep, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		u.socket.Close()
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	err = unix.EpollCtl(ep, unix.EPOLL_CTL_ADD, int(u.socket), &unix.EpollEvent{Events: unix.EPOLLIN})
	if err == nil {
		err = unix.SetNonblock(ep, true) // so that NewFile gives it to the poller of the standard library
	}
	u.arrival = os.NewFile(uintptr(ep), "udp")
	if err == nil {
		u.raw, err = u.arrival.SyscallConn()
	}
	if err != nil {
		u.Close()
		return nil, os.NewSyscallError("epoll_ctl", err)
	}
	return u, nil
}

// Read waits for a datagram. What does not fit into p is lost.
func (u *UDP) Read(p []byte) (n int, from netip.AddrPort, err error) {
	var sa unix.RawSockaddrAny
	var e syscall.Errno
	err = u.raw.Read(func(uintptr) bool {
		n, e = u.socket.recvFrom(p, &sa)
		if e == unix.EAGAIN && u.link != nil {
			n, e = Socket(u.link.fd).recvFrom(p, &sa)
		}
		return e != unix.EAGAIN
	})
	switch {
	case err != nil:
		return 0, from, err
	case e != 0:
		return 0, from, os.NewSyscallError("recvfrom", e)
	}
	return n, addrPort(&sa), nil
}

func (s Socket) recvFrom(p []byte, from *unix.RawSockaddrAny) (int, syscall.Errno) {
	for {
		size := uint32(unix.SizeofSockaddrAny)
		n, _, e := syscall.RawSyscall6(unix.SYS_RECVFROM, uintptr(s), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)),
			unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(from)), uintptr(unsafe.Pointer(&size)))
		if e != unix.EINTR {
			return int(n), e
		}
	}
}

// WriteTo sends a datagram. It never waits: without room, it returns an error.
func (u *UDP) WriteTo(p []byte, to netip.AddrPort) error { return u.Reply(p, nil, to) }

// Reply is WriteTo with the control message of [ReplySource], or nil.
func (u *UDP) Reply(p, source []byte, to netip.AddrPort) error {
	var sa unix.RawSockaddrAny
	iov := unix.Iovec{Base: unsafe.SliceData(p)}
	iov.SetLen(len(p))
	m := unix.Msghdr{Name: (*byte)(unsafe.Pointer(&sa)), Namelen: putAddr(&sa, to), Iov: &iov, Iovlen: 1, Control: unsafe.SliceData(source)}
	m.SetControllen(len(source))
	if !u.use() {
		return net.ErrClosed
	}
	defer u.mu.RUnlock()
	if to == OnLink {
		return u.broadcast(p)
	}
	if _, _, e := syscall.RawSyscall(unix.SYS_SENDMSG, uintptr(u.socket), uintptr(unsafe.Pointer(&m)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL); e != 0 {
		return os.NewSyscallError("sendmsg", e)
	}
	return nil
}

// Control calls fn with the descriptor of the socket. It returns an error if the socket is closed.
func (u *UDP) Control(fn func(fd uintptr)) error {
	if !u.use() {
		return net.ErrClosed
	}
	defer u.mu.RUnlock()
	fn(uintptr(u.socket))
	return nil
}

// use reports whether the socket is open. If so, the caller has to release u.mu.
func (u *UDP) use() bool {
	if u.mu.RLock(); u.closed {
		u.mu.RUnlock()
		return false
	}
	return true
}

// StopReading ends each Read, also later ones. Datagrams can still be sent.
func (u *UDP) StopReading() { u.arrival.SetReadDeadline(time.Unix(1, 0)) }

// Close closes the socket and ends a Read. Calling it again does nothing.
func (u *UDP) Close() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return nil
	}
	u.closed = true
	err := u.arrival.Close() // it returns when nothing uses the socket any more
	u.socket.Close()
	if u.link != nil {
		err = errors.Join(err, u.link.Close())
	}
	return err
}
