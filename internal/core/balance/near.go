package balance

import "murakumo/internal/core/catalog"

// Distance is where a host is, seen from the host that asks.
type Distance uint8

// The distances.
const (
	Unplaced Distance = iota // one of the two has no site, so it is neither near nor far
	Near
	Far
)

// DistanceOf returns the distance between the hosts of two sites. "" stands for no site.
func DistanceOf(own, other string) Distance {
	switch {
	case own == "" || other == "":
		return Unplaced
	case own == other:
		return Near
	}
	return Far
}

// Reach is the rule "near first" for a group of hosts that are otherwise equal: far hosts get clients only if no near one
// can. Unplaced hosts always keep their share, so the first host that gets a site does not get all clients.
// Offer each host that could serve, then ask Includes.
type Reach struct{ hasNear bool }

// Offer notes a host that could serve.
func (r *Reach) Offer(d Distance) { r.hasNear = r.hasNear || d == Near }

// Includes reports whether a host of the group gets clients.
func (r Reach) Includes(d Distance) bool { return d != Far || !r.hasNear }

// Nearest returns the entries of a name without those that are out of [Reach] from a site. Each priority is a group of its own,
// and so is each address family: a client may have only one. It does not change the slice.
func Nearest(site string, all []catalog.Entry) []catalog.Entry {
	if site == "" {
		return all
	}
	type group struct {
		priority catalog.Priority
		isIPv4   bool
	}
	groupOf := func(e *catalog.Entry) group { return group{e.Priority, e.Addr.Is4()} }
	reaches := map[group]Reach{}
	for i := range all {
		if e := &all[i]; e.Active {
			reach := reaches[groupOf(e)]
			reach.Offer(DistanceOf(site, e.Site()))
			reaches[groupOf(e)] = reach
		}
	}
	nearest := make([]catalog.Entry, 0, len(all))
	for i := range all {
		if e := &all[i]; reaches[groupOf(e)].Includes(DistanceOf(site, e.Site())) {
			nearest = append(nearest, *e)
		}
	}
	return nearest
}
