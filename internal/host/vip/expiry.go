package vip

import "time"

// If the daemon stands still for the lifetime of its addresses, the kernel removes them, and another
// node may take them. The manager cannot know that, so it never adds them again by itself.

// noteStandstill marks all addresses as expired if they were not refreshed in time, and reports whether it did.
func (m *Manager) noteStandstill(now time.Time) bool {
	if len(m.held) == 0 || now.Sub(m.refreshed) < lifetime {
		return false
	}
	m.Log.Warn("the daemon stood still until its virtual IPs expired; adding them again unless another node has taken over")
	m.refreshed = now
	for _, h := range m.held {
		m.noteReleased(h.at)
		h.at, m.expired[h.alias] = address{}, now
	}
	for alias := range m.expired {
		m.tell(alias)
	}
	return true
}

// Expired returns when the manager noticed that the virtual IPs of an alias have expired, zero if they have not.
// They stay away until Restore or Release.
func (m *Manager) Expired(alias string) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.expired[alias]
}

// Restore makes Run add the expired virtual IPs of an alias again. expired is what Expired returned before the
// caller decided. After another standstill, that decision no longer counts.
func (m *Manager) Restore(alias string, expired time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.expired[alias].Equal(expired) {
		delete(m.expired, alias)
		m.wake.Set()
	}
}
