package initialize

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/config/setup"
	"murakumo/internal/host/machine"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/lib/textfile"
	"murakumo/internal/report/control"
)

// This file finds out what decides about the configuration of this host.

// inspectHost returns what decides about the configuration of this host. old is that of the running daemon, nil if
// there is none.
func (c *command) inspectHost(path string, old *config.Config, std stdio) (h setup.Host, err error) {
	h = setup.Host{Config: path, Force: c.Force, Join: c.Join, Flags: slices.Clone(c.settings), DNS: c.DNS || servesDNS(path, old)}
	if h.Address, err = c.ownAddress(h.Join, old, std); err != nil {
		return h, err
	}
	if h.Parts, err = readParts(path); err != nil {
		return h, err
	}
	if h.Service, err = c.service(nil); err != nil {
		return h, err
	}
	inspectDNS(&h, old)
	h.PageFree = pageIsFree(old)
	if old == nil {
		return h, nil
	}
	h.Join = cmp.Or(h.Join, strings.Join(old.InitialNodes, ", "))
	h.Domain = old.Domain
	for _, r := range old.DNS.Resolvers {
		if a := r.Addr.Addr(); r.Suffix == "" && !slices.Contains(h.Upstreams, a) {
			h.Upstreams = append(h.Upstreams, a)
		}
	}
	return h, nil
}

// servesDNS reports whether the host has had DNS so far. Clients may depend on that, so --force keeps it.
func servesDNS(path string, old *config.Config) bool {
	if old == nil {
		old, _ = config.Load(path, config.Options{AcceptMisread: true})
	}
	return old != nil && old.Port != 0
}

// howToServeDNS returns the advice for a host that is set up without DNS. Only the operator knows
// whether port 53 is free: a standby may need it for a DNS server that does not run now.
func howToServeDNS(path string) string {
	return "to serve DNS, set port in " + path + " and restart the daemon, or let murakumo init --force --dns write that file again"
}

// readParts returns the other files of a configuration.
func readParts(path string) (all []setup.File, err error) {
	parts, err := config.Parts(path)
	if err != nil {
		return nil, err
	}
	for _, part := range parts {
		text, _, err := textfile.Read(part, config.MaxSize)
		if err != nil {
			return nil, err
		}
		all = append(all, setup.File{Path: part, Text: string(text), Mode: 0o600})
	}
	return all, nil
}

// running returns the configuration of the daemon, nil if none runs. If init runs again, this host looks as the daemon
// left it, and the file may have mistakes or be gone.
func running(ctx context.Context, path string) *config.Config {
	socket := config.DefaultSocket()
	if file, err := config.Load(path, config.Options{AcceptMisread: true}); err == nil {
		socket = file.Socket
	} else if path != config.DefaultPath {
		return nil // the default socket may be that of another daemon
	}
	text, err := control.NewClient(socket).Configuration(ctx)
	if err != nil {
		return nil
	}
	cfg, _ := config.Parse("running configuration", text, config.Options{AcceptMisread: true})
	return cfg
}

// ownAddress returns the address by which this host reaches the cluster, or other networks.
func (c *command) ownAddress(join string, old *config.Config, std stdio) (netip.Addr, error) {
	if host, given := c.setting("host"); given {
		text, _, _ := strings.Cut(host, ",")
		a, err := netip.ParseAddr(strings.TrimSpace(text))
		if err != nil {
			return a, fmt.Errorf("--host: expected an address, found %q", text)
		}
		return a, nil
	}
	if old != nil && len(old.Host.Addrs) > 0 {
		return old.Host.Addrs[0], nil
	}
	if a := beside(c.VIP, machine.OwnNetworks()); join == "" && a.IsValid() {
		return a, nil
	}
	first, _, _ := strings.Cut(join, ",")
	if host, _, err := net.SplitHostPort(first); err == nil {
		first = host
	}
	if first == "" {
		first = "192.0.2.1" // for documentation only, so it is behind the default route
	}
	// This sends no packet. The kernel chooses the address.
	if conn, err := net.Dial("udp", net.JoinHostPort(strings.TrimSpace(first), "9")); err == nil {
		defer conn.Close()
		if a := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(); a.IsGlobalUnicast() {
			return a, nil
		}
	}
	found := machine.OwnAddresses()
	list := strings.Trim(fmt.Sprint(found), "[]")
	switch {
	case len(found) == 0:
		return netip.Addr{}, errors.New("this host has no address that others could reach: connect it to the network, or use --host ADDRESS")
	case len(found) == 1:
		return found[0], nil
	case !terminal.Is(std.in):
		return netip.Addr{}, fmt.Errorf("choose the address by which other hosts reach this one with --host: %s", list)
	}
	fmt.Fprintf(std.out, "address by which other hosts reach this one (%s): ", list)
	text, err := terminal.ReadLine(std.in, false)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("read the address: %w", err)
	}
	if a, err := netip.ParseAddr(text); err == nil && slices.Contains(found, a) {
		return a, nil
	}
	return netip.Addr{}, fmt.Errorf("expected one of %s, found %q", list, text)
}

