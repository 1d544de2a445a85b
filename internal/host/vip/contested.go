package vip

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/problem"
)

// Another machine can take a virtual IP that this host holds, for example one with keepalived, or one on which somebody configured
// the address. It announces the address, or sends from it. This host hears that, asks that machine alone, and warns if it really has
// the address. It keeps its own: otherwise a single packet could end the service. It announces it again, so clients return.
//
// Another machine can also take the address of this host itself. Then the other hosts reach that machine, and call this one dead. It is
// found out in the same way, but not announced again: that is up to the kernel.

const (
	// contestSettles is how long two hosts of the cluster may have an address before one of them releases it, after a partition or
	// when a machine that stood still continues. Keepalived, too, announces an address again after 5 s, so our announcements come later.
	contestSettles = 5 * time.Second
	// contestPause is the time between contestTries questions. Without an answer, the other machine does not have the address.
	contestPause = time.Second
	contestTries = 3
	// contestInterval is the time until the next question to a machine that has it. It is longer for an IPv6 address: for each
	// answer, the kernel of this host may write a line into its log.
	contestInterval, contestIntervalIPv6 = 3 * time.Second, 30 * time.Second
)

// contest is another machine that may have a virtual IP of this host, too.
type contest struct {
	with  net.HardwareAddr
	asked int // questions since its last answer
	next  time.Time
	known bool // it has answered, and the log says so
}

// contend notes that another machine has sent something that only the holder of an address sends.
func (m *Manager) contend(h *holding, sent claim, now time.Time) {
	c, from := h.contest, sent.from
	switch {
	case c == nil:
		h.contest = &contest{with: from, next: now.Add(contestSettles)}
	case c.asked == 0, !sent.isAnswer():
		c.with = from // the address may have moved on
		return
	case !c.known && m.isNetwork(h, from):
		h.contest = nil
		return
	default:
		c.with, c.asked, c.next = from, 0, now.Add(contestInterval)
		if h.at.Addr().Is6() {
			c.next = now.Add(contestIntervalIPv6)
		}
		if c.known {
			return
		}
		c.known, h.announce = true, announcements{}
		if h == &m.own {
			m.Log.Error("another machine has the address of this host, too, so the other hosts may reach that one: give one of them another address",
				"address", h.at.Addr(), "interface", m.system.LinkName(h.at.link), "link_address", from.String(), "problem", problem.AddressConflict.Code)
			break
		}
		m.Log.Warn("another machine has a virtual IP of this host, too, so clients may reach that one: stop what holds it there, such as keepalived; this host keeps the address and has announced it again",
			"alias", h.alias, "address", h.at.Addr(), "interface", m.system.LinkName(h.at.link), "link_address", from.String(), "problem", problem.VIPConflict.Code)
		m.Harmed.Set()
	}
	m.wake.Set()
}

// leavesClients reports whether this host must not call clients away from another machine with the address: they would get no
// response here. A firewall can drop all of IPv4 and let ARP pass, so that machine does not take this one for deaf, and recalls nobody.
func (m *Manager) leavesClients(h *holding) bool {
	return h.contest != nil && h.at.Addr().Is4() && m.IsDeaf != nil && m.IsDeaf()
}

// isNetwork reports whether what has answered for a virtual IP is no machine but the network, see [question]. Some networks answer
// even to announcements.
func (m *Manager) isNetwork(h *holding, from net.HardwareAddr) bool {
	if m.Ignores != nil && h != &m.own && m.Ignores(h.alias) {
		return true
	}
	gateway := m.gateway(m.view.within(recently), h.at)
	return gateway.IsValid() && m.system.IsAt(gateway, from)
}

// settle asks the other machine, if that is due, and returns when to call it again, or zero.
func (m *Manager) settle(h *holding, now time.Time) time.Time {
	c := h.contest
	switch {
	case c == nil:
		return time.Time{}
	case now.Before(c.next):
	case c.asked == contestTries:
		if m.leavesClients(h) {
			h.announce = announcements{} // no client has got the last ones
		}
		if h.contest = nil; c.known && h == &m.own {
			m.Log.Info("the other machine does not have the address of this host any more", "address", h.at.Addr(), "link_address", c.with.String())
		} else if c.known {
			h.announce = announcements{} // neighbours may still send to that machine
			m.Log.Info("the other machine does not have the virtual IP any more", "alias", h.alias, "address", h.at.Addr(), "link_address", c.with.String())
		}
		return time.Time{}
	default:
		c.asked++
		c.next = now.Add(contestPause)
		_ = m.system.AskHolder(h.at, c.with) // an error is like no answer
	}
	return c.next
}

// contendOwn notes the same for the address of this host itself.
func (m *Manager) contendOwn(c claim, now time.Time) {
	all, _ := m.system.Addresses()
	if !slices.ContainsFunc(all, func(a address) bool { return a.Addr() == c.ip && a.link == c.link }) {
		return // another network may have the same addresses
	}
	m.own.at = address{Prefix: netip.PrefixFrom(c.ip, c.ip.BitLen()), link: c.link}
	m.contend(&m.own, c, now)
}

// Contested returns the virtual IPs of this host that another machine has, too, each with the link address of that machine. The address of
// the host itself has no alias.
func (m *Manager) Contested() (all []Contested) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for ip, h := range m.held {
		if h.contest != nil && h.contest.known {
			all = append(all, Contested{h.alias, ip, h.contest.with.String()})
		}
	}
	if c := m.own.contest; c != nil && c.known {
		all = append(all, Contested{Address: m.own.at.Addr(), LinkAddress: c.with.String()})
	}
	slices.SortFunc(all, func(a, b Contested) int { return a.Address.Compare(b.Address) })
	return all
}

// Contested is an address of this host that another machine has, too.
type Contested struct {
	Alias       string // "" for the address of the host itself
	Address     netip.Addr
	LinkAddress string // of that machine
}
