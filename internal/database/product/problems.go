package product

import (
	"slices"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
)

// Compare returns the problems that only a comparison of the hosts of a database shows.
func Compare(alias string, hosts dbreport.Hosts) []problem.Problem {
	hosts = slices.Clone(hosts)
	for i := range hosts {
		hosts[i].Overwrites = Of(hosts[i].Summary.Kind).Overwrites
	}
	all := dbreport.Compare(alias, hosts)
	for _, p := range All {
		runsProduct := func(h dbreport.Host) bool { return h.Summary.Kind == p.Key }
		if p.Compare != nil && slices.ContainsFunc(hosts, runsProduct) {
			all = append(all, p.Compare(alias, hosts)...)
		}
	}
	return all
}