// beside returns the address of this host in the subnet of a virtual IP, invalid if there is none. The other hosts have one there, too. The
// address behind the default route can be the same on all of them, as with virtual machines behind NAT.
func beside(vip string, own []netip.Prefix) netip.Addr {
	text, _, _ := strings.Cut(strings.TrimSpace(vip), "/")
	a, err := netip.ParseAddr(text)
	i := slices.IndexFunc(own, func(p netip.Prefix) bool { return err == nil && p.Addr() != a && p.Masked().Contains(a) })
	if i < 0 {
		return netip.Addr{}
	}
	return own[i].Addr()
}

// inspectDNS finds out whether this host has another DNS server. The running daemon, if there is one, has
// the port that was free.
func inspectDNS(h *setup.Host, old *config.Config) {
	if old != nil && old.DNS.Port == 0 { // it serves no DNS, so it has no port
		old = nil
	}
	free := func(addr string) bool {
		udp, err := net.ListenPacket("udp", net.JoinHostPort(addr, "53"))
		if err != nil {
			return errors.Is(err, fs.ErrPermission)
		}
		defer udp.Close()
		tcp, err := net.Listen("tcp", net.JoinHostPort(addr, "53"))
		if err != nil {
			return false
		}
		tcp.Close()
		return true
	}
	switch {
	case old != nil && old.DNS.Port != 53:
		h.Port53 = setup.Taken
	case old != nil && !old.DNS.Bind[0].IsUnspecified():
		h.Port53 = setup.FreeOnAddress
	case old != nil, free("0.0.0.0"):
	case free(h.Address.String()):
		h.Port53 = setup.FreeOnAddress
	default:
		h.Port53 = setup.Taken
	}
	conf, err := os.ReadFile("/etc/resolv.conf")
	if err != nil {
		return
	}
	h.Upstreams = nameservers(conf)
	switch {
	case slices.Contains(h.Upstreams, netip.MustParseAddr("127.0.0.53")):
		h.Resolver = setup.Resolved
		if conf, err = os.ReadFile("/run/systemd/resolve/resolv.conf"); err == nil {
			h.Upstreams = nameservers(conf)
		}
	case exec.Command("systemctl", "--quiet", "is-active", "dnsmasq").Run() == nil:
		h.Resolver = setup.Dnsmasq
	}
}

// pageIsFree reports whether the daemon can serve its page. The running one, if there is one, has the port already.
func pageIsFree(old *config.Config) bool {
	at := net.JoinHostPort("127.0.0.1", setup.PagePort)
	if old != nil && old.HTTP.String() == at {
		return true
	}
	l, err := net.Listen("tcp", at)
	if err != nil {
		return false
	}
	l.Close()
	return true
}

// nameservers returns the servers of a resolv.conf.
func nameservers(text []byte) []netip.Addr {
	var all []netip.Addr
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) > 1 && words[0] == "nameserver" {
			if a, err := netip.ParseAddr(words[1]); err == nil && a.Zone() == "" {
				all = append(all, a)
			}
		}
	}
	return all
}
