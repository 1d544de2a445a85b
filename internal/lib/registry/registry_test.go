package registry

import (
	"maps"
	"testing"
)

// A reload can remove an alias while another goroutine goes through the list.
func TestListOutlastsRemove(t *testing.T) {
	var m Map[int]
	m.Remove("db")
	m.Add("db", 1)
	m.Add("web", 2)
	list := m.List()
	m.Remove("db")
	if want := map[string]int{"db": 1, "web": 2}; !maps.Equal(list, want) {
		t.Errorf("the list is %v, want %v", list, want)
	}
	if db, web := m.Get("db"), m.Get("web"); db != 0 || web != 2 {
		t.Errorf("db has %d and web has %d, want 0 and 2", db, web)
	}
}
