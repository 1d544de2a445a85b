package keepalived

import (
	"slices"

	"murakumo/internal/config"
)

// This file decides which interfaces need a link. keepalived tracks that of an instance, and those that its addresses, routes
// and rules name.

// needLink notes that an instance has a fault without the link of an interface, unless the statement that names it has no_track.
func (i *instance) needLink(name string, s *Statement) {
	if name != "" && !slices.Contains(s.Words, "no_track") {
		i.links = append(i.links, name)
	}
}

// trackPrimary handles the interface of the instance itself. Call it after the addresses, which do not track it with
// dont_track_primary, and before the routes, which do.
func (t *translator) trackPrimary(i *instance) {
	s := i.find("dont_track_primary")
	if !s.use() {
		i.needLink(i.link, i.Statement)
		return
	}
	i.links = slices.DeleteFunc(i.links, func(name string) bool { return name == i.link })
	if i.link == "" || hasVIPOn(i.vips, i.link) {
		t.leave(s, "is not translated: a host gives a virtual IP away if its interface has no link")
	}
}

func hasVIPOn(vips []config.VIP, name string) bool {
	return slices.ContainsFunc(vips, func(v config.VIP) bool { return v.Interface == name })
}

// trackedLinks returns the interfaces without whose link keepalived has a fault, in order.
func (a *alias) trackedLinks() []string {
	all := slices.Clone(a.links)
	for _, i := range a.members {
		all = append(all, i.links...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// furtherLinks returns the tracked interfaces without a virtual IP. The daemon watches the rest by itself.
func (a *alias) furtherLinks() []string {
	return slices.DeleteFunc(a.trackedLinks(), func(name string) bool { return hasVIPOn(a.vips(), name) })
}
