package control

import (
	"cmp"
	"slices"

	"murakumo/internal/report/doctor"
)

// SiteStatus is a zone or a data centre.
type SiteStatus struct {
	Name string `json:"name"`
	// Level is that of its worst host.
	Level doctor.Level `json:"level"`
	// Alive of its Hosts run their daemon.
	Hosts int `json:"hosts"`
	Alive int `json:"alive"`
	// Without is what becomes of the services if it goes; see [doctor.Assessment.WithoutSite].
	Without []doctor.Outlook `json:"without"`
}

// SitesOf returns the sites of a cluster, first those that need help; nil: no host has a site.
func SitesOf(a doctor.Assessment) (all []SiteStatus) {
	for _, name := range a.Sites() {
		hosts := a.HostsIn(name)
		site := SiteStatus{Name: name, Hosts: len(hosts), Without: a.WithoutSite(name)}
		site.Level = a.Level(func(f doctor.Finding) bool { return slices.ContainsFunc(hosts, f.IsOn) })
		for _, h := range hosts {
			if a.Member(h).IsAlive() {
				site.Alive++
			}
		}
		all = append(all, site)
	}
	slices.SortStableFunc(all, func(a, b SiteStatus) int { return b.Level.Compare(a.Level) })
	return all
}

// groupHosts puts the hosts into the order of the sites. Those without a site come last.
func (s *Status) groupHosts() {
	place := map[string]int{"": len(s.Sites)}
	for i, site := range s.Sites {
		place[site.Name] = i
	}
	slices.SortStableFunc(s.Hosts, func(a, b HostStatus) int { return cmp.Compare(place[a.Site], place[b.Site]) })
}
