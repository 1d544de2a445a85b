package static

import (
	"maps"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/shell"
)

// This file adds services to the lost names. Their source is the table, so each host notices them.

const (
	// maxServices bounds the memory for lost services, and the cost of a change of them.
	maxServices = 1000
	// maxMissedServices is how many of them are problems at one time, so other problems stay visible.
	maxMissedServices = 10
	// moveTime is how long a service may be without a host while reloads move it to another one.
	moveTime = 5 * time.Second
)

// NoteTable remembers the services that their last host has given up, and forgets those that are back.
// Only one goroutine may call it. It waits for no file, and its cost does not grow with the table.
func (s *Files) NoteTable(before, after *catalog.View) {
	var earlier map[string]lostName
	if lost := s.services.Load(); lost != nil {
		earlier = lost.names
	}
	var all []*watchedLoss
	anyIsBack := false
	for was, is := range after.DiffNames(before) {
		if _, isLost := earlier[is.Name()]; isLost {
			anyIsBack = true
		} else if is == nil && isGivenUp(was, after) {
			all = append(all, &watchedLoss{Loss: Loss{Names: []string{was.Name()}}, at: time.Now()})
		}
	}
	if all == nil && !anyIsBack {
		return
	}
	for name, n := range earlier {
		if after.Name(name) == nil && time.Since(n.loss.at) < rememberFor {
			all = append(all, n.loss)
		}
	}
	s.services.Store(lostServices(all))
}

// isGivenUp reports whether a name that has left the table was a service of a host that is still a member.
func isGivenUp(was *catalog.Name, table *catalog.View) bool {
	byMember := func(e catalog.Entry) bool {
		if e.Static || e.Priority == catalog.Origin {
			return false
		}
		m, _ := table.Member(e.Owner)
		return m.Set != nil && m.Status != catalog.Removed
	}
	return slices.ContainsFunc(was.Entries(), byMember) || slices.ContainsFunc(was.Hidden(), byMember)
}

// lostServices returns the losses for which there is room, or nil. Those that clients miss go first, then the latest.
func lostServices(all []*watchedLoss) *lostNames {
	if len(all) == 0 {
		return nil
	}
	if len(all) > maxServices {
		var missed, others []*watchedLoss
		for _, l := range all {
			if l.isMissed() {
				missed = append(missed, l)
			} else {
				others = append(others, l)
			}
		}
		slices.SortFunc(others, func(a, b *watchedLoss) int { return b.at.Compare(a.at) })
		all = append(missed, others...)[:maxServices]
	}
	lost := &lostNames{names: make(map[string]lostName, len(all))}
	for _, l := range all {
		lost.names[l.Names[0]] = lostName{loss: l}
	}
	return lost
}

// MissedServices returns the lost services for which clients ask in vain, by name.
func (s *Files) MissedServices(isAnswered func(name string) bool) (all []problem.Problem) {
	lost, cfg := s.services.Load(), s.inUse.Load()
	if lost == nil {
		return nil
	}
	missed := map[string]*watchedLoss{}
	for name, n := range lost.names {
		if n.loss.isMissed() && time.Since(n.loss.at) >= moveTime && cfg.Names.Match(name) {
			missed[name] = n.loss
		}
	}
	if len(missed) == 0 {
		return nil
	}
	for _, alias := range cfg.Published() {
		delete(missed, alias.Name) // problem.Deleted has it
	}
	for _, name := range slices.Sorted(maps.Keys(missed)) {
		if len(all) < maxMissedServices && !isAnswered(name) {
			all = append(all, problem.ServiceLost.With(problem.LostService{Service: shell.Word(name), Since: missed[name].missedSince()}))
		}
	}
	return all
}
