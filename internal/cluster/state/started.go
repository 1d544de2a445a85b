package state

import (
	"maps"
	"slices"
)

// Started are the units of an alias that have run on this host, and are not proved to be stopped. The
// file of the operator may no longer have them.
type Started struct {
	// Boot identifies the boot of the kernel. No unit outlasts it.
	Boot string `json:"boot"`
	// Units are in the order of their start.
	Units []string `json:"units"`
	// Fenced reports that the watchdog is armed for them.
	Fenced bool `json:"fenced,omitempty"`
}

// With returns the started units and these. A new one comes after the one that it follows in names.
func (s Started) With(names []string) []string {
	all, next := slices.Clone(s.Units), 0
	for _, name := range names {
		if i := slices.Index(all, name); i >= 0 {
			next = max(next, i+1)
			continue
		}
		all, next = slices.Insert(all, next, name), next+1
	}
	return all
}

// forgetEarlierBoots removes the units that a boot has ended.
func (d *stateData) forgetEarlierBoots() {
	maps.DeleteFunc(d.Started, func(_ string, s Started) bool { return s.Boot != BootID() })
}

// Started returns the started units of an alias.
func (s *File) Started(alias string) Started {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.Started[alias]
}

// AliasesWithUnits returns the aliases that have started units.
func (s *File) AliasesWithUnits() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.data.Started))
}

// NoteStarted adds units to those of an alias. It writes only if that is news.
func (s *File) NoteStarted(alias string, names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.data.Started[alias]
	all := was.With(names)
	if len(all) == len(was.Units) {
		return
	}
	if s.data.Started == nil {
		s.data.Started = map[string]Started{}
	}
	s.data.Started[alias] = Started{Boot: BootID(), Units: all, Fenced: was.Fenced}
	s.save()
}

// NoteFenced saves whether the watchdog is armed for the started units of an alias.
func (s *File) NoteFenced(alias string, fenced bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if started, has := s.data.Started[alias]; has && started.Fenced != fenced {
		started.Fenced = fenced
		s.data.Started[alias] = started
		s.save()
	}
}

// NoteStopped saves that all units of an alias are stopped.
func (s *File) NoteStopped(alias string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, has := s.data.Started[alias]; has {
		delete(s.data.Started, alias)
		s.save()
	}
}
