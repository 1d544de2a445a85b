// Package registry finds the parts of the daemon by name, while reloads add and remove them.
package registry

import (
	"maps"
	"sync"
)

// Map has one value for each name. Several goroutines can use it. The zero value is empty.
type Map[V any] struct {
	mu  sync.Mutex // guards all
	all map[string]V
}

// Add adds the value of a name, or replaces it.
func (m *Map[V]) Add(name string, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.all == nil {
		m.all = map[string]V{}
	}
	m.all[name] = value
}

// Remove removes the value of a name, if there is one.
func (m *Map[V]) Remove(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.all, name)
}

// Get returns the value of a name, or the zero value.
func (m *Map[V]) Get(name string) V {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all[name]
}

// List returns a copy of the present values by name.
func (m *Map[V]) List() map[string]V {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.all)
}
