package handover

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Socket is a listening socket that is handed over. It listens on Address as written in
// the call that opened it.
type Socket struct {
	Network string `json:"network"`
	Address string `json:"address"`
	FD      int    `json:"fd"`
}

// Sockets opens listening sockets like [net.ListenConfig], but takes the one of the previous
// daemon if that has listened on the same network and address. Clients then notice nothing of
// the restart. The methods may be called from several goroutines, and on nil: then nothing is
// taken over.
type Sockets struct {
	mu        sync.Mutex // guards all below
	inherited []Socket   // not taken yet
	open      []openSocket
}

type openSocket struct {
	network, address string
	conn             any // a syscall.Conn or a Descriptor
}

// Descriptor calls a function with the descriptor of a socket, or returns an error if the socket is closed.
type Descriptor interface{ Control(func(fd uintptr)) error }

// NewSockets returns the sockets of the previous daemon; there may be none.
func NewSockets(inherited []Socket, files Files) *Sockets {
	s := &Sockets{}
	for _, k := range inherited {
		if fds, ok := files.Take(k.FD); ok {
			k.FD = fds[0]
			s.inherited = append(s.inherited, k)
		}
	}
	return s
}

// ListenPacket returns a socket for datagrams. The control function of lc only applies to
// a new one.
func (s *Sockets) ListenPacket(ctx context.Context, lc net.ListenConfig, network, address string) (*net.UDPConn, error) {
	c, err := listen(s, network, address, net.FilePacketConn, func() (net.PacketConn, error) {
		return lc.ListenPacket(ctx, network, address)
	})
	if err != nil {
		return nil, err
	}
	return c.(*net.UDPConn), nil
}

// Replace notes a copy of a socket that ListenPacket returned and that is closed now. The copy is handed over.
func (s *Sockets) Replace(network, address string, copied Descriptor) {
	if s != nil {
		s.track(network, address, copied)
	}
}

// Listen returns a socket for connections. The control function of lc only applies to a
// new one.
func (s *Sockets) Listen(ctx context.Context, lc net.ListenConfig, network, address string) (*net.TCPListener, error) {
	c, err := listen(s, network, address, net.FileListener, func() (net.Listener, error) {
		return lc.Listen(ctx, network, address)
	})
	if err != nil {
		return nil, err
	}
	return c.(*net.TCPListener), nil
}

func listen[T any](s *Sockets, network, address string, from func(*os.File) (T, error), open func() (T, error)) (T, error) {
	if s == nil {
		return open()
	}
	if fd, ok := s.take(network, address); ok {
		f := os.NewFile(uintptr(fd), network+" "+address)
		c, err := from(f) // with a copy of the descriptor
		f.Close()
		if err == nil {
			s.track(network, address, c)
			return c, nil
		}
	}
	c, err := open()
	if errors.Is(err, syscall.EADDRINUSE) && s.Retain(func(string, string) bool { return false }) {
		// The previous daemon listened on 0.0.0.0, for example, and this one does on 127.0.0.1.
		c, err = open()
	}
	if err == nil {
		s.track(network, address, c)
	}
	return c, err
}

func (s *Sockets) take(network, address string) (fd int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.inherited, func(k Socket) bool { return k.Network == network && k.Address == address })
	if i < 0 {
		return -1, false
	}
	fd = s.inherited[i].FD
	s.inherited = slices.Delete(s.inherited, i, i+1)
	return fd, true
}

// Has reports whether the previous daemon's socket for this address is there to be taken.
func (s *Sockets) Has(network, address string) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.inherited, func(k Socket) bool { return k.Network == network && k.Address == address })
}

// Retain closes the previous daemon's sockets that are not taken yet and of which keep
// returns false. It reports whether there were any.
func (s *Sockets) Retain(keep func(network, address string) bool) (closed bool) {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inherited = slices.DeleteFunc(s.inherited, func(k Socket) bool {
		if keep(k.Network, k.Address) {
			return false
		}
		unix.Close(k.FD)
		closed = true
		return true
	})
	return closed
}

// track notes an open socket, and forgets those that were closed since.
func (s *Sockets) track(network, address string, c any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(o openSocket) bool { return control(o.conn, func(int) {}) != nil })
	s.open = append(s.open, openSocket{network, address, c})
}

// Copies returns copies of the open sockets, for [Sender.Send].
func (s *Sockets) Copies() (all []Socket) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.open {
		fd, err := -1, error(nil)
		if cerr := control(o.conn, func(from int) { fd, err = unix.FcntlInt(uintptr(from), unix.F_DUPFD_CLOEXEC, 3) }); cerr == nil && err == nil {
			all = append(all, Socket{o.network, o.address, fd})
		}
	}
	return all
}

// control calls fn with the descriptor. It returns an error if the socket is closed.
func control(socket any, fn func(fd int)) (err error) {
	if c, ok := socket.(syscall.Conn); ok {
		if socket, err = c.SyscallConn(); err != nil {
			return err
		}
	}
	return socket.(Descriptor).Control(func(fd uintptr) { fn(int(fd)) })
}
