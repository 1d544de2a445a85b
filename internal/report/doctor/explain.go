package doctor

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	dbfault "murakumo/internal/database/fault"
)

// This file makes one problem of many. The fields of their rows say how they relate.

// explain removes the problems that follow from others. Their effects and precise causes pass to those.
func (x *search) explain() {
	explaining := x.indexFaults(slices.DeleteFunc(slices.Clone(x.found), func(f *fault) bool { return len(f.Explains) == 0 && f.Code != problem.MTU.Code }))
	ofMTU := slices.DeleteFunc(slices.Clone(x.found), func(f *fault) bool { return f.Code != problem.MTU.Code })
	heirs := map[*fault]*fault{}
	root := func(f *fault) *fault {
		for heirs[f] != nil {
			f = heirs[f]
		}
		return f
	}
	for _, f := range x.found {
		causes := explaining.about(f.Alias, x.Needs[f.Alias])
		isCause := func(c *fault) bool { return c.explains(f) || x.isNeeded(c, f) || x.stalls(c, f, ofMTU) }
		// Of two problems that explain each other, one stays.
		if i := slices.IndexFunc(causes, func(c *fault) bool { return isCause(c) && root(c) != f }); i >= 0 {
			heirs[f] = causes[i]
		}
	}
	x.found = slices.DeleteFunc(x.found, func(f *fault) bool {
		if heirs[f] != nil {
			root(f).effects = append(root(f).effects, f.effects...)
			root(f).absorbCauses(f)
		}
		return heirs[f] != nil
	})
}

// absorbCauses keeps the precise causes of a problem that gets no finding, each code once. An alert
// on such a cause fires whichever problem is shown.
func (f *fault) absorbCauses(other *fault) {
	for _, cause := range other.causes() {
		if !slices.Contains(f.causes().Codes(), cause.Code) {
			f.absorbed = append(f.absorbed, cause)
		}
	}
}

// causes returns the problem's own precise causes, and then the absorbed ones.
func (f *fault) causes() problem.Faults { return slices.Concat(f.Faults, f.absorbed) }

// explains reports whether another problem follows from this one.
func (f *fault) explains(other *fault) bool {
	if !f.CanExplain(other.Problem) {
		return false
	}
	needsPeers := other.Spread == problem.Path || other.Alias != "" || other.Kind == problem.KindListener
	towards := needsPeers && slices.Contains(other.Peers, f.Host)
	switch {
	case !f.Host.IsValid() && f.Alias != "": // it is about all hosts of the alias
		return true
	case f.Spread != problem.Path:
		return other.Host == f.Host || towards
	case other.Spread != problem.Path:
		return other.Host == f.Host || slices.Contains(f.Peers, other.Host)
	}
	sameWay := other.Host == f.Host && slices.Equal(other.Peers, f.Peers)
	return sameWay || towards && slices.Contains(f.Peers, other.Host)
}

// isNeeded reports whether a check fails because a problem stops an alias that it needs.
func (x *search) isNeeded(cause, f *fault) bool {
	needed, needs := x.Needs[f.Alias]
	if !needs || cause.Alias != needed || cause.Host != f.Host {
		return false
	}
	stopsIt := cause.Effect == problem.Stops
	delaysIt := cause.Code == problem.Unfollowing.Code && dbfault.Lag.In(f.Faults)
	return f.Code == problem.CheckFails.Code && (stopsIt || delaysIt)
}

// noticedTogether is how much later than a fault its consequences show at most.
const noticedTogether = time.Minute

// stalls reports whether requests get no response because large packets get lost. They have to get
// lost on the path to each peer, and not since a time at which the requests still succeeded.
func (x *search) stalls(cause, f *fault, ofMTU []*fault) bool {
	if cause.Code != problem.MTU.Code || !f.IsStall() {
		return false
	}
	peers := x.otherEnds(f)
	if len(peers) == 0 || !cause.losesLargePackets(f.Host, peers[0]) {
		return false
	}
	for _, peer := range peers {
		isOnPath := func(c *fault) bool { return c.losesLargePackets(f.Host, peer) }
		isOlder := func(c *fault) bool { return isOnPath(c) && c.isLongBefore(f) }
		if !slices.ContainsFunc(ofMTU, isOnPath) || slices.ContainsFunc(ofMTU, isOlder) {
			return false
		}
	}
	return true
}

