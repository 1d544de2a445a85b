package keepalived

import (
	"encoding/binary"
	"net/netip"

	"murakumo/internal/config"
)

// asInKernel returns a virtual IP with the length and the options that keepalived passes to the kernel. Words
// that it does not use get a remark, as everywhere.
func (t *translator) asInKernel(v config.VIP, s *Statement) config.VIP {
	v.Exact = !v.Prefix.IsSingleIP()
	useDefault(s, "scope", "global")
	if v.Prefix.Addr().Is6() {
		if !useDefault(s, "preferred_lft", "0") && v.Exact && !v.Prefix.Addr().IsLinkLocalUnicast() {
			t.advise(s, "keepalived lets the host's own connections come from this address, and now they come from the host's address. If a server expects this one, add a route with src to routes")
		}
		return v
	}
	v.NoPrefixRoute = s.flag("noprefixroute")
	for _, name := range []string{"brd", "broadcast"} {
		if at := s.option(name); at > 0 {
			if a := broadcast(v.Prefix, s.peek(at)); a.Is4() && !a.IsUnspecified() {
				s.value(name)
				v.Broadcast = a
			}
		}
	}
	return v
}

// useDefault uses an option if it has the value that all virtual IPs have, and reports whether it did.
func useDefault(s *Statement, name, value string) bool {
	return s.peek(s.option(name)) == value && s.value(name) != ""
}

// broadcast returns the address that a word after brd stands for, or an invalid one. + is the last one of the subnet, and - the first.
func broadcast(subnet netip.Prefix, word string) netip.Addr {
	first := subnet.Masked().Addr().As4()
	switch hasRoom := subnet.Bits() <= 30; {
	case word == "-" && hasRoom:
		return netip.AddrFrom4(first)
	case word == "+" && hasRoom:
		var last [4]byte
		binary.BigEndian.PutUint32(last[:], binary.BigEndian.Uint32(first[:])|^uint32(0)>>subnet.Bits())
		return netip.AddrFrom4(last)
	}
	a, _ := netip.ParseAddr(word)
	return a
}
