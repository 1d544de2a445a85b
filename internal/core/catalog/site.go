package catalog

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
)

// siteName begins with a letter and has no dot, so commands never take it for an address or an option.
var siteName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,62}$`)

// ValidSite returns an error for an invalid name of a site.
func ValidSite(site string) error {
	if !siteName.MatchString(site) {
		return fmt.Errorf("site %.70q: expected a lower case letter, then up to 62 more letters, digits, hyphens or underscores", site)
	}
	return nil
}

// Away is how far back a candidate goes because it is not in the site of the last active node.
type Away uint8

// The degrees. Their numbers are on the wire.
const (
	AtHome      Away = iota // it is in that site, or sites do not count
	AfterEquals             // it goes after the candidates of that site that have its priority and rank
	AfterAll                // it goes after all candidates of that site
)

// nodeAtHome returns a candidate in the site that a takeover prefers, if there are others elsewhere. While no node is active,
// DNS answers its virtual IPs: clients keep an answer for much longer than a move takes.
func nodeAtHome(entries []Entry) (o Owner, ok bool) {
	if !slices.ContainsFunc(entries, func(e Entry) bool { return e.Candidate().Away != AtHome }) {
		return o, false
	}
	var last uint64
	for _, e := range entries {
		if c := e.Candidate(); e.Active && c.Single && c.Healthy && c.Away == AtHome && (!ok || e.Activated > last) {
			o, last, ok = e.Owner, e.Activated, true
		}
	}
	return o, ok
}

// Site returns the site of the owner, "" if it has none. A static record never has one: its machine can be anywhere.
func (r Record) Site() string { return r.extras().site }

// WithSite returns a copy of the record with this Site.
func (r Record) WithSite(site string) Record {
	e := r.extras()
	e.site = site
	return r.withExtras(e)
}

// Site returns the site of the owner, "" if it has none.
func (s *Set) Site() string { return s.origin().site }

// Site returns the site of this node, "" if it has none.
func (v *View) Site() string { return v.site }

// SiteOf returns the site of a host, alive or not, by the address that identifies it. Until its records arrive, it is the
// site that the last run knew. "" means that the host has none, or that it is not known.
func (v *View) SiteOf(host netip.Addr) string {
	if host == v.self {
		return v.site
	}
	if m := v.members.Get(host); m != nil && m.Set != nil {
		return m.Set.Site()
	}
	return v.formerSites[host]
}

// SiteAt returns the site of the living host that has an address. Of a virtual IP, it returns the site that all of its hosts
// share, or "".
func (v *View) SiteAt(a netip.Addr) (site string) {
	for _, e := range v.Addr(a) {
		switch {
		case e.Priority == Origin:
			return e.Site()
		case e.Static:
		case e.Site() == "", site != "" && site != e.Site():
			return ""
		default:
			site = e.Site()
		}
	}
	return site
}
