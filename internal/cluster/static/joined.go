package static

import (
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// This file notices the static addresses that DNS returns among those of a service. The checks of its hosts do not
// cover them. That can be intended, for a machine without a daemon, so DNS keeps them.

// joined is the result of [Files.Joined] for one table. A hosts file can be long, and tables change seldom.
type joined struct {
	serial   uint64
	names    *Names
	problems []problem.Problem
}

// Joined returns a problem for each service to which this host adds an address without a check. It does not wait for a file.
func (s *Files) Joined(table *catalog.View) []problem.Problem {
	names, last := s.present.Load(), s.joined.Load()
	if last == nil || last.serial != table.Serial() || last.names != names {
		last = &joined{serial: table.Serial(), names: names}
		told := map[string]bool{}
		for n := range names.All() {
			if !told[n.Name] && joinsUnchecked(table, n.Key) {
				told[n.Name] = true
				source := n.Source()
				if source == ownLines {
					source = ownLinesInWords
				}
				last.problems = append(last.problems, problem.StaticJoins.With(problem.JoinedName{Alias: n.Name, Source: source, Static: n.Addr}))
			}
		}
		s.joined.Store(last)
	}
	return slices.Clone(last.problems)
}

// joinsUnchecked reports whether DNS returns a static address of this host among those of a service, and no host checks it.
func joinsUnchecked(table *catalog.View, k catalog.Key) bool {
	name := table.Name(k.Name)
	isOfService := func(e catalog.Entry) bool { // a backup is meant to stand in for the static address
		return !e.Static && e.Priority != catalog.Origin && e.Priority != catalog.Backup
	}
	isStatic := func(e catalog.Entry) bool { return e.Static && e.Addr == k.Addr }
	return slices.ContainsFunc(name.Answers(), isOfService) &&
		slices.ContainsFunc(name.Of(table.Self()), isStatic) &&
		slices.ContainsFunc(name.Answers(), func(e catalog.Entry) bool { return isStatic(e) && e.Active }) &&
		!slices.ContainsFunc(name.Entries(), func(e catalog.Entry) bool { return isStatic(e) && e.Checked })
}
