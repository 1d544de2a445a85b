// Package address reads addresses, ports and names of hosts, as they are written in a configuration.
package address

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/config/tree"
	"murakumo/internal/core/catalog"
)

// SplitPort splits host:port, [v6]:port, v6 and host. Without a port, port is "".
func SplitPort(text string) (host, port string, err error) {
	if _, err := netip.ParseAddr(text); err == nil {
		return text, "", nil
	}
	if !strings.Contains(text, ":") {
		return text, "", nil
	}
	host, port, err = net.SplitHostPort(text)
	if err != nil || port == "" {
		return "", "", fmt.Errorf("%s is neither host:port nor [address]:port", tree.Quote(text))
	}
	return host, port, nil
}

// ParsePort reads the number of a port.
func ParsePort(text string) (uint16, error) {
	n, ok := tree.ParseInteger(text)
	if !ok || n < 1 || n > 65535 {
		return 0, fmt.Errorf("port %s is not in 1…65535", tree.Quote(text))
	}
	return uint16(n), nil
}

// CheckHost returns an error if the text is neither an IP address nor a host name.
func CheckHost(text string) error {
	if _, err := netip.ParseAddr(text); err == nil {
		return nil
	}
	name := strings.TrimSuffix(catalog.LowerName(text), ".")
	if err := catalog.ValidName(name); err != nil {
		return err
	}
	// 10.0.0.300 is a valid name, but probably a mistyped address.
	if last := name[strings.LastIndexByte(name, '.')+1:]; strings.Trim(last, "0123456789") == "" {
		return fmt.Errorf("%s is not an IP address", tree.Quote(text))
	}
	return nil
}

// ParsePrefix reads an address or a subnet.
func ParsePrefix(text string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
		a = a.Unmap()
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	p, err := netip.ParsePrefix(text)
	switch {
	case err != nil:
		return p, err
	case p.Addr().Is4In6():
		return netip.Prefix{}, fmt.Errorf("%v is IPv4 in IPv6 form", p)
	case p != p.Masked():
		return p, fmt.Errorf("%v has bits beyond its length", p)
	}
	return p, nil
}

// OfClient returns the address of a client as a list of the configuration has it. Link-local clients
// come with a zone, and no prefix contains such an address. Dual-stack sockets report mapped addresses.
func OfClient(client netip.Addr) netip.Addr { return client.Unmap().WithZone("") }

// Admits reports whether a list of the configuration, such as allow-http, has a client.
func Admits(list []netip.Prefix, client netip.Addr) bool {
	client = OfClient(client)
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(client) })
}
