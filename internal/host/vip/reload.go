package vip

import (
	"fmt"
	"slices"

	"murakumo/internal/config"
)

// CheckChange returns an error if other duties would replace a virtual IP that serves clients here with one that cannot.
// A mistake in a file reaches all hosts, so no standby can be expected to serve instead.
func (m *Manager) CheckChange(next []config.Duty) error {
	view := m.view.within(0) // the interface may just have been made
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range next {
		for _, h := range m.replacedBy(d) {
			if broken, _ := view.problem(h.vip); broken != "" || h.at.link == 0 {
				continue
			}
			for _, v := range d.VIPs {
				isSpare := !sameFamily(v, h.vip) && view.isOfMissingFamily(v, d.VIPs)
				if why, _ := view.problem(v); why != "" && !isSpare && !isAmong(v, m.given[h.alias]) {
					return fmt.Errorf("the new vip of %s would replace %v, which works: %s; correct the vip, or bring its interface up first", d.Name, h.vip, why)
				}
			}
		}
	}
	return nil
}

// replacedBy returns the held addresses that a duty no longer has as they are. It may have had another name.
func (m *Manager) replacedBy(d config.Duty) []*holding {
	all := m.heldBy(d.Name)
	for _, v := range d.VIPs {
		if h := m.held[v.Prefix.Addr()]; h != nil && h.alias != d.Name {
			all = append(all, h)
		}
	}
	return slices.DeleteFunc(all, func(h *holding) bool { return isAmong(h.vip, d.VIPs) })
}

// isAmong reports whether a list has a virtual IP with the same netmask, interface and label. Its options do not count:
// they are not worth the connections of its clients.
func isAmong(v config.VIP, list []config.VIP) bool {
	return slices.ContainsFunc(list, func(other config.VIP) bool {
		return other.Prefix == v.Prefix && other.Interface == v.Interface && other.Label == v.Label
	})
}
