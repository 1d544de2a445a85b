package hindrance

import (
	"cmp"
	"net/netip"
	"slices"

	"murakumo/internal/core/problem"
)

// Seen has the hindrances that a look at the problems of a host has found, by alias. Those of all
// services have the alias "".
type Seen map[string][]problem.Problem

// Select returns the hindrances among the problems of a host. It leaves out what the failover finds
// itself: such a copy could outlast its fault, and delay a takeover.
func Select(problems []problem.Problem, host netip.Addr) Seen {
	seen := Seen{}
	for _, p := range problems {
		if p.Firsthand || cmp.Or(p.Host, host) != host {
			continue
		}
		for _, alias := range hinderedBy(p) {
			seen[alias] = append(seen[alias], p)
		}
	}
	return seen
}

// hinderedBy returns the aliases of which a problem is a hindrance.
func hinderedBy(p problem.Problem) []string {
	switch {
	case p.Effect != problem.Doubts && p.Effect != problem.Stops:
		return p.Fails
	case p.Only != nil:
		return p.Only
	}
	return []string{p.Alias}
}

// Of returns the hindrances of one service.
func (s Seen) Of(alias string) []problem.Problem { return slices.Concat(s[""], s[alias]) }

// Differs reports whether two looks have found other hindrances of a service.
func (s Seen) Differs(other Seen, alias string) bool {
	return !slices.EqualFunc(s.Of(alias), other.Of(alias), func(a, b problem.Problem) bool {
		return a.Code == b.Code && a.Effect == b.Effect
	})
}
