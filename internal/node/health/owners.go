package health

import (
	"maps"
	"net/netip"
	"slices"

	"murakumo/internal/lib/ports"
)

// owners has the unit of each socket at a checked port, or "". A closed socket stays until another
// one has its address.
type owners map[ports.Server]string

// update takes the sockets that are open now. findUnits is costly, so it gets only the new ones.
func (o owners) update(checked map[uint16]bool, open []ports.Server, findUnits func([]ports.Server) owners) {
	var added []ports.Server
	isOpen, atPort := map[ports.Server]bool{}, map[uint16][]ports.Server{}
	for _, s := range open {
		isOpen[s] = true
		atPort[s.At.Port()] = append(atPort[s.At.Port()], s)
		if _, isKnown := o[s]; !isKnown && checked[s.At.Port()] {
			added = append(added, s)
		}
	}
	maps.DeleteFunc(o, func(old ports.Server, _ string) bool {
		replaces := func(s ports.Server) bool { return s.Accepts(old.At) || old.Accepts(s.At) }
		return !checked[old.At.Port()] || !isOpen[old] && slices.ContainsFunc(atPort[old.At.Port()], replaces)
	})
	if len(added) > 0 {
		units := findUnits(added)
		for _, s := range added {
			o[s] = units[s]
		}
	}
}

// unitAt returns the unit that had an address last, or "" unless exactly one had it.
func (o owners) unitAt(at netip.AddrPort) string {
	var units []string
	for s, unit := range o {
		if s.Accepts(at) && !slices.Contains(units, unit) {
			units = append(units, unit)
		}
	}
	if len(units) != 1 {
		return ""
	}
	return units[0]
}
