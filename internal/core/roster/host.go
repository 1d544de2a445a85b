// Package roster is the cluster as operators see it: hosts, services, the role of each host, and
// what happens if a host goes. Commands and explanations compute with these types, and make
// words of them only for JSON and for people.
package roster

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
)

// Host is a member of the cluster.
type Host struct {
	Address netip.Addr
	Name    string // "" until its records have arrived
	Site    string // "" if it has none, or if that is not known
	Own     bool   // the host that looks
	// Status is that in the table, since Since. The own host is always alive.
	Status  catalog.Status
	Since   time.Time
	Contact Contact
	// AllDrained reports that an operator has drained the whole host, as before a reboot.
	AllDrained bool
	// Replaced reports that it is away, and a living host has its name, as the same machine with a new address does.
	Replaced bool
	// Unmet reports that this daemon has never got its records, so it can have any service.
	Unmet bool
}

// Label returns the name of the host, or its address.
func (h Host) Label() string { return cmp.Or(h.Name, h.Address.String()) }

// IsAlive reports whether the daemon of the host is known to run.
func (h Host) IsAlive() bool {
	return h.Contact == Deaf || h.Status == catalog.Alive && h.Contact != Silent
}

// IsSilent reports whether the host does not respond, and has not said goodbye. Behind a broken
// network, it may still serve clients.
func (h Host) IsSilent() bool {
	return h.Contact == Silent || h.Status == catalog.Dead && h.Contact != Deaf
}

// IsGone reports whether the daemon was stopped, or an operator removed the host.
func (h Host) IsGone() bool { return h.Status == catalog.Left || h.Status == catalog.Removed }

// Hosts returns the members of a view, sorted by address.
func Hosts(v *catalog.View, contacts Contacts) (all []Host) {
	for m := range v.Members() {
		all = append(all, HostOf(v, m.Owner, contacts))
	}
	slices.SortFunc(all, func(a, b Host) int { return a.Address.Compare(b.Address) })
	return all
}

// HostOf returns one member of a view. One that the view lacks has only its address.
func HostOf(v *catalog.View, address netip.Addr, contacts Contacts) Host {
	m, _ := v.Member(address)
	h := Host{Address: address, Site: v.SiteOf(address), Own: address == v.Self(), Status: m.Status, Since: m.Since, Contact: contacts[address]}
	if h.Own {
		h.Status = catalog.Alive
	}
	if h.Unmet = m.Set == nil; !h.Unmet {
		h.Name = m.Set.HostName()
		h.AllDrained = slices.ContainsFunc(originsOf(v, h), func(e catalog.Entry) bool { return e.Drained })
		h.Replaced = h.Status != catalog.Alive && slices.ContainsFunc(v.Name(h.Name).Entries(), func(e catalog.Entry) bool {
			return e.Priority == catalog.Origin && e.Owner != address
		})
	}
	return h
}

// DrainedAddresses returns the published addresses of the hosts that are drained as a whole, also while they are away.
func DrainedAddresses(v *catalog.View) map[netip.Addr]bool {
	all := map[netip.Addr]bool{}
	for _, h := range Hosts(v, nil) {
		if h.AllDrained && h.Status != catalog.Removed && !h.Replaced {
			for _, a := range append(addressesOf(v, h), h.Address) {
				all[a] = true
			}
		}
	}
	return all
}

// addressesOf returns those that a host publishes under its name.
func addressesOf(v *catalog.View, h Host) (all []netip.Addr) {
	for _, e := range originsOf(v, h) {
		all = append(all, e.Addr)
	}
	return all
}

// originsOf returns the records of the name of a host. Those of a host that is away are hidden.
func originsOf(v *catalog.View, h Host) []catalog.Entry {
	name := v.Name(h.Name)
	return slices.DeleteFunc(slices.Concat(name.Of(h.Address), name.Hidden()), func(e catalog.Entry) bool {
		return e.Owner != h.Address || e.Priority != catalog.Origin
	})
}

// HostsOf returns the hosts of candidates.
func HostsOf(all []Candidate) (hosts []Host) {
	for _, c := range all {
		hosts = append(hosts, c.Host)
	}
	return hosts
}

// Except returns the hosts that are not in the second list.
func Except(all, some []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(h netip.Addr) bool { return slices.Contains(some, h) })
}
