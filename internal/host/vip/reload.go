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
		for _, h := range m.heldBy(d.Name) {
			if broken, _ := view.problem(h.vip); broken != "" || h.at.link == 0 || isAmong(h.vip, d.VIPs) {
				continue
			}
			for _, v := range d.VIPs {
				if why, _ := view.problem(v); why != "" && !isAmong(v, m.given[d.Name]) {
					return fmt.Errorf("the new vip of %s would replace %v, which works: %s", d.Name, h.vip, why)
				}
			}
		}
	}
	return nil
}

// isAmong reports whether a list has a virtual IP with the same netmask, interface and label.
func isAmong(v config.VIP, list []config.VIP) bool {
	return slices.ContainsFunc(list, func(other config.VIP) bool { return other.String() == v.String() })
}
