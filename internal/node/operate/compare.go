package operate

import (
	"context"
	"maps"
	"slices"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/product"
	"murakumo/internal/node/duty"
	"murakumo/internal/report/doctor"
)

// This file lets the databases judge what their hosts have told. This host need not have the alias.

// compareDatabases adds the problems that only a comparison of data hosts shows, and the aliases for reads.
func compareDatabases(cluster *doctor.Cluster) {
	cluster.Needs = map[string]string{}
	facts := map[catalog.Owner]*doctor.Facts{}
	for i := range cluster.Hosts {
		facts[cluster.Hosts[i].Address] = &cluster.Hosts[i].Facts
	}
	for _, s := range cluster.Services {
		var hosts dbreport.Hosts
		for _, c := range s.Candidates {
			h := dbreport.Host{Address: c.Address, Name: c.Label(), Reserved: c.Reserved, Silent: true, Gone: c.Status == catalog.Dead || c.IsGone()}
			if c.Status == catalog.Dead {
				h.Died = c.Since
			}
			if f := facts[c.Address]; f != nil && c.IsAlive() {
				standing, told := f.Standings[s.Name]
				h.Summary, h.Examined, h.Silent = standing, f.Databases.Of(s.Name), !told
			}
			if hosts = append(hosts, h); h.Summary.Read != "" {
				cluster.Needs[h.Summary.Read] = s.Name
			}
		}
		if slices.ContainsFunc(hosts, func(h dbreport.Host) bool { return !h.Silent }) {
			cluster.Compared = append(cluster.Compared, product.Compare(s.Name, hosts)...)
		}
	}
}

// askStandings completes the facts of a host whose release raises no problems of databases.
func (c *Commands) askStandings(ctx context.Context, host catalog.Owner, f *doctor.Facts) {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	databases, _, err := duty.DatabasesRequest.Reach(ctx, c.Peers, host, call.Nothing{})
	if err != nil {
		f.Problems = append(f.Problems, problem.NoReport.With(problem.None{}))
	}
	standings := map[string]dbreport.Summary{}
	for alias, db := range databases {
		if db != nil {
			standings[alias] = db.Summary
		}
	}
	addStandings(f, standings)
}

// addStandings raises what such a host would raise with this release.
func addStandings(f *doctor.Facts, standings map[string]dbreport.Summary) {
	f.Standings = standings
	for _, alias := range slices.Sorted(maps.Keys(standings)) {
		f.Problems = append(f.Problems, product.Problems(alias, dbreport.Host{Summary: standings[alias], Examined: f.Databases.Of(alias)})...)
	}
}
