package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/test/e2e/wan"
)

// This file has routed sites: each has a switch and a subnet of its own, see package wan. A host or a client is in the site of its address.

// labSite is one site of a lab.
type labSite struct {
	*wan.Site
	name     string
	lab      *lab
	routerOn func() // ends the cut of powerOff
}

// place says in which site server-01 and each following host will be. The first name has 10.0.0.0/24, the next new one
// 10.1.0.0/24, and so on. Call it before the first host is added.
func (l *lab) place(t *testing.T, sites ...string) {
	t.Helper()
	l.placed = sites
	network := new(wan.Network)
	for _, name := range sites {
		if l.site(name) != nil {
			continue
		}
		ns := l.bridge
		if len(l.sites) > 0 {
			ns = l.namespace(t, "lan-"+name)
			run(t, "ip", "-n", ns, "link", "add", "br0", "up", "type", "bridge")
		}
		l.sites = append(l.sites, &labSite{Site: network.Add(t, ns), name: name, lab: l})
	}
}

// site returns a site by its name, or nil.
func (l *lab) site(name string) *labSite {
	for _, s := range l.sites {
		if s.name == name {
			return s
		}
	}
	return nil
}

// siteAt returns the site of an address, nil in a lab without sites.
func (l *lab) siteAt(addr string) *labSite {
	for _, s := range l.sites {
		if strings.HasPrefix(addr, strings.TrimSuffix(s.Addr(0), "0")) {
			return s
		}
	}
	return nil
}

// switchAt returns the namespace of the bridge for an address.
func (l *lab) switchAt(addr string) string {
	if s := l.siteAt(addr); s != nil {
		return s.Namespace
	}
	return l.bridge
}

// addrOf returns the address of the host with a number: 10.0.0.11 for server-01, 10.1.0.13 for a server-03 in the second site.
func (l *lab) addrOf(number int) string {
	if l.placed == nil {
		return fmt.Sprintf("10.0.0.1%d", number)
	}
	return l.site(l.placed[number-1]).Addr(10 + number)
}

// siteKey returns the line of the file for the site of an address, "" in a lab without sites.
func (l *lab) siteKey(addr string) string {
	if s := l.siteAt(addr); s != nil {
		return "site: " + s.name + "\n"
	}
	return ""
}

// vipBeside returns the virtual IP in the subnet of an address.
func vipBeside(addr string) string { return addr[:strings.LastIndex(addr, ".")] + ".100" }

// isVIP reports whether an address is the virtual IP of its subnet.
func isVIP(addr string) bool { return addr == vipBeside(addr) }

// hosts returns the hosts of the site.
func (s *labSite) hosts() []*host {
	return slices.DeleteFunc(slices.Clone(s.lab.hosts), func(h *host) bool { return s.lab.siteAt(h.addr) != s })
}

// powerOff ends all processes of the hosts of a site at once, and its router. No packet tells of that.
func (s *labSite) powerOff(t *testing.T) {
	t.Helper()
	s.routerOn = s.Cut()
	suspend(s.hosts())
	for _, h := range s.hosts() {
		s.lab.unplug(t, h)
		for pids := pidsIn(h.ns); len(pids) > 0; pids = pidsIn(h.ns) {
			kill(pids, syscall.SIGKILL)
			time.Sleep(poll)
		}
		run(t, "ip", "-n", h.ns, "addr", "flush", "dev", "eth0", "to", vipBeside(h.addr))
	}
}

// powerOn starts the router and the daemons of a site, and no service. A cut of its link stays.
func (s *labSite) powerOn(t *testing.T) {
	t.Helper()
	s.routerOn()
	for _, h := range s.hosts() {
		s.lab.plugAgain(t, h)
		h.startDaemon(t)
	}
}

// powerOffSite is powerOff for a site with databases. Lossy disks drop what was not synced.
func (d *databases) powerOffSite(t *testing.T, name string) {
	t.Helper()
	s := d.site(name)
	s.routerOn = s.Cut()
	d.powerOffTogether(t, s.hosts())
}

// bootSite ends powerOffSite. A cut of the link stays.
func (d *databases) bootSite(t *testing.T, name string) {
	t.Helper()
	s := d.site(name)
	s.routerOn()
	for _, h := range s.hosts() {
		d.boot(t, h)
	}
}
