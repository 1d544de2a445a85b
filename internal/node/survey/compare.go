package survey

import (
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/product"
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
			h := dbreport.Host{Address: c.Address, Name: c.Label(), Silent: true, Gone: c.Status == catalog.Dead || c.IsGone()}
			h.Reserved, h.Remote = c.Reserved && !c.Remote, c.Remote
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
