package cli

import (
	"fmt"
	"slices"

	"murakumo/internal/report/control"
)

// sites returns the table of the sites. It has no rows if no host has one.
func sites(all []control.SiteStatus) sheet {
	t := sheet{titles: []string{"SITE", "STATE", "WOULD FAIL WITHOUT IT"}}
	for _, s := range all {
		var failing []string
		for _, o := range s.Without {
			if !o.Survives {
				failing = append(failing, o.Service+" ("+o.Brief+")")
			}
		}
		t.rows = append(t.rows, row{s.Level, []string{s.Name, fmt.Sprintf("%d of %d alive", s.Alive, s.Hosts), some(failing)}})
	}
	return t
}

// withSites adds a column to the table of the hosts, if any of them has a site.
func withSites(t sheet, hosts []control.HostStatus) sheet {
	if !slices.ContainsFunc(hosts, func(h control.HostStatus) bool { return h.Site != "" }) {
		return t
	}
	const column = 2 // after the name and the state
	t.titles = slices.Insert(t.titles, column, "SITE")
	for i, h := range hosts {
		t.rows[i].cells = slices.Insert(t.rows[i].cells, column, h.Site)
	}
	return t
}
