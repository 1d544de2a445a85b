package doctor

import (
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file relates the backends of a listener to the hosts of the service that it leads to.

// impairedListeners returns [roster.Service.Impaired] of each service.
func (a Assessment) impairedListeners() map[string][]roster.Listener {
	all := map[string][]roster.Listener{}
	for _, h := range a.Hosts {
		if !h.IsAlive() {
			continue
		}
		for _, l := range a.Member(h.Address).Facts.Listeners {
			if l.To != "" && l.Omitted == 0 && slices.ContainsFunc(l.Backends, Backend.fails) && !a.isOfStandby(l, h.Address) {
				all[l.alias()] = append(all[l.alias()], l.on(h))
			}
		}
	}
	return all
}

// on returns the listener of a host as package roster has it.
func (l Listener) on(host roster.Host) roster.Listener {
	listener := roster.Listener{Name: l.Name, Host: host}
	for _, b := range l.Backends {
		if b.fails() {
			listener.Failing = append(listener.Failing, b.Address.Addr())
		} else if b.Error == "" {
			listener.Working = append(listener.Working, b.Address.Addr())
		}
	}
	return listener
}

// alias returns the name in To.
func (l Listener) alias() string {
	name, _, _ := strings.Cut(l.To, ":")
	return name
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
