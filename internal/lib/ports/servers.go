package ports

import (
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
)

// Server is a process that accepts TCP connections at an address.
type Server struct {
	At  netip.AddrPort
	PID int
}

// Accepts reports whether connections to an address of this host come to the server.
func (s Server) Accepts(to netip.AddrPort) bool {
	return s.At.Port() == to.Port() && Covers(s.At.Addr(), to.Addr())
}

// Servers returns all that this process may see. It reads all open files of this machine.
func Servers() (all []Server) {
	listening, processes := sockets("tcp"), owners()
	for _, l := range listening {
		_, digits, _ := strings.Cut(l.local, ":")
		port, _ := strconv.ParseUint(digits, 16, 16) // addressWith compares it
		address, isValid := addressWith(l.local, uint16(port))
		pid, err := strconv.Atoi(filepath.Base(processes["socket:["+l.inode+"]"]))
		if isValid && err == nil {
			all = append(all, Server{netip.AddrPortFrom(address, uint16(port)), pid})
		}
	}
	return all
}
