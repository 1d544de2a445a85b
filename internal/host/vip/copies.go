package vip

import (
	"net/netip"
	"os"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
)

// Direct server return needs a copy of the virtual IP on each backend, usually on lo. By default, Linux answers ARP for
// it on all interfaces, and so takes clients from the active host. It announces nothing, so that host does not notice.
// arp_ignore ends that, except for a copy on the interface that gets the request.

// answeredCopies returns a problem for each such copy of a virtual IP with which another host is active.
func (m *Manager) answeredCopies() (all []problem.Problem) {
	if m.Virtual == nil || m.Elsewhere == nil {
		return nil
	}
	view := m.view.present()
	for _, held := range view.own {
		ip := held.Addr()
		if !ip.Is4() || ip.IsLoopback() || !view.virtual.get(ip, m.Virtual) || m.isStaying(ip) {
			continue
		}
		answersThere := func(a address) bool {
			isItsNetwork := a.Addr() != ip && a.Contains(ip) && view.hasLink(a.link)
			return isItsNetwork && (a.link == held.link || m.system.AnswersForAll(view.linkName(a.link)))
		}
		if served := m.Elsewhere(ip); served.Host.IsValid() && slices.ContainsFunc(view.own, answersThere) {
			all = append(all, problem.VIPAnswered.With(problem.AddressCopy{Alias: served.Alias, Address: ip, Link: view.linkName(held.link)}))
		}
	}
	return all
}

// isStaying reports whether an address has the problem vip-stays.
func (m *Manager) isStaying(ip netip.Addr) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stay[ip]
}

// AnswersForAll reports whether an interface is known to answer ARP for the addresses of the other ones.
func (*kernel) AnswersForAll(link string) bool {
	isOff := func(of string) bool {
		value, _ := os.ReadFile("/proc/sys/net/ipv4/conf/" + of + "/arp_ignore")
		return strings.TrimSpace(string(value)) == "0"
	}
	return isOff("all") && isOff(link)
}
