package duty

import (
	"sync"
	"time"

	"murakumo/internal/core/catalog"
)

// This file keeps why this host goes last among the candidates of an alias; see [catalog.Demotion].

// demotion has the reasons of one alias.
type demotion struct {
	mu      sync.Mutex // guards what follows
	reasons catalog.Demotion
	// waived do not count until waivedUntil, because an operator moves the service here.
	waived      catalog.Demotion
	waivedUntil time.Time
}

// inForce returns the reasons that count now.
func (m *demotion) inForce() catalog.Demotion {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Now().Before(m.waivedUntil) {
		return m.reasons &^ m.waived
	}
	return m.reasons
}

// set begins or ends a reason, and reports whether that is a change.
func (m *demotion) set(reason catalog.Demotion, holds bool) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.reasons
	if m.reasons &^= reason; holds {
		m.reasons |= reason
	}
	return m.reasons != before
}

// Demote begins or ends a reason for which this host goes last. A reload keeps it, and a restart forgets it.
func (d *Duties) Demote(alias string, reason catalog.Demotion, holds bool) {
	if x := d.single.Get(alias); x != nil && x.demotion.set(reason, holds) {
		x.driver.Wake()
	}
}

// WaiveDemotion lets some reasons not count for a time; 0 ends that.
func (d *Duties) WaiveDemotion(alias string, reasons catalog.Demotion, lasts time.Duration) {
	x := d.single.Get(alias)
	if x == nil {
		return
	}
	x.demotion.mu.Lock()
	x.demotion.waived, x.demotion.waivedUntil = reasons, time.Now().Add(lasts)
	x.demotion.mu.Unlock()
	x.driver.Wake()
	time.AfterFunc(lasts, x.driver.Wake)
}
