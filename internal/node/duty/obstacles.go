package duty

import (
	"fmt"
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// This file finds the problems that keep this host from a duty, whatever parts that has.

// membershipProblems returns why the other hosts do not count on this one.
func (x *Duty) membershipProblems() (all []problem.Problem) {
	if peers := x.Gossip.Refusing(); len(peers) > 0 {
		all = append(all, problem.KeyRefused.With(problem.Detail{Detail: fmt.Sprintf("its auth-key differs from that of %v", peers[0])}))
	}
	if x.foreign.Load() != nil {
		all = append(all, problem.AddressMissing.With(problem.Address{Address: x.Self}))
	}
	return all
}

// keyProblems returns that the alias belongs to other hosts by a key that this host lacks.
func (x *Duty) keyProblems() []problem.Problem {
	if hosts := x.KeyHolders(x.name); hosts != nil {
		return []problem.Problem{problem.KeyLacking.With(problem.KeyOf{Alias: x.name, Peers: hosts})}
	}
	return nil
}

// addressProblems returns the virtual IPs that belong to a host or to another service.
func (x *Duty) addressProblems() (all []problem.Problem) {
	if p := x.vipOfHost(); p != nil {
		all = append(all, *p)
	}
	if p, _ := x.vipInUse(); p != nil {
		all = append(all, *p)
	}
	return all
}

// vipOfHost returns that a virtual IP is the address of another host, or nil.
func (x *Duty) vipOfHost() *problem.Problem {
	e, found := x.vipUser(func(e catalog.Entry) bool { return e.Priority == catalog.Origin && !e.Static })
	if !found {
		return nil
	}
	return new(problem.VIPIsHost.With(problem.VIPOf{Alias: x.name, VIP: e.Addr, Owner: e.Name}))
}

// vipInUse returns that a host is active with a virtual IP of this alias and is no rival, or nil. The files of the
// hosts differ then: that host has another name for the service, or is active for another site.
func (x *Duty) vipInUse() (_ *problem.Problem, by catalog.Owner) {
	isRival := func(e catalog.Entry) bool { return len(x.Catalog.View().Rivals(x.name).Of(e.Owner)) > 0 }
	e, found := x.vipUser(func(e catalog.Entry) bool { return e.Duty == catalog.DutyActive && (e.Name != x.name || !isRival(e)) })
	if !found {
		return nil, by
	}
	service := e.Name
	if site := e.ActiveIn(); site != "" {
		service += " in " + site
	}
	return new(problem.VIPInUse.With(problem.VIPOf{Alias: x.name, VIP: e.Addr, Owner: service})), e.Owner
}

// vipUser returns a record of another host that has a virtual IP of this alias, and of which something is true.
func (x *Duty) vipUser(is func(catalog.Entry) bool) (catalog.Entry, bool) {
	view := x.Catalog.View()
	for _, v := range x.cfg.Load().VIPs {
		entries := view.Addr(v.Prefix.Addr())
		if i := slices.IndexFunc(entries, func(e catalog.Entry) bool { return e.Owner != view.Self() && is(e) }); i >= 0 {
			return entries[i], true
		}
	}
	return catalog.Entry{}, false
}
