package web

import (
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
)

// site is the heading of a group of hosts.
type site struct {
	Name string `json:"name"`
	// Outlook has sentences about its loss, unless it is lost already.
	Outlook []string `json:"outlook,omitempty"`
}

func sitesOf(a doctor.Assessment) (all []site) {
	for _, s := range control.SitesOf(a) {
		shown := site{Name: s.Name}
		if s.Alive > 0 {
			shown.Outlook = why.IfSiteGoes(s.Without)
		}
		all = append(all, shown)
	}
	return all
}
