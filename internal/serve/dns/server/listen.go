package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"syscall"

	"murakumo/internal/config"
	"murakumo/internal/lib/handover"
	"murakumo/internal/lib/netio"
	"murakumo/internal/lib/ports"
)

// socket is one bind address: UDP and TCP at the same port.
type socket struct {
	addr     netip.AddrPort
	udp      *netio.UDP
	tcp      *net.TCPListener
	wildcard bool // responses must leave from the address that was queried
	// forwarded counts the upstreams' responses.
	forwarded *counters
}

// Listen opens all bind addresses over UDP and TCP, and over TLS if that is configured. If one fails, it closes the others.
// The error says what to do.
func (s *Server) Listen() error {
	for _, a := range s.cfg.Bind {
		k, err := listen(s.cfg.Sockets, a, s.cfg.Port)
		if err != nil {
			err = errors.Join(err, s.Close())
			s.sockets = nil
			return err
		}
		s.sockets = append(s.sockets, k)
	}
	if err := s.listenTLS(); err != nil {
		err = errors.Join(err, s.Close())
		s.sockets, s.tlsListeners = nil, nil
		return err
	}
	for i := range s.sockets {
		s.sockets[i].forwarded = s.newCounters()
	}
	return nil
}

// CanListen returns the error that Listen would return for the DNS port. The sockets of the previous daemon, which this
// process has already, do not count.
func CanListen(cfg config.DNS, previous []handover.Socket) error {
	others := func(network string, addr netip.AddrPort) bool {
		p, found := ports.User(network, addr)
		return found && p.PID != strconv.Itoa(os.Getpid())
	}
	for _, a := range cfg.Bind {
		addr := netip.AddrPortFrom(a, cfg.Port)
		if slices.ContainsFunc(previous, func(s handover.Socket) bool { return s.Address == addr.String() }) {
			continue // Listen takes it, even if this machine has lost the address
		}
		k, err := listenPair(nil, a, cfg.Port)
		if err == nil {
			k.udp.Close()
			k.tcp.Close()
			continue
		}
		if !errors.Is(err, syscall.EADDRINUSE) || others("udp", addr) || others("tcp", addr) {
			return err
		}
	}
	return nil
}

// Addrs returns the addresses and ports that Listen opened, in the order of Bind.
func (s *Server) Addrs() []netip.AddrPort {
	var addrs []netip.AddrPort
	for _, k := range s.sockets {
		addrs = append(addrs, k.addr)
	}
	return addrs
}

// freePortTries limits the search for a port that is free for both UDP and TCP.
const freePortTries = 20

func listen(sockets *handover.Sockets, a netip.Addr, port uint16) (socket, error) {
	for try := 1; ; try++ {
		k, err := listenPair(sockets, a, port)
		if err == nil {
			return k, nil
		}
		if port == 0 && errors.Is(err, syscall.EADDRINUSE) && try < freePortTries {
			continue
		}
		return socket{}, err
	}
}

func listenPair(sockets *handover.Sockets, a netip.Addr, port uint16) (socket, error) {
	// With the family in the network's name, :: is only IPv6, and 0.0.0.0 can be opened as well.
	family := "4"
	if a.Is6() {
		family = "6"
	}
	k := socket{addr: netip.AddrPortFrom(a, port), wildcard: a.IsUnspecified()}
	var lc net.ListenConfig
	if k.wildcard {
		lc.Control = netio.ReportDestination
	}
	conn, err := sockets.ListenPacket(context.Background(), lc, "udp"+family, k.addr.String())
	if err != nil {
		return socket{}, listenError("UDP", k.addr, err)
	}
	netio.SetBuffers(conn, waitingBytes)
	if k.udp, err = netio.DetachUDP(conn); err != nil {
		return socket{}, listenError("UDP", k.addr, err)
	}
	sockets.Replace("udp"+family, k.addr.String(), k.udp)
	k.addr = netip.AddrPortFrom(a, uint16(conn.LocalAddr().(*net.UDPAddr).Port))
	if k.tcp, err = sockets.Listen(context.Background(), net.ListenConfig{}, "tcp"+family, k.addr.String()); err != nil {
		return socket{}, errors.Join(listenError("TCP", k.addr, err), k.udp.Close())
	}
	return k, nil
}

// listenError explains an error and, for common ones, what to do.
func listenError(network string, addr netip.AddrPort, err error) error {
	hint, key := "", "port:"
	if network == "TLS" {
		key = "tls-port:"
	}
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		protocol := "tcp"
		if network == "UDP" {
			protocol = "udp"
		}
		if p, found := ports.User(protocol, addr); found {
			hint = fmt.Sprintf(": %s (pid %s) has this port: %s", p.Name, p.PID, p.Remedy())
		} else {
			hint = fmt.Sprintf(": another program has this port (`ss -lntup 'sport = :%d'` shows which)", addr.Port())
		}
	case errors.Is(err, syscall.EACCES), errors.Is(err, syscall.EPERM):
		hint = ": run as root, or give the program CAP_NET_BIND_SERVICE (AmbientCapabilities= in its unit), or set " + key + " to a port above 1023"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		hint = ": this host does not have that address; see address: in the configuration"
	}
	// The library's text repeats the address; the system's reason is enough.
	var errno syscall.Errno
	if errors.As(err, &errno) {
		err = errno
	}
	return fmt.Errorf("dns: listen on %v over %s: %w%s", addr, network, err, hint)
}
