package why

import (
	"fmt"
	"slices"
	"strings"

	"murakumo/internal/report/doctor"
)

// FindSite returns the site with a name, and whether there is one.
func FindSite(a doctor.Assessment, name string) (Subject, bool) {
	return Subject{Kind: OfSite, Name: name, Hosts: a.HostsIn(name)}, slices.Contains(a.Sites(), name)
}

// hasSiteFinding reports whether a finding is about a site, or about one of its hosts.
func (s Subject) hasSiteFinding(f doctor.Finding) bool {
	return f.Arguments["site"] == s.Name || slices.ContainsFunc(s.Hosts, f.IsOn)
}

// aboutSite returns the hosts of a site, and what becomes of the services if it goes.
func aboutSite(s Subject, a doctor.Assessment) []string {
	var states []string
	names, isAlive := map[string][]string{}, false
	for _, address := range s.Hosts {
		h := a.Member(address)
		if names[h.Word()] == nil {
			states = append(states, h.Word())
		}
		names[h.Word()] = append(names[h.Word()], h.Label())
		isAlive = isAlive || h.IsAlive()
	}
	for i, state := range states {
		states[i] = brief(names[state]) + " " + state
	}
	hosts := fmt.Sprintf("The site %s has %s: %s.", s.Name, count(len(s.Hosts), "host"), strings.Join(states, "; "))
	if !isAlive {
		return []string{hosts}
	}
	return append([]string{hosts}, IfSiteGoes(a.WithoutSite(s.Name))...)
}

// IfSiteGoes puts the result of [doctor.Assessment.WithoutSite] into sentences.
func IfSiteGoes(all []doctor.Outlook) (sentences []string) {
	if len(all) == 0 {
		return []string{"If it were lost now, no service would need a failover."}
	}
	if failing := selected(all, func(o doctor.Outlook) bool { return !o.Survives }); len(failing) > 0 {
		sentences = append(sentences, "The cluster needs it: without it, "+strings.Join(doctor.Sentences(failing), "; ")+".")
	}
	if others := selected(all, func(o doctor.Outlook) bool { return o.Survives }); len(others) > 0 {
		sentences = append(sentences, "If it were lost now, "+strings.Join(doctor.Sentences(others), "; ")+".")
	}
	return sentences
}
