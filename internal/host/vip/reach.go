package vip

import (
	"fmt"
	"net"
	"slices"
	"time"

	"murakumo/internal/config"
)

// Unreachable returns why clients cannot reach one of the virtual IPs on this machine, and since when: it has no interface,
// or that has no link. "" means that they can. A machine without IPv6 serves clients by IPv4, and the reverse.
func (m *Manager) Unreachable(vips []config.VIP) (why string, since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range vips {
		view := m.view.present()
		if why, _ = view.problem(v); why != "" {
			view = m.view.within(recently) // the link may be back
			why, _ = view.problem(v)
		}
		if why == "" || view.isOfMissingFamily(v, vips) {
			delete(m.lost, v)
			continue
		}
		if m.lost[v].IsZero() {
			m.lost[v] = time.Now()
			m.wake.Set() // to listen to the neighbours
		}
		return why, m.lost[v]
	}
	return "", time.Time{}
}

// LackingFamily returns why this machine could add only the virtual IPs of IPv4, or only those of IPv6; "": that is not so.
func (m *Manager) LackingFamily(vips []config.VIP) string {
	if !slices.ContainsFunc(vips, func(v config.VIP) bool { return !sameFamily(v, vips[0]) }) {
		return ""
	}
	view := m.view.present()
	for _, v := range vips {
		if view.isOfMissingFamily(v, vips) {
			why, _ := view.problem(v)
			return why
		}
	}
	return ""
}

// isOfMissingFamily reports whether this machine has no place for any virtual IP of this family, and one that works for the other family.
func (view *machineView) isOfMissingFamily(v config.VIP, of []config.VIP) bool {
	others := false
	for _, o := range of {
		why, hasPlace := view.problem(o)
		if sameFamily(o, v) && hasPlace {
			return false
		}
		others = others || !sameFamily(o, v) && why == ""
	}
	return others
}

func sameFamily(a, b config.VIP) bool { return a.Prefix.Addr().Is4() == b.Prefix.Addr().Is4() }

// problem returns why clients do not reach a virtual IP on this machine, "" if they do, and whether there is an interface for it.
func (view *machineView) problem(v config.VIP) (why string, hasPlace bool) {
	if v.Prefix.Addr().IsLoopback() || view.err != nil { // not knowing must not keep a service down
		return "", true
	}
	at, link, ok := view.place(v)
	if !ok || v.Interface != "" && link == 0 {
		why = fmt.Sprintf("this machine has no interface for %v", v)
		for _, a := range view.own {
			if !ok && v.Prefix.Contains(a.Addr()) && a.Bits() > v.Prefix.Bits() {
				return fmt.Sprintf("%s: the netmask of %v on %s is /%d", why, a.Addr(), view.linkName(a.link), a.Bits()), false
			}
		}
		if v.Interface == "" {
			why += ": none has an address in its network. Unless that was lost, " + v.PlacementHint()
		}
		return why, false
	}
	if !view.hasLink(at.link) {
		return fmt.Sprintf("the network link of %s is down", view.linkName(at.link)), true
	}
	return "", true
}

// LinkUp reports whether clients may reach this machine: the interface of a virtual IP has a link. Without virtual
// IPs, any link counts but loopback. The other hosts may be behind another link, such as a cable between two
// hosts, which is down when one of them has no power. It does not wait for other methods.
func (m *Manager) LinkUp(duties []config.Duty) bool {
	view := m.view.within(recently)
	var list *config.Duty // stands for the configuration, which never changes
	if len(duties) > 0 {
		list = &duties[0]
	}
	return view.err != nil || view.up.get(list, func(*config.Duty) bool { return view.linkUp(duties) }) // not knowing must not keep a service down
}

func (view *machineView) linkUp(duties []config.Duty) bool {
	placed := false
	for _, d := range duties {
		for _, v := range d.VIPs {
			at, link, ok := view.place(v)
			if v.Interface == "" {
				if link = at.link; !ok || v.InCloud && link == loopback {
					continue
				}
			}
			if placed = true; view.hasLink(link) {
				return true
			}
		}
	}
	if placed {
		return false
	}
	links, err := net.Interfaces() // slow on a host with hundreds of them
	return err != nil || slices.ContainsFunc(links, func(i net.Interface) bool {
		return i.Flags&net.FlagRunning != 0 && i.Flags&net.FlagLoopback == 0
	})
}
