package doctor

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
)

// This file finds the hosts that are missing, which cannot raise that themselves.

// Hosts that fail for one reason are declared dead within atOnce, and their heartbeats end within
// inOneBeat, unless those are rare.
const atOnce, inOneBeat = time.Minute, 3 * time.Second

// fellSilentApart reports whether heartbeats prove that one host has gone well before another one.
func fellSilentApart(a, b *Host) bool {
	return a.Watched && b.Watched && a.Heard.Sub(b.Heard).Abs() > max(inOneBeat, 3*a.BeatsEvery, 3*b.BeatsEvery)
}

// missingHosts adds a problem for each host that has not told its own.
func (x *search) missingHosts() {
	if x.JustStarted {
		x.add(problem.JustStarted.With(problem.None{}).At(x.own.Address))
	}
	copied := x.sharedAddresses()
	var silent []*Host
	others := 0
	for i := range x.Hosts {
		h := &x.Hosts[i]
		refusing := x.refusing(h.Address)
		switch {
		case h.Own, copied[h.Address]:
			continue
		case h.Status == catalog.Left:
			row := problem.Stopped
			if h.Replaced {
				row = problem.StoppedReplaced
			}
			x.add(row.With(problem.Silence{Address: h.Address, Since: h.Since}).At(h.Address))
			continue
		case h.IsSilent() && len(refusing) > 0:
			x.add(problem.OtherKey.With(problem.OfPeers{Peers: refusing[:1], Since: h.AwaySince()}).At(h.Address))
		case h.IsSilent():
			silent = append(silent, h)
		case h.Untold != nil:
			x.add(h.Untold.With(problem.None{}).At(h.Address))
		}
		others++
	}
	answers := func(h *Host) bool { return h.Machine == Refuses } // so the network works
	if len(silent) > 0 && len(silent) == others && !slices.ContainsFunc(silent, answers) && (others > 1 || x.ownExplains(problem.Alone.Code)) {
		x.alone(silent)
		return
	}
	for _, h := range silent {
		row := x.silenceRow(h)
		together := func(o *Host) bool {
			return o != h && o.Status == catalog.Dead && o.Since.Sub(h.Since).Abs() < atOnce && !fellSilentApart(h, o) && !answers(o)
		}
		if h.Status == catalog.Dead && !answers(h) && !x.InFlux && slices.ContainsFunc(silent, together) {
			row = problem.DeadTogether
		}
		x.add(row.With(problem.Silence{Address: h.Address, Port: x.Port, Since: h.AwaySince()}).At(h.Address))
	}
}

// silenceRow returns what is known about a silent host.
func (x *search) silenceRow(h *Host) problem.Typed[problem.Silence] {
	switch {
	case h.Status != catalog.Dead:
		return problem.Silent
	case h.Replaced:
		return problem.DeadReplaced
	case h.Machine == Absent:
		return problem.DeadMachine
	case h.Machine == Refuses:
		return problem.DeadDaemon
	case x.mayHoldVIP(h):
		return problem.DeadWithVIP
	case x.InFlux:
		return problem.DeadInFlux
	}
	return problem.Dead
}

// mayHoldVIP reports whether a machine answers for a virtual IP of a service that a host has had last.
func (x *search) mayHoldVIP(h *Host) bool {
	return slices.ContainsFunc(x.Services, func(s roster.Service) bool {
		if !x.occupied[s.Name] {
			return false
		}
		c, _ := s.Candidate(h.Address)
		return s.IsLastActive(c)
	})
}

// noteOccupied collects [Facts.Occupied] of all hosts.
func (x *search) noteOccupied() {
	x.occupied = map[string]bool{}
	for _, h := range x.telling() {
		for _, alias := range h.Facts.Occupied {
			x.occupied[alias] = true
		}
	}
}

// LastResponse returns that of a dead host, or zero if it is not known. The table only has the time
// at which the host was declared dead.
func (h Host) LastResponse() time.Time {
	if h.Status != catalog.Dead || !h.Watched {
		return time.Time{}
	}
	return h.Heard
}

// AwaySince returns since when a host is missing, zero if the table does not show it yet.
func (h Host) AwaySince() time.Time {
	if h.Status == catalog.Alive {
		return time.Time{}
	}
	return cmp.Or(h.LastResponse(), h.Since)
}

// IsDatedLate reports whether AwaySince is only when the host was declared dead.
func (h Host) IsDatedLate() bool { return h.Status == catalog.Dead && h.LastResponse().IsZero() }

// Away returns the names of the hosts whose listeners and problems are not known.
func (a Assessment) Away() (names []string) {
	for _, h := range a.Hosts {
		if !h.IsAlive() || a.Member(h.Address).Untold != nil {
			names = append(names, h.Label())
		}
	}
	return names
}

