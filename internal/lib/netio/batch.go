package netio

import (
	"net/netip"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// BatchSize is how many datagrams one system call reads or sends. A call costs as
	// much as several DNS responses.
	BatchSize = 16

	// MaxDatagram is the size of the buffers. A longer datagram is cut.
	MaxDatagram = 4096
)

// Batch reads datagrams of a UDP socket and sends replies to them, several with each
// system call. It belongs to one goroutine; several goroutines may have batches of
// one socket. It waits in the runtime's poller, so the scheduler knows of it, and
// Close of the socket ends a Read.
type Batch struct {
	udp  *UDP
	read func(uintptr) bool // for raw.Read; made once, so that it is not allocated
	send func(uintptr)      // for Control

	datagrams [BatchSize]datagram
	in, out   [BatchSize]messageHeader
	received  int // by the last Read
	replies   int // in out
	errno     syscall.Errno
}

// messageHeader is struct mmsghdr of recvmmsg(2).
type messageHeader struct {
	unix.Msghdr
	n uint32 // bytes
}

// datagram has the buffers for a datagram and for its reply.
type datagram struct {
	in, out         [MaxDatagram]byte
	from            unix.RawSockaddrAny
	control         [ControlSize]byte
	inIOV, replyIOV unix.Iovec
}

// NewBatch returns a batch for a socket. With reportsDestination, which needs a socket
// of [ReportDestination], a reply leaves from the address that its datagram was sent to.
func NewBatch(udp *UDP, reportsDestination bool) *Batch {
	b := &Batch{udp: udp, received: BatchSize}
	for i := range b.datagrams {
		d := &b.datagrams[i]
		d.inIOV.Base = &d.in[0]
		d.inIOV.SetLen(len(d.in))
		b.in[i].Name, b.in[i].Iov = (*byte)(unsafe.Pointer(&d.from)), &d.inIOV
		b.in[i].SetIovlen(1)
		if reportsDestination {
			b.in[i].Control = &d.control[0]
		}
		b.out[i].SetIovlen(1)
	}
	b.read, b.send = b.receive, b.flush
	return b
}

// Read waits for datagrams and returns how many there are.
func (b *Batch) Read() (int, error) {
	for i := range b.received { // the kernel has written the sizes there
		b.in[i].Namelen = unix.SizeofSockaddrAny
		if b.in[i].Control != nil {
			b.in[i].SetControllen(ControlSize)
		}
	}
	b.received = 0
	if err := b.udp.raw.Read(b.read); err != nil {
		return 0, err
	}
	if b.errno != 0 {
		return 0, os.NewSyscallError("recvmmsg", b.errno)
	}
	return b.received, nil
}

// receive reports whether Read is done: there were datagrams or an error.
func (b *Batch) receive(uintptr) bool {
	for {
		n, _, e := syscall.RawSyscall6(unix.SYS_RECVMMSG, uintptr(b.udp.socket), uintptr(unsafe.Pointer(&b.in)), BatchSize, unix.MSG_DONTWAIT, 0, 0)
		switch e {
		case unix.EINTR:
			continue
		case unix.EAGAIN:
			return false
		case 0:
			b.received = int(n)
		}
		b.errno = e
		return true
	}
}

// Datagram returns a datagram of the last Read, its sender, the control message that
// sends a reply from the right address, and a buffer for the reply. All are valid
// until the next Read.
func (b *Batch) Datagram(i int) (data []byte, from netip.AddrPort, source, buf []byte) {
	d := &b.datagrams[i]
	if b.in[i].Control != nil {
		source = ReplySource(d.control[:b.in[i].Controllen])
	}
	return d.in[:b.in[i].n], addrPort(&d.from), source, d.out[:]
}

// Reply queues the reply to a datagram of the last Read. It must stay unchanged until
// Send.
func (b *Batch) Reply(i int, reply, source []byte) {
	d, m := &b.datagrams[i], &b.out[b.replies]
	d.replyIOV.Base = unsafe.SliceData(reply)
	d.replyIOV.SetLen(len(reply))
	m.Name, m.Namelen, m.Iov = b.in[i].Name, b.in[i].Namelen, &d.replyIOV
	m.Control = unsafe.SliceData(source)
	m.SetControllen(len(source))
	b.replies++
}

// Send sends the queued replies. One that cannot be sent is lost, as it could be on
// the way, and the client retries.
func (b *Batch) Send() {
	if b.replies > 0 {
		b.udp.Control(b.send) // fails if the socket is closed
		b.replies = 0
	}
}

func (b *Batch) flush(uintptr) {
	for sent := 0; sent < b.replies; {
		n, _, e := syscall.RawSyscall6(unix.SYS_SENDMMSG, uintptr(b.udp.socket), uintptr(unsafe.Pointer(&b.out[sent])), uintptr(b.replies-sent), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
		if e != 0 {
			n = 1
		}
		sent += int(n)
	}
}
