package vip

import (
	"fmt"
	"sync"
	"time"
)

// downLinks has since when each interface is without a link.
type downLinks struct {
	mu    sync.Mutex
	since map[string]time.Time
}

// Unlinked returns which of these interfaces is missing or has no link, and since when. "" means that all have one.
func (m *Manager) Unlinked(names []string) (why string, since time.Time) {
	m.down.mu.Lock()
	defer m.down.mu.Unlock()
	for _, name := range names {
		problem := m.view.present().linkProblem(name)
		if problem != "" {
			problem = m.view.within(recently).linkProblem(name) // the link may be back
		}
		if problem == "" {
			delete(m.down.since, name)
			continue
		}
		if m.down.since == nil {
			m.down.since = map[string]time.Time{}
		}
		if m.down.since[name].IsZero() {
			m.down.since[name] = time.Now()
		}
		if why == "" || m.down.since[name].Before(since) {
			why, since = problem, m.down.since[name]
		}
	}
	return why, since
}

// linkProblem returns why an interface carries no packets, "" if it does.
func (view *machineView) linkProblem(name string) string {
	switch index := view.index(name); {
	case view.err != nil: // not knowing must not keep a service down
	case index == 0:
		return fmt.Sprintf("this machine has no interface %s", name)
	case !view.hasLink(index):
		return fmt.Sprintf("the network link of %s is down", name)
	}
	return ""
}