// deletedEverywhere notes the deletions that have left a name without a host. That clients miss
// such a name is no second finding: the deletion is why their resolver is degraded.
func (x *search) deletedEverywhere() {
	ended := map[string][]*fault{}
	for _, f := range x.found {
		isPublished := func(s roster.Service) bool { return s.Name == f.Alias && len(s.Candidates) > 0 }
		f.endsName = f.Code == problem.Deleted.Code && !slices.ContainsFunc(x.Services, isPublished)
		if f.endsName {
			ended[f.Alias] = append(ended[f.Alias], f)
		}
	}
	x.found = slices.DeleteFunc(x.found, func(f *fault) bool {
		deletions := ended[f.Arguments["service"]]
		if f.Code != problem.ServiceLost.Code || deletions == nil {
			return false
		}
		for _, deletion := range deletions {
			deletion.effects = append(deletion.effects, f.effects...)
		}
		return true
	})
}

// ownExplains reports whether the host that looks has a problem from which another one follows.
func (x *search) ownExplains(code problem.Code) bool {
	return slices.ContainsFunc(x.own.Facts.Problems, func(p problem.Problem) bool { return slices.Contains(p.Explains, code) })
}

// alone adds that the host that looks hears no other host. If they went at once, they are hardly all broken.
func (x *search) alone(silent []*Host) {
	isolation := problem.Isolation{Port: x.Port}
	var effects []effect
	for _, h := range silent {
		isolation.Peers = append(isolation.Peers, h.Address)
		effects = append(effects, effect{Effect: problem.Stops, host: h.Address})
		if h.AwaySince().After(isolation.Since) {
			isolation.Since = h.AwaySince()
		}
	}
	row := problem.Alone
	last := slices.MaxFunc(silent, func(a, b *Host) int { return a.Heard.Compare(b.Heard) })
	wentWithLast := func(h *Host) bool { return h != last && !fellSilentApart(h, last) }
	if len(silent) > 1 && !slices.ContainsFunc(silent, wentWithLast) {
		row = problem.LeftAlone
	}
	x.add(row.With(isolation).At(x.own.Address))
	x.found[len(x.found)-1].effects = effects
}

// refusing returns the hosts that refuse the messages of one, because its auth-key differs.
func (x *search) refusing(host netip.Addr) (all []netip.Addr) {
	for _, h := range x.telling() {
		if slices.Contains(h.Facts.Foreign, host) {
			all = append(all, h.Address)
		}
	}
	return all
}

// sharedAddresses adds the hosts that use the address of another one. It returns those that would
// be in the cluster with their own address in their files.
func (x *search) sharedAddresses() (copied map[netip.Addr]bool) {
	copied = map[netip.Addr]bool{}
	used := map[netip.Addr]netip.Addr{} // by the address from which the host sends
	for _, h := range x.telling() {
		maps.Copy(used, h.Facts.Shared)
	}
	for _, from := range slices.SortedFunc(maps.Keys(used), netip.Addr.Compare) {
		switch h := cmp.Or(x.hosts[from], &Host{}); {
		case from == used[from]:
			x.add(problem.Cloned.With(problem.Address{Address: from}).At(from))
		case h.IsAlive(): // it was corrected a moment ago
		default:
			copied[from] = true
			x.add(problem.CopiedFile.With(problem.Copy{Peer: used[from], Used: used[from], Own: from, Since: h.Since}).At(from))
		}
	}
	return copied
}

// orders adds what operators have ordered, and may have forgotten.
func (x *search) orders() {
	for _, h := range x.telling() {
		for _, hold := range h.Facts.Holds {
			o := problem.Order{Alias: hold.Alias, Subject: h.Label(), Why: hold.Why, Since: hold.Since}
			if hold.Alias != "" {
				o.Subject, o.Argument = hold.Alias+" on "+h.Label(), " "+shell.Word(hold.Alias)
			}
			var p problem.Problem
			switch hold.Kind {
			case cause.PauseOrder:
				p = problem.Paused.With(o)
			case cause.FreezeOrder: // it applies to all hosts
				o.Subject, o.Argument = cmp.Or(hold.Alias, "every service"), " "+shell.Word(cmp.Or(hold.Alias, "all"))
				p = problem.Frozen.With(o)
			default:
				p = problem.Drained.With(o)
			}
			if !hold.Until.IsZero() {
				p.Severity = problem.Quiet
			}
			x.add(p.At(h.Address))
		}
	}
}

// addresses returns those of candidates.
func addresses(all []roster.Candidate) (hosts []netip.Addr) {
	for _, c := range all {
		hosts = append(hosts, c.Address)
	}
	return hosts
}
