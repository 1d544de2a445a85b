package guests

import (
	"net"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// This file has the networks. They are socket pairs between the test and the emulators, so no packet reaches the machine's kernel as one.

// hub passes each Ethernet frame to all other ports.
type hub struct {
	mu    sync.Mutex
	ports []*port
}

// port is the cable of one guest. While it is cut, frames are lost, and the guest still sees a link.
type port struct {
	cut  atomic.Bool
	conn atomic.Pointer[net.UnixConn] // to the present emulator
}

func (h *hub) newPort() *port {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ports = append(h.ports, &port{})
	return h.ports[len(h.ports)-1]
}

// serve passes the frames of a port on, until its connection is closed.
func (h *hub) serve(from *port, conn *net.UnixConn) {
	from.conn.Store(conn)
	for frame := make([]byte, 1<<16); ; {
		n, err := conn.Read(frame)
		if err != nil {
			return
		}
		h.mu.Lock()
		for _, to := range h.ports {
			if to != from && !to.cut.Load() && !from.cut.Load() {
				to.send(frame[:n])
			}
		}
		h.mu.Unlock()
	}
}

// send drops the frame if the guest reads none, as while it boots.
func (p *port) send(frame []byte) {
	conn := p.conn.Load()
	if conn == nil {
		return
	}
	if raw, err := conn.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { unix.Send(int(fd), frame, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL) })
	}
}

// socketPair returns a connection, and its other end for a child process.
func socketPair(kind int) (*net.UnixConn, *os.File, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	ours := os.NewFile(uintptr(fds[0]), "test")
	defer ours.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		unix.Close(fds[1])
		return nil, nil, err
	}
	return conn.(*net.UnixConn), os.NewFile(uintptr(fds[1]), "emulator"), nil
}
