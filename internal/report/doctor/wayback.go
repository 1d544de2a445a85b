package doctor

import (
	"cmp"
	"net/netip"
	"slices"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
)

// This file advises a drained host in an outage that causes no failover. There, undrain alone changes nothing.

// adviseDrainedHost offers one for a fault of the active host, unless the outage has begun on another host.
func (x *search) adviseDrainedHost(f *fault, s roster.Service, faults aliasIndex[*fault]) {
	subject := availability.OfService(s.Name)
	if active, _ := s.Candidate(f.Host); !active.HasDuty() || x.standings[subject].State != availability.Down {
		return
	}
	name, commands, found := x.wayBack(s, f.Host, faults, func(c roster.Candidate) bool { return x.harmOn(c, s) == problem.Harmless })
	isWayOut := func(other *fault) bool { return other.endsOutage && other.harms(subject) }
	if found && !slices.ContainsFunc(faults.about(s.Name), isWayOut) && !x.hasFollowed(f) {
		f.offerWayOut(name + " is drained. " + commands)
	}
}

// isOnlyDrained reports whether a host has told its problems, and only a drain among them concerns a service.
func (x *search) isOnlyDrained(c roster.Candidate, s roster.Service, faults aliasIndex[*fault]) bool {
	if !c.IsAlive() || c.Reserved || x.hosts[c.Address].Untold != nil {
		return false
	}
	hinders := func(e effect) bool { return e.Effect != 0 && e.host == c.Address && cmp.Or(e.alias, s.Name) == s.Name }
	return !slices.ContainsFunc(faults.about(s.Name), func(f *fault) bool {
		isOwn := f.Alias == s.Name && slices.Contains(f.hosts, c.Address)
		isWarning := isOwn && f.Severity >= problem.Warning && f.Harm() == problem.Harmless // callers weigh the others
		return f.Code != problem.Drained.Code && (isWarning || slices.ContainsFunc(f.effects, hinders))
	})
}

// wayBack returns a standby that is only drained and meets a condition, and how to move a service there from its active host.
func (x *search) wayBack(s roster.Service, active netip.Addr, faults aliasIndex[*fault], meets func(roster.Candidate) bool) (name, commands string, found bool) {
	drained := s.Select(func(c roster.Candidate) bool {
		return (c.Drained || c.AllDrained) && !c.HasDuty() && meets(c) && x.isOnlyDrained(c, s, faults)
	})
	if len(drained) == 0 || s.Blocked || s.Follows() {
		return "", "", false
	}
	name, commands = x.name(drained[0].Address), "To try that host, run there mrkmctl undrain"
	if !x.hosts[drained[0].Address].AllDrained {
		commands += " " + string(shell.Word(s.Name))
	}
	if x.preempts(active, s.Name) {
		commands += ", then on " + x.name(active) + ": mrkmctl drain " + string(shell.Word(s.Name))
		if len(moveTargets(s, active)) == 0 { // otherwise the drain can choose another host
			return name, commands, true
		}
	}
	return name, commands + ", then mrkmctl move " + string(shell.Word(s.Name)) + " " + string(shell.Word(name)), true
}
