package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file covers a name whose other hosts pass their own checks, and fail a listener that leads to it, as behind a firewall.

// hostListener is a listener with its host.
type hostListener struct {
	Listener
	host roster.Host
}

// impairedListeners returns those with a failing backend by the alias that they lead to, without those of hosts that are gone.
func (a Assessment) impairedListeners(gone []netip.Addr) map[string][]hostListener {
	all := map[string][]hostListener{}
	for _, h := range a.Hosts {
		if !h.IsAlive() || slices.Contains(gone, h.Address) {
			continue
		}
		for _, l := range a.Member(h.Address).Facts.Listeners {
			if l.To != "" && slices.ContainsFunc(l.Backends, Backend.fails) && !a.isOfStandby(l, h.Address) {
				all[l.alias()] = append(all[l.alias()], hostListener{l, h})
			}
		}
	}
	return all
}

// lastBackend returns what becomes of such a name without the only host that may work for one of its listeners.
func (s Service) lastBackend(host netip.Addr, gone []netip.Addr, listeners []hostListener) (o Outlook, isLast bool) {
	own, _ := s.Candidate(host)
	if couldServe := own.Serves() || own.IsAlive() && own.Drained && !own.Broken; !couldServe || s.HasDuty() {
		return o, false
	}
	leaving := s.Select(func(c roster.Candidate) bool { return c.Address == host || slices.Contains(gone, c.Address) })
	for _, l := range listeners {
		if l.host.Address != host && l.failsAllBut(own, leaving) {
			o = newOutlook(s.Name, roster.Outlook{Outcome: roster.NoHost})
			o.Text = fmt.Sprintf("would have no host that works for the listener %s on %s", l.Name, l.host.Label())
			return o, true
		}
	}
	return o, false
}

// alias returns the name in To.
func (l Listener) alias() string {
	name, _, _ := strings.Cut(l.To, ":")
	return name
}

// failsAllBut reports whether only hosts that are leaving work for a listener, and one of them is not known to fail there.
// After its drain, it is no backend any more.
func (l Listener) failsAllBut(one roster.Candidate, leaving []roster.Candidate) bool {
	return l.Omitted == 0 && !slices.ContainsFunc(l.Backends, func(b Backend) bool {
		if b.fails() {
			return b.isOn(one)
		}
		return !slices.ContainsFunc(leaving, b.isOn)
	})
}

func (b Backend) isOn(c roster.Candidate) bool { return slices.Contains(c.Addresses, b.Address.Addr()) }

// isOfStandby reports whether a listener is for a virtual IP that its host does not have. Backends may accept only the active host.
func (a Assessment) isOfStandby(l Listener, host netip.Addr) bool {
	return slices.ContainsFunc(a.Services, func(s Service) bool {
		c, _ := s.Candidate(host)
		isAtVIP := l.Listen.Addr() != host && slices.Contains(c.Addresses, l.Listen.Addr())
		return s.HasDuty() && !c.HasDuty() && (isAtVIP || slices.Contains(l.TestedBy, s.Name))
	})
}

// withholdsBackend reports whether a finding is the drain or the absence of a host that could be the backend which a listener lacks.
func (a Assessment) withholdsBackend(f, lack Finding) bool {
	isDrain := f.Code == problem.Drained.Code
	isAbsence := f.Code == problem.DrainedAway.Code || f.Kind == problem.KindStopped || f.Kind == problem.KindDead
	if !isDrain && !isAbsence || lack.Code != problem.NoBackend.Code {
		return false
	}
	s, _ := a.Service(lack.Arguments["to"])
	isWithheld := func(c roster.Candidate) bool {
		return f.IsOn(c.Address) && (isDrain && c.Drained && !c.Broken && !c.Serves() || isAbsence && !c.IsAlive())
	}
	return s.State == availability.Up && !s.HasDuty() && (f.Alias == "" || f.Alias == s.Name) && slices.ContainsFunc(s.Candidates, isWithheld)
}
