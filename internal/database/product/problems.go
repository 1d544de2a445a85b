package product

import (
	"slices"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// Problems returns what a host sees itself: the problems of all databases, and those of its product.
func Problems(alias string, h database.Host) []problem.Problem {
	p := Of(h.Summary.Kind)
	h.Overwrites = p.Overwrites
	all := database.Problems(alias, h)
	if p.Review != nil {
		all = append(all, p.Review(alias, h)...)
	}
	return all
}

// Compare returns what only a comparison of the hosts of a database shows.
func Compare(alias string, hosts database.Hosts) []problem.Problem {
	hosts = slices.Clone(hosts)
	for i := range hosts {
		hosts[i].Overwrites = Of(hosts[i].Summary.Kind).Overwrites
	}
	all := database.Compare(alias, hosts)
	for _, p := range All {
		if p.Compare != nil && slices.ContainsFunc(hosts, func(h database.Host) bool { return h.Summary.Kind == p.Key }) {
			all = append(all, p.Compare(alias, hosts)...)
		}
	}
	return all
}
