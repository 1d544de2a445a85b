package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file covers a name whose other hosts pass their own checks, and fail a listener that leads to it, as behind a firewall.

// lastBackend returns what becomes of such a name without the only host that may work for that listener.
func (a Assessment) lastBackend(s Service, host netip.Addr) (o Outlook, isLast bool) {
	own, isCandidate := s.Candidate(host)
	if !isCandidate || !own.IsAlive() || own.Broken || s.HasDuty() {
		return o, false
	}
	for _, h := range a.Hosts {
		if h.Address == host || !h.IsAlive() {
			continue
		}
		for _, l := range a.Member(h.Address).Facts.Listeners {
			if l.leadsTo(s.Name) && l.failsAllBut(own) && !a.isOfStandby(l, h.Address) {
				o = newOutlook(s.Name, roster.Outlook{Outcome: roster.NoHost})
				o.Text = fmt.Sprintf("would have no host that works for the listener %s on %s", l.Name, h.Label())
				return o, true
			}
		}
	}
	return o, false
}

func (l Listener) leadsTo(alias string) bool { return strings.HasPrefix(l.To, alias+":") }

// failsAllBut reports whether a listener has other backends than a host, and just those fail. A drained host is no backend.
func (l Listener) failsAllBut(c roster.Candidate) bool {
	isOther := func(b Backend) bool { return !slices.Contains(c.Addresses, b.Address.Addr()) }
	differs := func(b Backend) bool { return b.fails() != isOther(b) }
	return l.Omitted == 0 && slices.ContainsFunc(l.Backends, isOther) && !slices.ContainsFunc(l.Backends, differs)
}

// isOfStandby reports whether a listener is for a virtual IP that its host does not have. Backends may accept only the active host.
func (a Assessment) isOfStandby(l Listener, host netip.Addr) bool {
	return slices.ContainsFunc(a.Services, func(s Service) bool {
		c, _ := s.Candidate(host)
		isAtVIP := l.Listen.Addr() != host && slices.Contains(c.Addresses, l.Listen.Addr())
		return s.HasDuty() && !c.HasDuty() && (isAtVIP || slices.Contains(l.TestedBy, s.Name))
	})
}

// withholdsBackend reports whether a finding is the drain of a host that could be the backend which a listener lacks.
func (a Assessment) withholdsBackend(drain, lack Finding) bool {
	if drain.Code != problem.Drained.Code || lack.Code != problem.NoBackend.Code {
		return false
	}
	s, _ := a.Service(lack.Arguments["to"])
	isWithheld := func(c roster.Candidate) bool { return drain.IsOn(c.Address) && c.Drained && !c.Broken && !c.Serves() }
	return !s.HasDuty() && (drain.Alias == "" || drain.Alias == s.Name) && slices.ContainsFunc(s.Candidates, isWithheld)
}