// otherEnds returns the peers of a problem. One that all testers share names none, so the other
// living hosts of its service stand for them.
func (x *search) otherEnds(f *fault) []netip.Addr {
	i := slices.IndexFunc(x.Services, func(s roster.Service) bool { return s.Name == f.Alias })
	if len(f.Peers) > 0 || i < 0 {
		return f.Peers
	}
	return addresses(x.Services[i].Select(func(c roster.Candidate) bool { return c.IsAlive() && c.Address != f.Host }))
}

// losesLargePackets reports whether the fault is the MTU between two hosts, from either end.
func (f *fault) losesLargePackets(a, b netip.Addr) bool {
	return f.Code == problem.MTU.Code && (f.Host == a && slices.Contains(f.Peers, b) || f.Host == b && slices.Contains(f.Peers, a))
}

// merge joins the reports of one fault: by one host or about one, by several hosts, and about paths.
func (x *search) merge() {
	type identity struct {
		key  problem.Key
		host netip.Addr
	}
	first, paths := map[identity]*fault{}, []*fault{}
	x.found = slices.DeleteFunc(x.found, func(f *fault) bool {
		id := identity{f.Key(), f.Host}
		switch {
		case f.Spread == problem.Path && len(f.Peers) == 1:
			paths = append(paths, f)
			return true
		case f.Spread == problem.Shared:
			id.host = netip.Addr{}
		}
		if first[id] == nil {
			first[id] = f
			return false
		}
		first[id].join(f)
		return true
	})
	x.found = append(x.found, stars(paths)...)
}

// join adds another report of the same fault.
func (f *fault) join(other *fault) {
	if !slices.Contains(f.hosts, other.Host) {
		f.hosts = append(f.hosts, other.Host)
	}
	f.absorb(other)
}

// absorb takes the effects and causes of another report of the same fault, and the earlier time.
func (f *fault) absorb(other *fault) {
	f.effects = append(f.effects, other.effects...)
	f.absorbCauses(other)
	if f.Since.IsZero() || !other.Since.IsZero() && other.Since.Before(f.Since) {
		f.Since = other.Since
	}
}

// stars joins the faults of paths that meet in one host, which probably has the cause. The host
// with the most of them comes first.
func stars(paths []*fault) (all []*fault) {
	for len(paths) > 0 {
		var best *star
		for _, s := range starsOf(paths) {
			if best == nil || len(s.peers) > len(best.peers) {
				best = s
			}
		}
		f := &fault{Problem: best.paths[0].Problem}
		if best.code != f.Code {
			f.Row, _ = problem.Lookup(best.code)
		}
		f.Host, f.hosts, f.Peers = best.centre, []netip.Addr{best.centre}, best.peers
		slices.SortFunc(f.Peers, netip.Addr.Compare)
		for _, path := range best.paths {
			f.absorb(path)
		}
		all = append(all, f)
		paths = slices.DeleteFunc(paths, func(f *fault) bool { return slices.Contains(best.paths, f) })
	}
	return all
}

// star has the paths with one kind of fault that meet in one host.
type star struct {
	starKey
	peers []netip.Addr
	paths []*fault
}

type starKey struct {
	code   problem.Code
	centre netip.Addr
}

// starsOf returns the stars around both ends of each path, those of the likelier end first. That is
// the reporting host, but the receiver if packets do not arrive: most firewalls filter what comes in.
func starsOf(paths []*fault) (all []*star) {
	known := map[starKey]*star{}
	add := func(key starKey, peer netip.Addr, f *fault) {
		s := cmp.Or(known[key], &star{starKey: key})
		if known[key] == nil {
			known[key], all = s, append(all, s)
		}
		if s.paths = append(s.paths, f); !slices.Contains(s.peers, peer) {
			s.peers = append(s.peers, peer)
		}
	}
	for _, f := range paths {
		add(starKey{f.Code, f.Host}, f.Peers[0], f)
	}
	for _, f := range paths {
		if _, known := problem.Lookup(f.Reverse); known {
			add(starKey{f.Reverse, f.Peers[0]}, f.Host, f)
		}
	}
	var likelier, senders []*star
	for _, s := range all {
		if s.code == problem.Deaf.Code {
			senders = append(senders, s)
		} else {
			likelier = append(likelier, s)
		}
	}
	return append(likelier, senders...)
}
